//! Nodes that come, go and move, and those that a cluster must refuse.

use std::time::Duration;

use raftbare_kit::wait::TIMEOUT;
use raftbare_server::{Context, Error, Service, StateMachine, StopKind};
use serde::{Deserialize, Serialize};

/// The sum of all numbers that were written.
#[derive(Default, Serialize, Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    type Command = u64;
    type Answer = u64;

    fn apply(&mut self, add: u64, _context: &Context) -> u64 {
        self.0 += add;
        self.0
    }
}

type Cluster = raftbare_kit::Cluster<Sum>;

/// Starts three nodes, and writes 1.
async fn running() -> Cluster {
    let cluster = Cluster::running(3).await;
    assert_eq!(cluster[1].write(1).await, Ok(1));
    cluster
}

fn members(service: &Service<Sum>) -> Vec<u64> {
    service.status().members.iter().map(|it| it.id).collect()
}

/// Waits for the end of a node that the cluster refuses.
async fn refused(service: &Service<Sum>, kind: StopKind) -> String {
    let stop = tokio::time::timeout(TIMEOUT, service.stopped());
    let stop = stop.await.expect("the node stops");
    assert_eq!((stop.kind(), stop.exit_code()), (kind, 3));
    stop.to_string()
}

#[tokio::test]
async fn nodes_join_and_are_removed() {
    let mut cluster = running().await;
    for id in [4, 5] {
        cluster.start(id).await;
        assert_eq!(cluster[id].read(|it| it.0).await, Ok(1));
    }
    assert_eq!(members(&cluster[5]), [1, 2, 3, 4, 5]);
    // The new ones are a majority with one of the old, and know all addresses after a restart.
    for id in [2, 3, 4] {
        cluster.stop(id).await;
    }
    cluster.start(4).await;
    assert_eq!(cluster[4].write(1).await, Ok(2));

    for id in [2, 3] {
        assert_eq!(cluster[5].remove_node(id).await, Ok(()));
    }
    assert_eq!(members(&cluster[5]), [1, 4, 5]);
    assert_eq!(cluster[1].write(1).await, Ok(3));
    let removed = cluster[4].remove_node(5).await;
    assert_eq!(removed, Ok(()));
    let text = refused(&cluster[5], StopKind::Removed).await;
    assert!(text.contains("node 5 was removed"), "{text}");
    let unknown = cluster[1].remove_node(9).await;
    let text = "the cluster has no node 9".to_owned();
    assert_eq!(unknown, Err(Error::Invalid(text)));
}

#[tokio::test]
async fn a_node_that_has_lost_its_data_is_refused() {
    for id in [1, 3] {
        let mut cluster = running().await;
        cluster.stop(id).await;
        std::fs::remove_dir_all(cluster.path(id)).unwrap();
        let node = cluster.builder(id).start().await.unwrap();
        let text = refused(&node, StopKind::Refused).await;
        assert!(text.contains("forgotten its votes"), "{text}");
        drop(node);
        // What the text advises.
        assert_eq!(cluster[2].remove_node(id).await, Ok(()));
        cluster.start(4).await;
        assert_eq!(cluster[4].write(1).await, Ok(2));
    }
}

#[tokio::test]
async fn a_node_id_is_never_reused() {
    let mut cluster = running().await;
    // Another node 3, with the address and the data directory of an unused node ID.
    let refusal = async |cluster: &Cluster, unused: u64| {
        let other = Service::<Sum>::builder(3, cluster.path(unused)).timeout(TIMEOUT);
        let other = other
            .address(cluster.address(unused))
            .join(cluster.address(1));
        let stop = other.start().await.expect_err("it cannot join");
        (stop.kind(), stop.to_string())
    };
    let (kind, text) = refusal(&cluster, 4).await;
    assert_eq!(kind, StopKind::Refused);
    assert!(text.contains("the cluster knows another node 3"), "{text}");
    assert_eq!(cluster[1].remove_node(3).await, Ok(()));
    cluster.nodes.remove(&3);
    let (kind, text) = refusal(&cluster, 5).await;
    assert_eq!(kind, StopKind::Removed);
    assert!(text.contains("node 3 was removed"), "{text}");
}

#[tokio::test]
async fn a_join_without_a_quorum_can_be_retried() {
    let mut cluster = running().await;
    cluster.kill_all().await;
    let impatient = cluster.builder(1).timeout(Duration::from_millis(200));
    cluster.start_with(1, impatient).await;
    let stop = cluster.builder(4).start().await.expect_err("no leader");
    assert_eq!((stop.kind(), stop.exit_code()), (StopKind::Unreachable, 2));

    cluster.kill(1).await;
    cluster.start_all().await;
    cluster.start(4).await;
    assert_eq!(cluster[4].write(1).await, Ok(2));
}

#[tokio::test]
async fn clusters_that_meet_do_not_mix() {
    let (mut first, second) = (running().await, running().await);
    // A node only knows its cluster when it has applied the first entries.
    for service in first.nodes.values().chain(second.nodes.values()) {
        assert_eq!(service.read(|it| it.0).await, Ok(1));
    }
    // Node 3 of the first cluster tells the others an address of the second one.
    first.stop(3).await;
    let confused = first.base::<Sum>(3).address(second.address(3));
    let confused = confused
        .listen("127.0.0.1:0")
        .timeout(Duration::from_secs(1));
    let confused = confused.start().await.unwrap();
    assert_eq!(confused.write(1).await, Err(Error::TimedOut));
    assert_eq!(first[1].write(1).await, Ok(2));
    for service in second.nodes.values() {
        assert_eq!(service.read(|it| it.0).await, Ok(1));
    }
}

#[tokio::test]
async fn nodes_with_different_lists_make_no_cluster() {
    let mut cluster =
        Cluster::new(0).configure(|_, builder| builder.timeout(Duration::from_millis(500)));
    for (id, list) in [(1, [1, 2, 3]), (2, [1, 2, 4]), (3, [1, 2, 3])] {
        cluster.initial = list.into();
        cluster.start(id).await;
    }
    for service in cluster.nodes.values() {
        assert_eq!(service.write(1).await, Err(Error::TimedOut));
        assert!(service.status().members.is_empty());
    }
}

#[tokio::test]
async fn a_node_moves_to_another_address() {
    let mut cluster = running().await;
    cluster.stop(3).await;
    let moved = cluster.builder(3).address(cluster.address(4));
    let moved = moved.start().await.unwrap();
    assert_eq!(moved.write(1).await, Ok(2));
    // The others need it now, also after they have started again.
    cluster.stop(1).await;
    cluster.stop(2).await;
    cluster.start(2).await;
    assert_eq!(cluster[2].write(1).await, Ok(3));
}
