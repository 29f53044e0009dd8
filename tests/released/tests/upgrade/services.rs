//! Nodes and clients of the released `raftbare-server` beside today's.

use std::iter::once_with;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::nodes::{PATIENCE, block_on};
use crate::sum::Cluster;
use crate::sum::Version::{self, Today, V0_1_3, V0_1_4};

const RELEASED: [Version; 2] = [V0_1_3, V0_1_4];

/// An empty cluster for each release, and for each kind of state that the release supports.
fn clusters() -> impl Iterator<Item = (Cluster, Version)> {
    let in_memory = RELEASED.into_iter().map(|it| (Cluster::new(), it));
    in_memory.chain(once_with(|| (Cluster::with_sqlite(), V0_1_4)))
}

#[test]
fn todays_clients_use_released_nodes() {
    for released in RELEASED {
        block_on(clients(Today, released));
    }
}

#[test]
fn released_clients_use_todays_nodes() {
    for released in RELEASED {
        block_on(clients(released, Today));
    }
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
    for (cluster, released) in clusters() {
        block_on(join(cluster, Today, released));
    }
}

#[test]
fn released_nodes_join_todays_cluster() {
    for (cluster, released) in clusters() {
        block_on(join(cluster, released, Today));
    }
}

/// One node joins at the leader, and another at a follower. Then they replace the founder.
async fn join(mut cluster: Cluster, newcomers: Version, founder: Version) {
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
    for (cluster, released) in clusters() {
        block_on(snapshot(cluster, Today, released));
    }
}

#[test]
fn released_nodes_install_todays_snapshots() {
    for (cluster, released) in clusters() {
        block_on(snapshot(cluster, released, Today));
    }
}

/// The log of a restored cluster begins with a snapshot, so the leader must send it to a new node.
async fn snapshot(mut cluster: Cluster, newcomer: Version, founder: Version) {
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
    for released in RELEASED {
        block_on(async {
            let mut cluster = Cluster::new();
            let versions = [(1, released), (2, Today), (3, released)];
            let mut nodes = versions.map(|(id, version)| cluster.found(version, id, 3));
            cluster.expect_progress(&mut nodes).await;
            let mut client = cluster.client(released, 1);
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
}

/// Both versions finalize the schema together, and each opens the files that the other has left at a kill.
#[test]
fn a_cluster_with_sqlite_is_upgraded_and_rolled_back() {
    block_on(async {
        let mut cluster = Cluster::with_sqlite();
        let mut nodes = [(1, V0_1_4), (2, Today)].map(|(id, it)| cluster.found(it, id, 2));
        cluster.expect_progress(&mut nodes).await;
        for (id, version) in [(1, Today), (2, V0_1_4)] {
            nodes[id - 1].kill().await;
            nodes[id - 1] = cluster.found(version, id, 2);
            cluster.expect_progress(&mut nodes).await;
        }
    });
}

#[test]
fn a_witness_waits_until_all_nodes_are_upgraded() {
    block_on(async {
        let mut cluster = Cluster::new();
        let mut nodes = [(1, Today), (2, V0_1_3)].map(|(id, it)| cluster.found(it, id, 2));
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
        let mut client = cluster.client(V0_1_3, 2);
        cluster.expect_progress([&mut client]).await;
        nodes[0].kill().await;
        cluster.expect_progress([&mut client]).await;
    });
}

#[test]
fn a_released_witness_serves_both_versions() {
    block_on(witness(V0_1_4, Today));
}

#[test]
fn todays_witness_serves_both_versions() {
    block_on(witness(Today, V0_1_4));
}

/// Each server goes on alone with the witness program, long enough for a grant. Then the witness changes its version.
async fn witness(first: Version, second: Version) {
    let mut cluster = Cluster::new();
    let versions = [Today, V0_1_4];
    let mut nodes = [1, 2].map(|id| cluster.found(versions[id - 1], id, 2));
    cluster.expect_progress(&mut nodes).await;
    let mut witness = cluster.witness_program(first, 1);
    let mut log = BufReader::new(witness.stderr.take().unwrap()).lines();
    let mut line = String::new();
    while !line.contains("the witness is a member") {
        let next = log.next_line().await.unwrap();
        line = next.unwrap_or_else(|| panic!("the witness has ended: {line}"));
    }
    cluster.expect_progress(&mut nodes).await;
    for (lost, survivor) in [(0, 1), (1, 0)] {
        nodes[lost].kill().await;
        for _ in 0..10 {
            cluster.expect_progress([&mut nodes[survivor]]).await;
        }
        nodes[lost] = cluster.found(versions[lost], lost + 1, 2);
        cluster.expect_progress(&mut nodes).await;
        for node in &mut nodes {
            node.expect_healthy().await;
        }
    }

    nodes[0].kill().await;
    cluster.expect_progress([&mut nodes[1]]).await;
    witness.kill().await.unwrap();
    let _witness = cluster.witness_program(second, 2);
    cluster.expect_progress([&mut nodes[1]]).await;
}
