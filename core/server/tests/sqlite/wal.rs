//! The size of the WAL under long reads.

use std::fs::File;
use std::io::Read as _;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use raftbare_kit::wait::{TIMEOUT, until};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, Node, has_problem, names, running};
use crate::joins::fill;

/// A read that runs until this is dropped.
struct Report {
    _end: Sender<()>,
    begun: oneshot::Receiver<()>,
}

impl Report {
    fn start(node: &Arc<Node>) -> Self {
        let (node, (begin, begun), (end, ended)) = (node.clone(), oneshot::channel(), channel());
        tokio::spawn(async move {
            let read = move |_: &_| {
                let _ = begin.send(());
                let _ = ended.recv();
            };
            node.read(read).await
        });
        Self { _end: end, begun }
    }

    async fn begins_within(&mut self, time: Duration) -> bool {
        timeout(time, &mut self.begun).await.is_ok()
    }
}

async fn wal_bytes(node: &Node) -> u64 {
    let metrics = node.metrics().await;
    let mut lines = metrics.lines();
    let value = lines.find_map(|it| it.strip_prefix("raftbare_wal_bytes "));
    value.unwrap().parse().unwrap()
}

/// Writes until the WAL restarts, under reads that overlap without a gap. A read ends when its successor begins, or has waited
/// for `patience`.
pub(crate) async fn overlap_until_restart(cluster: &Cluster, node: Node, patience: Duration) {
    let node = Arc::new(node);
    let header = || {
        let mut header = [0; 32];
        let mut wal = File::open(cluster.path(1).join("state.sqlite-wal")).unwrap();
        wal.read_exact(&mut header).unwrap();
        header
    };
    node.write(fill(1, 1)).await.unwrap();
    let mut report = Report::start(&node);
    assert!(report.begins_within(TIMEOUT).await);
    let first = header();
    for round in 0..100 {
        node.write(fill(1, 4_000_000 + round)).await.unwrap();
        let mut next = Report::start(&node);
        // A read that does not begin is waiting for the end of its predecessor.
        let is_overlapping = next.begins_within(patience).await;
        drop(std::mem::replace(&mut report, next));
        assert!(is_overlapping || report.begins_within(TIMEOUT).await);
        if header() != first {
            return;
        }
        // Without a limit on their rate, the writes would fill a small disk in memory within a second.
        sleep(Duration::from_millis(100)).await;
    }
    panic!("the WAL has {} bytes", wal_bytes(&node).await);
}

#[tokio::test]
async fn the_wal_restarts_although_short_reads_overlap_without_a_gap() {
    let (cluster, [node]) = running().await;
    overlap_until_restart(&cluster, node, Duration::from_millis(100)).await;
}

#[tokio::test]
async fn no_read_waits_for_the_end_of_overlapping_reports() {
    let cluster = Cluster::new(1);
    // No report reaches its deadline.
    let builder = cluster.builder(1).timeout(10 * TIMEOUT);
    let node = Arc::new(builder.start().await.unwrap());
    let mut running = None;
    for round in 0..25 {
        node.write(fill(1, 4_000_000 + round)).await.unwrap();
        let mut next = Report::start(&node);
        assert!(next.begins_within(TIMEOUT).await, "round {round}");
        drop(running.replace(next));
    }
}

#[tokio::test]
async fn one_long_read_makes_the_wal_a_problem_but_delays_no_other_read() {
    let (_cluster, [node]) = running().await;
    let node = Arc::new(node);
    let mut report = Report::start(&node);
    assert!(report.begins_within(TIMEOUT).await);
    for round in 0..18 {
        node.write(fill(1, 8_000_000 + round)).await.unwrap();
        assert_eq!(names(&node).await, "");
    }
    until("the WAL is a problem", || has_problem(&node, "large_wal")).await;
    assert!(wal_bytes(&node).await > 128 << 20);
    drop(report);
    until("the problem has ended", || !has_problem(&node, "large_wal")).await;
}
