//! Clients that check what was acknowledged, as long as they run.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use raftbare_kit::wait::until_some;
use raftbare_kv::client::Client;
use raftbare_kv::protocol::{Answer, Hello, Request};
use raftbare_kv::state::{Outcome, Write};
use raftbare_kv::transport::{connect, read_value, write_value};
use tokio::task::JoinHandle;

use crate::nodes::Nodes;

const WRITERS: usize = 4;
/// Number of operations of each client that count as progress.
const PROGRESS: u64 = 20;

/// A key that one client counts up.
#[derive(Default)]
struct Counter {
    begun: AtomicU64,
    acknowledged: AtomicU64,
}

#[derive(Default)]
struct Shared {
    counters: [Counter; WRITERS],
    reads: AtomicU64,
    is_over: AtomicBool,
}

pub(crate) struct Clients {
    shared: Arc<Shared>,
    tasks: Vec<JoinHandle<()>>,
}

impl Clients {
    pub(crate) fn start(nodes: &Nodes) -> Self {
        let shared = Arc::new(Shared::default());
        let writers =
            (0..WRITERS).map(|key| tokio::spawn(write(shared.clone(), nodes.client(), key)));
        let reader = tokio::spawn(read(shared.clone(), nodes.client()));
        Self {
            tasks: writers.chain([reader]).collect(),
            shared,
        }
    }

    /// Waits until every client has done something more.
    pub(crate) async fn expect_progress(&self) {
        let counts = || {
            let counters = self.shared.counters.iter();
            let writes = counters.map(|counter| counter.acknowledged.load(SeqCst));
            writes.chain([self.shared.reads.load(SeqCst)])
        };
        let before: Vec<_> = counts().collect();
        until_some("all clients make progress", async || {
            let has_failed = self.tasks.iter().any(JoinHandle::is_finished);
            assert!(!has_failed, "a client has failed");
            let mut pairs = counts().zip(&before);
            pairs
                .all(|(now, before)| now >= before + PROGRESS)
                .then_some(())
        })
        .await;
    }

    pub(crate) async fn end(self) {
        self.shared.is_over.store(true, SeqCst);
        for task in self.tasks {
            task.await.unwrap();
        }
    }
}

/// Counts up. A write that was lost or done twice leaves another number than the next write expects.
async fn write(shared: Arc<Shared>, mut client: Client, key: usize) {
    let counter = &shared.counters[key];
    let mut expected = None;
    while !shared.is_over.load(SeqCst) {
        let number = counter.begun.fetch_add(1, SeqCst) + 1;
        let cas = Write::Cas {
            key: key.to_string(),
            expected: expected.clone(),
            value: number.to_string(),
        };
        let outcome = client.write(cas).await.expect("the cluster answers");
        assert_eq!(
            outcome,
            Outcome::Done,
            "key {key}, {expected:?} to {number}"
        );
        counter.acknowledged.store(number, SeqCst);
        expected = Some(number.to_string());
    }
}

/// Reads what the others write: at least what was acknowledged before.
async fn read(shared: Arc<Shared>, mut client: Client) {
    for key in (0..WRITERS).cycle() {
        if shared.is_over.load(SeqCst) {
            break;
        }
        let counter = &shared.counters[key];
        let least = counter.acknowledged.load(SeqCst);
        let value = client.get(&key.to_string()).await;
        let value = value.expect("the cluster answers");
        let number = value.map_or(0, |value| value.parse().expect("a number"));
        let most = counter.begun.load(SeqCst);
        assert!(
            (least..=most).contains(&number),
            "key {key}: {number}, not {least} to {most}"
        );
        shared.reads.fetch_add(1, SeqCst);
    }
}

/// A write that is sent again and again, as if its answer were lost, and must be done once.
pub(crate) struct Once(Request);

impl Once {
    pub(crate) async fn write(nodes: &Nodes) -> Self {
        let Outcome::Opened(session) = ask_leader(nodes, &Request::Open).await else {
            panic!("no session is opened");
        };
        let once = Self(Request::Write {
            session,
            number: 1,
            write: Write::Cas {
                key: "once".into(),
                expected: None,
                value: "written".into(),
            },
        });
        once.write_again(nodes).await;
        once
    }

    /// Done twice, it would find its own value.
    pub(crate) async fn write_again(&self, nodes: &Nodes) {
        assert_eq!(ask_leader(nodes, &self.0).await, Outcome::Done);
    }
}

async fn ask_leader(nodes: &Nodes, request: &Request) -> Outcome {
    until_some("the leader answers", async || {
        let leader = nodes.leader().await?;
        let mut stream = connect(&nodes.processes.addresses[&leader.id], &Hello::Client)
            .await
            .ok()?;
        write_value(&mut stream, request).await.ok()?;
        match read_value(&mut stream).await {
            Ok(Answer::Written(outcome)) => Some(outcome),
            _ => None,
        }
    })
    .await
}
