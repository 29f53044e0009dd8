//! Nodes and clients of the released `raftbare-server` beside today's.

use std::time::Duration;

use crate::nodes::{PATIENCE, block_on};
use crate::sum::Cluster;
use crate::sum::Version::{self, Released, Today};

#[test]
fn todays_clients_use_released_nodes() {
    block_on(clients(Today, Released));
}

#[test]
fn released_clients_use_todays_nodes() {
    block_on(clients(Released, Today));
}

/// Clients write, read and watch, at the leader and at a follower.
async fn clients(clients: Version, nodes: Version) {
    let mut cluster = Cluster::new();
    let mut nodes = [1, 2].map(|id| cluster.found(nodes, id, 2));
    cluster.expect_progress(&mut nodes).await;
    let mut clients = [1, 2].map(|node| cluster.client(clients, node));
    // A watch begins with the whole state, and then gets the changes.
    for _ in 0..2 {
        cluster.expect_progress(&mut clients).await;
        for client in &mut clients {
            cluster.expect_watched(client).await;
        }
    }
}

#[test]
fn todays_nodes_join_a_released_cluster() {
    block_on(join(Today, Released));
}

#[test]
fn released_nodes_join_todays_cluster() {
    block_on(join(Released, Today));
}

/// One node joins at the leader, and another at a follower. Then they replace the founder.
async fn join(newcomers: Version, founder: Version) {
    let mut cluster = Cluster::new();
    let mut first = cluster.found(founder, 1, 1);
    cluster.expect_progress([&mut first]).await;
    let mut second = cluster.join(newcomers, 2, 1);
    cluster.expect_progress([&mut second, &mut first]).await;
    let mut third = cluster.join(newcomers, 3, 2);
    cluster.expect_progress([&mut third, &mut first]).await;

    third.ask("remove 1").await;
    first.kill().await;
    cluster.expect_progress([&mut second, &mut third]).await;
}

#[test]
fn todays_nodes_install_released_snapshots() {
    block_on(snapshot(Today, Released));
}

#[test]
fn released_nodes_install_todays_snapshots() {
    block_on(snapshot(Released, Today));
}

/// The log of a restored cluster begins with a snapshot, so the leader must send it to a new node.
async fn snapshot(newcomer: Version, founder: Version) {
    let mut cluster = Cluster::new();
    let mut lost = cluster.found(founder, 1, 1);
    cluster.expect_progress([&mut lost]).await;
    lost.ask("backup").await;
    lost.kill().await;

    let mut leader = cluster.restore(founder, 2);
    cluster.expect_progress([&mut leader]).await;
    let mut new = cluster.join(newcomer, 3, 2);
    cluster.expect_progress([&mut new, &mut leader]).await;
    assert_ne!(new.ask("metric raftbare_snapshot_index").await, 0);
}

/// Each node is killed in turn, and restarts on its store with today's program. A released client stays connected.
#[test]
fn a_cluster_is_founded_by_both_versions_and_upgraded() {
    block_on(async {
        let mut cluster = Cluster::new();
        let versions = [(1, Released), (2, Today), (3, Released)];
        let mut nodes = versions.map(|(id, version)| cluster.found(version, id, 3));
        cluster.expect_progress(&mut nodes).await;
        let mut client = cluster.client(Released, 1);
        for id in 1..=3 {
            cluster.expect_progress([&mut client]).await;
            nodes[id - 1].kill().await;
            cluster.expect_progress([&mut nodes[id % 3]]).await;
            nodes[id - 1] = cluster.found(Today, id, 3);
            cluster.expect_progress(&mut nodes).await;
            cluster.expect_watched(&mut client).await;
        }
    });
}

#[test]
fn a_witness_waits_until_all_nodes_are_upgraded() {
    block_on(async {
        let mut cluster = Cluster::new();
        let mut nodes = [(1, Today), (2, Released)].map(|(id, it)| cluster.found(it, id, 2));
        cluster.expect_progress(&mut nodes).await;
        for (member, text) in [(1, "waits for node 2"), (2, "0.1.4 or newer")] {
            let refused = cluster
                .witness(member, Duration::from_secs(1))
                .await
                .unwrap_err();
            assert!(refused.to_string().contains(text), "{refused}");
        }
        nodes[1].kill().await;
        nodes[1] = cluster.found(Today, 2, 2);
        let _witness = cluster.witness(2, PATIENCE).await.unwrap();
        let mut client = cluster.client(Released, 2);
        cluster.expect_progress([&mut client]).await;
        nodes[0].kill().await;
        cluster.expect_progress([&mut client]).await;
    });
}
