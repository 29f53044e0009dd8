//! Nodes and clients of the released `raftbare-server` beside today's.

use crate::sum::{Cluster, ask, expect_healthy};
use crate::versions::BOTH_ORDERS;
use crate::versions::Version::{self, Released, Today};

/// Two empty clusters: one with its state in memory, and one with SQLite.
fn clusters() -> [Cluster; 2] {
    [Cluster::new(), Cluster::with_sqlite()]
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn todays_clients_use_released_nodes() {
    clients(Today, Released);
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn released_clients_use_todays_nodes() {
    clients(Released, Today);
}

/// Clients write, read and watch, at the leader and at a follower.
fn clients(clients: Version, nodes: Version) {
    let mut cluster = Cluster::new();
    let mut nodes = [1, 2].map(|id| cluster.start_initial(nodes, id, 2));
    cluster.expect_progress(&mut nodes);
    let mut clients = [1, 2].map(|node| cluster.client(clients, node));
    // A watch begins with the whole state, and then gets the changes.
    for _ in 0..2 {
        cluster.expect_progress(&mut clients);
        for client in &mut clients {
            cluster.expect_watched(client);
        }
    }
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn todays_nodes_join_a_released_cluster() {
    for cluster in clusters() {
        join(cluster, Today, Released);
    }
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn released_nodes_join_todays_cluster() {
    for cluster in clusters() {
        join(cluster, Released, Today);
    }
}

/// One node joins at the leader, and another at a follower. Then they replace the first node.
fn join(mut cluster: Cluster, newcomers: Version, initial: Version) {
    let mut first = cluster.start_initial(initial, 1, 1);
    cluster.expect_progress([&mut first]);
    let mut second = cluster.join(newcomers, 2, 1);
    cluster.expect_progress([&mut second, &mut first]);
    let mut third = cluster.join(newcomers, 3, 2);
    cluster.expect_progress([&mut third, &mut first]);

    ask(&mut third, "remove 1");
    first.kill();
    cluster.expect_progress([&mut second, &mut third]);
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn todays_nodes_install_released_snapshots() {
    for cluster in clusters() {
        snapshot(cluster, Today, Released);
    }
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn released_nodes_install_todays_snapshots() {
    for cluster in clusters() {
        snapshot(cluster, Released, Today);
    }
}

/// The log of a restored cluster begins with a snapshot, so the leader must send it to a new node.
fn snapshot(mut cluster: Cluster, newcomer: Version, initial: Version) {
    let mut lost = cluster.start_initial(initial, 1, 1);
    cluster.expect_progress([&mut lost]);
    ask(&mut lost, "backup");
    lost.kill();

    let mut leader = cluster.restore(initial, 2);
    cluster.expect_progress([&mut leader]);
    let mut new = cluster.join(newcomer, 3, 2);
    cluster.expect_progress([&mut new, &mut leader]);
    assert_ne!(ask(&mut new, "metric raftbare_snapshot_index"), 0);
}

/// Each node is killed in turn, and restarts on its store with today's program. A released client stays connected.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_cluster_is_bootstrapped_by_both_versions_and_upgraded() {
    let mut cluster = Cluster::new();
    let versions = [(1, Released), (2, Today), (3, Released)];
    let mut nodes = versions.map(|(id, version)| cluster.start_initial(version, id, 3));
    cluster.expect_progress(&mut nodes);
    let mut client = cluster.client(Released, 1);
    for id in 1..=3 {
        cluster.expect_progress([&mut client]);
        nodes[id - 1].kill();
        cluster.expect_progress([&mut nodes[id % 3]]);
        nodes[id - 1] = cluster.start_initial(Today, id, 3);
        cluster.expect_progress(&mut nodes);
        cluster.expect_watched(&mut client);
    }
}

/// Both versions finalize the schema together, and each opens the files that the other has left at a kill.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_cluster_with_sqlite_is_upgraded_and_rolled_back() {
    let mut cluster = Cluster::with_sqlite();
    let mut nodes =
        [(1, Released), (2, Today)].map(|(id, version)| cluster.start_initial(version, id, 2));
    cluster.expect_progress(&mut nodes);
    for (id, version) in [(2, Released), (1, Today)] {
        nodes[id - 1].kill();
        nodes[id - 1] = cluster.start_initial(version, id, 2);
        cluster.expect_progress(&mut nodes);
    }
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn both_versions_bootstrap_a_database_in_format_2() {
    for (majority, other) in BOTH_ORDERS {
        let mut cluster = Cluster::with_sqlite();
        let mut nodes = [(1, majority), (2, other), (3, majority)]
            .map(|(id, version)| cluster.start_initial(version, id, 3));
        assert!(cluster.has_format_2(&mut nodes[1]));
        cluster.expect_no_divergence(&mut nodes);
    }
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_database_is_upgraded_together_with_a_new_step() {
    let mut cluster = Cluster::with_sqlite();
    let mut nodes = [1, 2, 3].map(|id| cluster.start_initial(Released, id, 3));
    cluster.expect_progress(&mut nodes);
    for id in [2, 3, 1] {
        nodes[id - 1].kill();
        nodes[id - 1] = cluster.start_as(Today, "next found", id, 3);
        cluster.expect_progress(&mut nodes);
    }
    cluster.expect_ctl(Today, "status --json --dir 1", 0, "\"version\": 3");
    cluster.expect_no_divergence(&mut nodes);
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_released_witness_serves_both_versions() {
    witness(Released, Released, Today);
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn todays_witness_serves_both_versions() {
    witness(Released, Today, Released);
}

/// Each server runs alone with the witness, long enough for a grant. Then the witness changes its version.
fn witness(server: Version, first: Version, second: Version) {
    let mut cluster = Cluster::new();
    let versions = [Today, server];
    let mut nodes = [1, 2].map(|id| cluster.start_initial(versions[id - 1], id, 2));
    cluster.expect_progress(&mut nodes);
    let mut witness = cluster.witness_program(first, 1);
    witness.wait_for_log("the witness is a member");
    cluster.expect_progress(&mut nodes);
    for (lost, survivor) in [(0, 1), (1, 0)] {
        nodes[lost].kill();
        for _ in 0..10 {
            cluster.expect_progress([&mut nodes[survivor]]);
        }
        nodes[lost] = cluster.start_initial(versions[lost], lost + 1, 2);
        cluster.expect_progress(&mut nodes);
        for node in &mut nodes {
            expect_healthy(node);
        }
    }

    nodes[0].kill();
    cluster.expect_progress([&mut nodes[1]]);
    witness.kill();
    let _witness = cluster.witness_program(second, 2);
    cluster.expect_progress([&mut nodes[1]]);
}

/// After the bootstrap, one node loses its data, and a leader of the other version replaces that node.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn both_versions_bootstrap_from_a_peer_list() {
    for (first, second) in BOTH_ORDERS {
        let mut cluster = Cluster::new();
        let versions = [(1, first), (2, first), (3, second)];
        let mut nodes = versions.map(|(host, version)| cluster.start_as(version, "peers", host, 3));
        cluster.expect_progress(&mut nodes);
        nodes[2].kill();
        cluster.lose_data(3);
        nodes[2] = cluster.start_as(second, "peers", 3, 3);
        cluster.expect_progress(&mut nodes);
        expect_healthy(&mut nodes[0]);
    }
}
