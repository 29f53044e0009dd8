//! Background clients that check that no acknowledged write is lost or applied twice.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use raftbare_kit::wait::until_some;
use raftbare_kv::pairs::{Outcome, Write};
use tokio::task::JoinHandle;

use crate::nodes::Nodes;
use crate::session::Session;

const WRITERS: usize = 4;
/// Number of operations of each client that count as progress.
const PROGRESS: u64 = 20;

/// A key that one client increments.
#[derive(Default)]
struct Counter {
    started: AtomicU64,
    acknowledged: AtomicU64,
}

#[derive(Default)]
struct Shared {
    counters: [Counter; WRITERS],
    reads: AtomicU64,
    should_stop: AtomicBool,
}

pub(crate) struct Clients {
    shared: Arc<Shared>,
    tasks: Vec<JoinHandle<()>>,
}

impl Clients {
    /// The nodes must run 0.1.13. The clients go on with today's.
    pub(crate) fn start(nodes: &Nodes) -> Self {
        let shared = Arc::new(Shared::default());
        let writers =
            (0..WRITERS).map(|key| tokio::spawn(write(shared.clone(), nodes.addresses(), key)));
        let reader = tokio::spawn(read(shared.clone(), nodes.addresses()));
        Self {
            tasks: writers.chain([reader]).collect(),
            shared,
        }
    }

    /// Waits until every client has completed [`PROGRESS`] more operations.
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

    pub(crate) async fn stop(self) {
        self.shared.should_stop.store(true, SeqCst);
        for task in self.tasks {
            task.await.unwrap();
        }
    }
}

/// Increments a key with compare-and-swap, which fails if a write was lost or applied twice.
async fn write(shared: Arc<Shared>, addresses: Vec<String>, key: usize) {
    let mut session = Session::open(addresses).await;
    let counter = &shared.counters[key];
    let mut expected = None;
    while !shared.should_stop.load(SeqCst) {
        let number = counter.started.fetch_add(1, SeqCst) + 1;
        let cas = Write::Cas {
            key: key.to_string(),
            expected: expected.clone(),
            value: number.to_string(),
        };
        let outcome = session.write(number, &cas).await;
        assert_eq!(
            outcome,
            Outcome::Done,
            "key {key}, {expected:?} to {number}"
        );
        counter.acknowledged.store(number, SeqCst);
        expected = Some(number.to_string());
    }
}

/// Checks that reads are linearizable: each includes all writes acknowledged before it began.
async fn read(shared: Arc<Shared>, addresses: Vec<String>) {
    let mut client = Session::reader(addresses);
    for key in (0..WRITERS).cycle() {
        if shared.should_stop.load(SeqCst) {
            break;
        }
        let counter = &shared.counters[key];
        let least = counter.acknowledged.load(SeqCst);
        let value = client.get(&key.to_string()).await;
        let number = value.map_or(0, |value| value.parse().expect("a number"));
        let most = counter.started.load(SeqCst);
        assert!(
            (least..=most).contains(&number),
            "key {key}: {number}, not {least} to {most}"
        );
        shared.reads.fetch_add(1, SeqCst);
    }
}

/// A write that is retried as if its response were lost. The cluster must deduplicate it.
pub(crate) struct RetriedWrite(u64);

impl RetriedWrite {
    /// The nodes must run 0.1.13.
    pub(crate) async fn write(nodes: &Nodes) -> Self {
        let retried = Self(Session::open(nodes.addresses()).await.id);
        retried.retry(nodes).await;
        retried
    }

    /// The first write of this session.
    pub(crate) fn in_session(session: u64) -> Self {
        Self(session)
    }

    /// Expects the original outcome. A second execution would fail, because the key now exists.
    pub(crate) async fn retry(&self, nodes: &Nodes) {
        assert_eq!(self.outcome(nodes).await, Outcome::Done);
    }

    /// Sends the write again.
    pub(crate) async fn outcome(&self, nodes: &Nodes) -> Outcome {
        let create = Write::Cas {
            key: "once".into(),
            expected: None,
            value: "written".into(),
        };
        let mut session = Session::resume(self.0, nodes.addresses());
        session.write(1, &create).await
    }
}
