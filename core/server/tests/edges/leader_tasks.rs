//! A task that runs on one node at a time.

use std::cell::RefCell;
use std::future::{pending, ready};
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbare_kit::Link;
use raftbare_kit::wait::{TIMEOUT, until_some};
use raftbare_server::Error;
use tokio::time::{sleep, timeout};

use crate::numbers::{assert_invalid, running};

const LEASE: Duration = Duration::from_millis(500);

#[tokio::test]
async fn tasks_do_not_overlap_after_a_transfer_or_a_partition() {
    let cluster = running(3).await;
    // The term, the node and the time of each step of a task.
    let steps = &RefCell::new(Vec::new());
    let run = |id| {
        cluster[id].run_as_leader(LEASE, move |term| async move {
            loop {
                steps.borrow_mut().push((term, id, Instant::now()));
                sleep(Duration::from_millis(5)).await;
            }
        })
    };
    let successor = async |former| {
        let last = async || {
            steps
                .borrow()
                .last()
                .map(|it| it.1)
                .filter(|id| *id != former)
        };
        until_some("the task runs on another node", last).await
    };
    let faults = async {
        let first = successor(0).await;
        let transfer = async || {
            let leader = cluster.leader().await;
            (leader != first
                || cluster[first]
                    .transfer_leadership(first % 3 + 1)
                    .await
                    .is_ok())
            .then_some(())
        };
        until_some("the leadership has moved", transfer).await;
        let second = successor(first).await;
        cluster.proxy(second).set(Link::Stalled);
        successor(second).await;
    };
    tokio::select! {
        end = async { tokio::try_join!(run(1), run(2), run(3)) } => panic!("{:?}", end.err()),
        () = faults => {}
    }
    for pair in steps.borrow().windows(2) {
        let ((term, id, at), (next_term, next_id, next_at)) = (pair[0], pair[1]);
        let has_waited = next_term > term && next_at - at >= LEASE / 8;
        assert!((term, id) == (next_term, next_id) || has_waited, "{pair:?}");
    }
}

#[tokio::test]
async fn a_call_ends_with_its_task_or_its_node() {
    let mut cluster = running(2).await;
    for lease in [Duration::ZERO, Duration::MAX] {
        assert_invalid(cluster[1].run_as_leader(lease, ready).await, "out of range");
    }
    let begun = Instant::now();
    let (id, term) = tokio::select! {
        term = cluster[1].run_as_leader(LEASE, ready) => (1, term),
        term = cluster[2].run_as_leader(LEASE, ready) => (2, term),
    };
    assert!(begun.elapsed() >= LEASE * 9 / 8);
    assert!((1..=cluster[id].status().term).contains(&term.unwrap()));

    let node = Arc::new(cluster.nodes.remove(&id).unwrap());
    let shared = node.clone();
    let run = tokio::spawn(async move { shared.run_as_leader(LEASE, |_| pending::<()>()).await });
    cluster.kill(3 - id).await;
    // The renewal that waits for a quorum must not hold up the shutdown.
    assert_eq!(timeout(TIMEOUT / 2, node.shutdown()).await, Ok(Ok(())));
    assert!(matches!(run.await, Ok(Err(Error::Stopped(_)))));
}
