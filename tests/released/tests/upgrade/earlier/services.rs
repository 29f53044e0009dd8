//! Nodes of 0.1.3 and 0.1.4, which lack features that today's nodes use.

use std::time::Duration;

use raftbare_kit::wait::{self, TIMEOUT};

use crate::sum::{Cluster, ask};
use crate::versions::Version::Today;
use crate::versions::{V0_1_3, V0_1_4};

const NEWER_DATABASE: &str = "a newer version of raftbare";

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_held_database_returns_to_the_release_after_all_nodes_were_upgraded() {
    let mut cluster = Cluster::with_sqlite();
    for finalizes in [false, true] {
        let mut nodes = [1, 2].map(|id| cluster.start_initial(V0_1_4, id, 2));
        cluster.expect_progress(&mut nodes);
        nodes[0].kill();
        nodes[0] = cluster.start_as(Today, "hold", 1, 2);
        cluster.expect_ctl(
            Today,
            "finalize-upgrade --dir 1",
            1,
            "node 2 runs raftbare 0.1.4",
        );
        nodes[1].kill();
        nodes[1] = cluster.start_initial(Today, 2, 2);
        cluster.expect_progress(&mut nodes);
        cluster.expect_ctl(Today, "status --dir 2", 0, "An upgrade is held");
        cluster.expect_ctl(Today, "backup held --replace --dir 2", 0, "needs version 2");
        if finalizes {
            cluster.expect_ctl(Today, "finalize-upgrade --dir 2", 0, "is finalized");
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
    let mut nodes =
        [(1, Today), (2, V0_1_4)].map(|(id, version)| cluster.start_initial(version, id, 2));
    for node in &mut nodes {
        assert_eq!(ask(node, "add 0"), 0);
    }
    cluster.expect_progress(&mut nodes);
    ask(&mut nodes[1], "backup");
    let until_upgraded = |node: &mut _| {
        wait::blocking("the SQL works", || (ask(node, "add 0") == 15).then_some(()));
    };
    nodes[1].kill();
    nodes[1] = cluster.start_initial(Today, 2, 2);
    until_upgraded(&mut nodes[0]);
    // A new node replays the earlier commands with their old results.
    let mut third = cluster.join(Today, 3, 1);
    assert_eq!(
        [&mut nodes[1], &mut third].map(|node| ask(node, "read")),
        [15; 2]
    );

    nodes[1].kill();
    cluster
        .start_initial(V0_1_4, 2, 2)
        .wait_for_log(NEWER_DATABASE);
    until_upgraded(&mut cluster.restore(Today, 4));
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_released_node_applies_nothing_in_an_upgraded_database() {
    let cluster = Cluster::with_sqlite();
    let mut first = cluster.start_initial(Today, 1, 1);
    assert_eq!(ask(&mut first, "add 0"), 1);
    ask(&mut first, "backup");
    cluster.restore(V0_1_4, 3).wait_for_log(NEWER_DATABASE);

    let mut late = cluster.join(V0_1_4, 2, 1);
    wait::blocking("the node halts", || {
        (ask(&mut late, "problems") > 0).then_some(())
    });
    cluster.expect_ctl(Today, "status --dir 1", 4, "node 2");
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
    let mut nodes =
        [(1, Today), (2, V0_1_3)].map(|(id, version)| cluster.start_initial(version, id, 2));
    cluster.expect_progress(&mut nodes);
    for (member, text) in [(1, "waits for node 2"), (2, "0.1.4 or newer")] {
        // The witness retries until its timeout, and then reports the last refusal, if one has arrived.
        wait::until_ok("the witness reports the refusal", async || {
            let joined = cluster.witness(member, Duration::from_secs(1)).await;
            let error = joined.unwrap_err().to_string();
            error.contains(text).then_some(()).ok_or(error)
        })
        .await;
    }
    nodes[1].kill();
    nodes[1] = cluster.start_initial(Today, 2, 2);
    let _witness = cluster.witness(2, TIMEOUT).await.unwrap();
    let mut client = cluster.client(V0_1_3, 2);
    cluster.expect_progress([&mut client]);
    nodes[0].kill();
    cluster.expect_progress([&mut client]);
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn the_admin_tool_works_beside_a_released_node() {
    let in_memory = [V0_1_3, V0_1_4].map(|version| (Cluster::new(), version));
    for (mut cluster, released) in in_memory
        .into_iter()
        .chain([(Cluster::with_sqlite(), V0_1_4)])
    {
        let mut old = cluster.start_initial(released, 1, 1);
        cluster.expect_progress([&mut old]);
        let mut new = cluster.join(Today, 2, 1);
        cluster.expect_progress([&mut new]);
        cluster.expect_ctl(Today, "status --dir 1", 1, "0.1.5 or newer");
        cluster.expect_ctl(Today, "status --dir 2", 0, "older raftbare");
        cluster.expect_ctl(Today, "backup by-tool --dir 2", 0, "Wrote");
        cluster.expect_ctl(Today, "remove 1 --dir 2", 0, "removed");
        cluster.expect_progress([&mut new]);
    }
}
