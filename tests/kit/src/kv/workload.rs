//! [`Workload`]: clients. Some write and read keys that they share, and record what they see; others each have a chain, a key
//! that only they write, always from the last value to the next one. A chain shows every write that is lost or
//! done twice.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raftbare_kv::pairs::{Outcome, Write};
use raftbare_sim::random::Random;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::{Addresses, Client};
use crate::checker::{Kind, Operation, Value, is_linearizable};

const SHARING: usize = 5;
const CHAINS: usize = 3;
/// Number of operations on a key, before the next key. The search for an order takes time.
const PER_KEY: usize = 60;
/// How long a client waits before it takes an operation for one without a response: some hardly at all.
const TIMEOUTS: [Duration; 2] = [Duration::from_secs(4), Duration::from_millis(50)];

#[derive(Debug, Default)]
struct Shared {
    /// Goes up by one whenever something begins or ends: the order of all that clients see.
    clock: AtomicU64,
    begun: AtomicUsize,
    answered: AtomicUsize,
    links: AtomicUsize,
    is_over: AtomicBool,
    histories: Mutex<BTreeMap<String, Vec<Operation>>>,
}

impl Shared {
    fn now(&self) -> u64 {
        self.clock.fetch_add(1, Ordering::SeqCst)
    }

    fn is_over(&self) -> bool {
        self.is_over.load(Ordering::SeqCst)
    }
}

/// Running clients, and the histories of their operations.
#[derive(Debug)]
pub struct Workload {
    shared: Arc<Shared>,
    sharing: Vec<JoinHandle<()>>,
    chains: Vec<JoinHandle<Chain>>,
}

impl Workload {
    /// Starts the clients.
    pub fn start(addresses: &Addresses, random: &mut Random) -> Self {
        let shared = Arc::new(Shared::default());
        let client = |number: usize| Client::new(addresses.clone(), TIMEOUTS[number % 2]);
        let mut random = || Random::new(random.next_u64());
        let sharing = (0..SHARING)
            .map(|it| tokio::spawn(share(shared.clone(), client(it), random())))
            .collect();
        let chains = (0..CHAINS)
            .map(|it| tokio::spawn(chain(shared.clone(), client(it), it, random())))
            .collect();
        Self {
            shared,
            sharing,
            chains,
        }
    }

    /// Adds a client whose commands are long enough to cause snapshots, and leave the state small.
    pub fn fill_the_log(&mut self, addresses: &Addresses) {
        let client = Client::new(addresses.clone(), TIMEOUTS[0]);
        let task = fill_the_log(self.shared.clone(), client);
        self.sharing.push(tokio::spawn(task));
    }

    /// Returns the numbers of operations so far.
    pub fn counts(&self) -> String {
        let shared = &self.shared;
        let count = |counter: &AtomicUsize| counter.load(Ordering::SeqCst);
        format!(
            "{} shared operations, {} answered; {} links of chains",
            count(&shared.begun),
            count(&shared.answered),
            count(&shared.links)
        )
    }

    /// Ends all clients, and checks what they have seen.
    pub async fn end(self, client: &mut Client) -> String {
        self.shared.is_over.store(true, Ordering::SeqCst);
        let counts = self.counts();
        for sharing in self.sharing {
            sharing.await.unwrap();
        }
        for chain in self.chains {
            let mut chain = chain.await.unwrap();
            chain.found(read(client, &chain.key).await);
        }
        let mut histories = std::mem::take(&mut *self.shared.histories.lock().unwrap());
        assert!(!histories.is_empty(), "nobody has got a response");
        for (key, history) in &mut histories {
            // What is there in the end tells of the last writes too.
            let begin = self.shared.now();
            let kind = Kind::Read(read(client, key).await);
            let end = Some(self.shared.now());
            history.push(Operation { begin, end, kind });
            assert!(is_linearizable(history), "key {key}: {history:#?}");
        }
        format!("{counts}; {} histories are linearizable", histories.len())
    }
}

async fn read(client: &mut Client, key: &str) -> Value {
    let value = client.get(key).await;
    value.expect("a cluster without faults responds")
}

async fn fill_the_log(shared: Arc<Shared>, mut client: Client) {
    while !shared.is_over() {
        client
            .write(Write::Delete {
                key: "x".repeat(400_000),
            })
            .await;
        sleep(Duration::from_millis(100)).await;
    }
}

