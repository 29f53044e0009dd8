//! A state in memory that crosses a slow link while the cluster writes.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use raftbare_kit::wait::{TIMEOUT, until, until_some};
use raftbare_kit::{Cluster, Link};
use raftbare_server::{Context, Service, StateMachine, Stop};
use serde::{Deserialize, Serialize};
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// The last long text, and the number of commands.
#[derive(Default, Serialize, Deserialize)]
struct Last {
    text: String,
    count: usize,
}

/// The number of commands that node 7 has applied itself.
static APPLIED_AT_7: AtomicUsize = AtomicUsize::new(0);

impl StateMachine for Last {
    type Command = String;
    type Answer = ();

    fn apply(&mut self, text: String, _context: &Context) {
        if std::thread::current().name() == Some("raft-7") {
            APPLIED_AT_7.fetch_add(1, Relaxed);
        }
        self.text = text;
        self.count += 1;
    }
}

async fn write_megabytes(cluster: &Cluster<Last>, count: usize) {
    for _ in 0..count {
        cluster[1].write("x".repeat(1_000_000)).await.unwrap();
    }
}

async fn snapshot_index(node: &Service<Last>) -> u64 {
    let metrics = node.metrics().await;
    let mut lines = metrics.lines();
    let value = lines.find_map(|it| it.strip_prefix("raftbare_snapshot_index "));
    value.unwrap().parse().unwrap()
}

/// Writes until the leader has a snapshot after this index. Returns the index of that snapshot.
async fn compact(cluster: &Cluster<Last>, after: u64) -> u64 {
    loop {
        match snapshot_index(&cluster[1]).await {
            index if index > after => return index,
            _ => write_megabytes(cluster, 1).await,
        }
    }
}

/// Starts a single node with a snapshot, and a node that receives that snapshot slowly.
async fn slow_join(id: u64) -> (Cluster<Last>, JoinHandle<Result<Service<Last>, Stop>>) {
    let mut cluster = Cluster::<Last>::new(1).with_proxies();
    cluster.start_all().await;
    compact(&cluster, 0).await;
    cluster.proxy(id).set(Link::Throttled(20_000));
    let joining = tokio::spawn(cluster.builder(id).start());
    let has_begun = || cluster.proxy(id).bytes_to_target() > 40_000;
    until("a part of the snapshot has arrived", has_begun).await;
    (cluster, joining)
}

#[tokio::test]
async fn a_node_needs_one_snapshot_although_the_next_is_overdue() {
    let (cluster, joining) = slow_join(7).await;
    let sent = snapshot_index(&cluster[1]).await;
    write_megabytes(&cluster, 30).await;
    // The leader takes its next snapshot when this transfer has ended, long before the log has crossed the link.
    cluster.proxy(7).set(Link::Throttled(1_000_000));
    let has_next = async || (snapshot_index(&cluster[1]).await > sent).then_some(());
    until_some("the leader has the next snapshot", has_next).await;
    cluster.proxy(7).set(Link::Open);
    let node = timeout(TIMEOUT, joining).await.unwrap().unwrap().unwrap();
    let count = |it: &Last| it.count;
    assert_eq!(node.read(count).await, cluster[1].read(count).await);
    assert!(APPLIED_AT_7.load(Relaxed) >= 30);
}

#[tokio::test]
async fn the_leader_limits_its_log_and_names_a_node_that_cannot_catch_up() {
    let (cluster, joining) = slow_join(2).await;
    let sent = snapshot_index(&cluster[1]).await;
    let limit = compact(&cluster, sent).await;
    assert!(limit - sent < 100, "the log had {} MB", limit - sent);
    let is_named = || {
        let findings = cluster[1].status().findings();
        let mut findings = findings.iter();
        findings.any(|it| it.kind == "cannot_catch_up" && it.node == Some(2))
    };
    until("the leader names the node", is_named).await;
    cluster.proxy(2).set(Link::Open);
    let _node = timeout(TIMEOUT, joining).await.unwrap().unwrap().unwrap();
    until("the problem has ended", || !is_named()).await;
}
