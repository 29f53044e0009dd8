//! Nodes and clients of the released `raftbare-server` beside today's.

use std::iter::once_with;
use std::time::Duration;

use raftbare_kit::wait::{self, TIMEOUT};

use crate::sum::Version::{self, Today, V0_1_3, V0_1_4};
use crate::sum::{Cluster, ask, expect_healthy};

const RELEASED: [Version; 2] = [V0_1_3, V0_1_4];
const NEWER_DATABASE: &str = "a newer version of raftbare";

/// An empty cluster for each release, and for each kind of state that the release supports.
fn clusters() -> impl Iterator<Item = (Cluster, Version)> {
    let in_memory = RELEASED.into_iter().map(|it| (Cluster::new(), it));
    in_memory.chain(once_with(|| (Cluster::with_sqlite(), V0_1_4)))
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn todays_clients_use_released_nodes() {
    for released in RELEASED {
        clients(Today, released);
    }
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn released_clients_use_todays_nodes() {
    for released in RELEASED {
        clients(released, Today);
    }
}

/// Clients write, read and watch, at the leader and at a follower.
fn clients(clients: Version, nodes: Version) {
    let mut cluster = Cluster::new();
    let mut nodes = [1, 2].map(|id| cluster.found(nodes, id, 2));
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
    for (cluster, released) in clusters() {
        join(cluster, Today, released);
    }
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn released_nodes_join_todays_cluster() {
    for released in RELEASED {
        join(Cluster::new(), released, Today);
    }
}

/// One node joins at the leader, and another at a follower. Then they replace the founder.
fn join(mut cluster: Cluster, newcomers: Version, founder: Version) {
    let mut first = cluster.found(founder, 1, 1);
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
    for (cluster, released) in clusters() {
        snapshot(cluster, Today, released);
    }
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn released_nodes_install_todays_snapshots() {
    for released in RELEASED {
        snapshot(Cluster::new(), released, Today);
    }
}

/// The log of a restored cluster begins with a snapshot, so the leader must send it to a new node.
fn snapshot(mut cluster: Cluster, newcomer: Version, founder: Version) {
    let mut lost = cluster.found(founder, 1, 1);
    cluster.expect_progress([&mut lost]);
    ask(&mut lost, "backup");
    lost.kill();

    let mut leader = cluster.restore(founder, 2);
    cluster.expect_progress([&mut leader]);
    let mut new = cluster.join(newcomer, 3, 2);
    cluster.expect_progress([&mut new, &mut leader]);
    assert_ne!(ask(&mut new, "metric raftbare_snapshot_index"), 0);
}

/// Each node is killed in turn, and restarts on its store with today's program. A released client stays connected.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_cluster_is_founded_by_both_versions_and_upgraded() {
    for released in RELEASED {
        let mut cluster = Cluster::new();
        let versions = [(1, released), (2, Today), (3, released)];
        let mut nodes = versions.map(|(id, version)| cluster.found(version, id, 3));
        cluster.expect_progress(&mut nodes);
        let mut client = cluster.client(released, 1);
        for id in 1..=3 {
            cluster.expect_progress([&mut client]);
            nodes[id - 1].kill();
            cluster.expect_progress([&mut nodes[id % 3]]);
            nodes[id - 1] = cluster.found(Today, id, 3);
            cluster.expect_progress(&mut nodes);
            cluster.expect_watched(&mut client);
        }
    }
}

/// Both versions finalize the schema together, and each opens the files that the other has left at a kill. One node
/// always runs 0.1.4, so the database is not upgraded.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_cluster_with_sqlite_is_upgraded_and_rolled_back() {
    let mut cluster = Cluster::with_sqlite();
    let mut nodes = [(1, V0_1_4), (2, Today)].map(|(id, it)| cluster.found(it, id, 2));
    cluster.expect_progress(&mut nodes);
    for (id, version) in [(2, V0_1_4), (1, Today)] {
        nodes[id - 1].kill();
        nodes[id - 1] = cluster.found(version, id, 2);
        cluster.expect_progress(&mut nodes);
    }
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_held_database_returns_to_the_release_after_all_nodes_were_upgraded() {
    let mut cluster = Cluster::with_sqlite();
    for finalizes in [false, true] {
        let mut nodes = [1, 2].map(|id| cluster.found(V0_1_4, id, 2));
        cluster.expect_progress(&mut nodes);
        nodes[0].kill();
        nodes[0] = cluster.hold(1, 2);
        cluster.expect_ctl("finalize-upgrade --dir 1", 1, "node 2 runs raftbare 0.1.4");
        nodes[1].kill();
        nodes[1] = cluster.found(Today, 2, 2);
        cluster.expect_progress(&mut nodes);
        cluster.expect_ctl("status --dir 2", 0, "An upgrade is held");
        cluster.expect_ctl("backup held --replace --dir 2", 0, "needs version 2");
        if finalizes {
            cluster.expect_ctl("finalize-upgrade --dir 2", 0, "is finalized");
        }
        let sum = ask(&mut nodes[0], "read");
        assert_eq!(ask(&mut nodes[0], "add 0"), sum + u64::from(finalizes));
        for node in &mut nodes {
            node.kill();
        }
    }
}

/// `add 0` adds 1 if its SQL has math functions.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn sql_gets_new_results_when_the_last_node_is_upgraded() {
    let mut cluster = Cluster::with_sqlite();
    let mut nodes = [(1, Today), (2, V0_1_4)].map(|(id, it)| cluster.found(it, id, 2));
    for node in &mut nodes {
        assert_eq!(ask(node, "add 0"), 0);
    }
    cluster.expect_progress(&mut nodes);
    ask(&mut nodes[1], "backup");
    let until_upgraded = |node: &mut _| {
        wait::blocking("the SQL works", || (ask(node, "add 0") == 15).then_some(()));
    };
    nodes[1].kill();
    nodes[1] = cluster.found(Today, 2, 2);
    until_upgraded(&mut nodes[0]);
    // A new node replays the earlier commands with their old results.
    let mut third = cluster.join(Today, 3, 1);
    assert_eq!(
        [&mut nodes[1], &mut third].map(|it| ask(it, "read")),
        [15; 2]
    );

    nodes[1].kill();
    cluster.found(V0_1_4, 2, 2).wait_for_log(NEWER_DATABASE);
    until_upgraded(&mut cluster.restore(Today, 4));
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_released_node_applies_nothing_in_an_upgraded_database() {
    let cluster = Cluster::with_sqlite();
    let mut first = cluster.found(Today, 1, 1);
    assert_eq!(ask(&mut first, "add 0"), 1);
    ask(&mut first, "backup");
    cluster.restore(V0_1_4, 3).wait_for_log(NEWER_DATABASE);

    let mut late = cluster.join(V0_1_4, 2, 1);
    wait::blocking("the node halts", || {
        (ask(&mut late, "problems") > 0).then_some(())
    });
    cluster.expect_ctl("status --dir 1", 4, "node 2");
    assert_eq!(ask(&mut first, "add 0"), 2);
    late.send_line("read");
    late.wait_for_log("older than the data");
    late.wait();
    assert_eq!(ask(&mut cluster.join(Today, 2, 1), "read"), 2);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn a_witness_waits_until_all_nodes_are_upgraded() {
    let mut cluster = Cluster::new();
    let mut nodes = [(1, Today), (2, V0_1_3)].map(|(id, it)| cluster.found(it, id, 2));
    cluster.expect_progress(&mut nodes);
    for (member, text) in [(1, "waits for node 2"), (2, "0.1.4 or newer")] {
        // The witness asks until its timeout, and then reports the last refusal, if one has arrived.
        wait::until_ok("the witness reports the refusal", async || {
            let joined = cluster.witness(member, Duration::from_secs(1)).await;
            let error = joined.unwrap_err().to_string();
            error.contains(text).then_some(()).ok_or(error)
        })
        .await;
    }
    nodes[1].kill();
    nodes[1] = cluster.found(Today, 2, 2);
    let _witness = cluster.witness(2, TIMEOUT).await.unwrap();
    let mut client = cluster.client(V0_1_3, 2);
    cluster.expect_progress([&mut client]);
    nodes[0].kill();
    cluster.expect_progress([&mut client]);
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_released_witness_serves_both_versions() {
    witness(V0_1_4, Today);
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn todays_witness_serves_both_versions() {
    witness(Today, V0_1_4);
}

/// Each server goes on alone with the witness program, long enough for a grant. Then the witness changes its version.
fn witness(first: Version, second: Version) {
    let mut cluster = Cluster::new();
    let versions = [Today, V0_1_4];
    let mut nodes = [1, 2].map(|id| cluster.found(versions[id - 1], id, 2));
    cluster.expect_progress(&mut nodes);
    let mut witness = cluster.witness_program(first, 1);
    witness.wait_for_log("the witness is a member");
    cluster.expect_progress(&mut nodes);
    for (lost, survivor) in [(0, 1), (1, 0)] {
        nodes[lost].kill();
        for _ in 0..10 {
            cluster.expect_progress([&mut nodes[survivor]]);
        }
        nodes[lost] = cluster.found(versions[lost], lost + 1, 2);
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

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn the_admin_tool_works_beside_a_released_node() {
    for (mut cluster, released) in clusters() {
        let mut old = cluster.found(released, 1, 1);
        cluster.expect_progress([&mut old]);
        let mut new = cluster.join(Today, 2, 1);
        cluster.expect_progress([&mut new]);
        cluster.expect_ctl("status --dir 1", 1, "0.1.5 or newer");
        cluster.expect_ctl("status --dir 2", 0, "older raftbare");
        cluster.expect_ctl("backup by-tool --dir 2", 0, "Wrote");
        cluster.expect_ctl("remove 1 --dir 2", 0, "removed");
        cluster.expect_progress([&mut new]);
    }
}