/// Waits a moment. Now and then, another client takes the place of this one.
async fn pause(client: &mut Client, random: &mut Random) {
    if random.below(40) == 0 {
        client.leave();
    }
    sleep(Duration::from_millis(random.below(30))).await;
}

/// Reads and writes keys that others use at the same time.
async fn share(shared: Arc<Shared>, mut client: Client, mut random: Random) {
    let mut last = None;
    while !shared.is_over() {
        let number = shared.begun.fetch_add(1, Ordering::SeqCst);
        let key = format!("shared {}", number / PER_KEY);
        let new = number.to_string();
        let begin = shared.now();
        let kind = match random.below(4) {
            0 => put(&mut client, &key, new).await,
            1 => cas(&mut client, &key, last.clone(), new).await,
            // A read without a response tells nothing.
            2 => client.get(&key).await.map(Kind::Read).ok_or(None),
            _ => client
                .get_from_state(&key)
                .await
                .map(Kind::Read)
                .ok_or(None),
        };
        if let Ok(Kind::Read(value)) = &kind {
            last.clone_from(value);
        }
        let end = kind.is_ok().then(|| shared.now());
        if end.is_some() {
            shared.answered.fetch_add(1, Ordering::SeqCst);
        }
        if let Some(kind) = kind.map_or_else(|in_doubt| in_doubt, Some) {
            let operation = Operation { begin, end, kind };
            let mut histories = shared.histories.lock().unwrap();
            histories.entry(key).or_default().push(operation);
        }
        pause(&mut client, &mut random).await;
    }
}

/// The operation and its result, or a write in doubt, if no response came.
type Seen = Result<Kind, Option<Kind>>;

async fn put(client: &mut Client, key: &str, value: String) -> Seen {
    let kind = Kind::Put(value.clone());
    let key = key.to_owned();
    match client.write(Write::Put { key, value }).await {
        Some(Outcome::Done) => Ok(kind),
        Some(other) => panic!("unexpected: {other:?}"),
        None => Err(Some(kind)),
    }
}

async fn cas(client: &mut Client, key: &str, expected: Value, value: String) -> Seen {
    let kind = Kind::Cas(expected.clone(), value.clone());
    let key = key.to_owned();
    let write = Write::Cas {
        key,
        expected: expected.clone(),
        value,
    };
    match client.write(write).await {
        Some(Outcome::Done) => Ok(kind),
        Some(Outcome::NotAsExpected(value)) => {
            assert_ne!(
                value, expected,
                "a CAS is refused though all is as expected"
            );
            Ok(Kind::Read(value))
        }
        Some(other) => panic!("unexpected: {other:?}"),
        None => Err(Some(kind)),
    }
}

#[derive(Debug)]
struct Chain {
    key: String,
    /// The last acknowledged value.
    last: Value,
    /// Values without a response since.
    in_doubt: Vec<Value>,
}

impl Chain {
    /// The chain has this value: the last that was acknowledged, or one of those in doubt.
    fn found(&mut self, value: Value) {
        let Self {
            key,
            last,
            in_doubt,
        } = self;
        let is_right = value == *last || in_doubt.contains(&value);
        assert!(
            is_right,
            "{key} is {value:?}; acknowledged: {last:?}, in doubt: {in_doubt:?}"
        );
        self.last = value;
    }
}

async fn chain(
    shared: Arc<Shared>,
    mut client: Client,
    number: usize,
    mut random: Random,
) -> Chain {
    let mut chain = Chain {
        key: format!("chain {number}"),
        last: None,
        in_doubt: Vec::new(),
    };
    for link in 0_u64.. {
        if shared.is_over() {
            break;
        }
        let next = Some(link.to_string());
        let write = Write::Cas {
            key: chain.key.clone(),
            expected: chain.last.clone(),
            value: link.to_string(),
        };
        match client.write(write).await {
            Some(Outcome::Done) => {
                // What was in doubt before expected another value.
                chain.last = next;
                chain.in_doubt.clear();
                shared.links.fetch_add(1, Ordering::SeqCst);
            }
            Some(Outcome::NotAsExpected(value)) => {
                assert_ne!(value, chain.last, "{} had the expected value", chain.key);
                chain.found(value);
            }
            Some(other) => panic!("unexpected: {other:?}"),
            None => chain.in_doubt.push(next),
        }
        pause(&mut client, &mut random).await;
    }
    chain
}
