//! Clusters of the key-value server that have stopped in the old format, with logs or with redb files.

use std::thread;
use std::time::Duration;

use raftbare_kit::ports;

use super::key_value::{Stored, recover, recover_with_marker};
use crate::clients::RetriedWrite;
use crate::nodes::End::Killed;
use crate::session::Session;

/// More than the nodes' `--snapshot-after`.
const WRITES_FOR_A_SNAPSHOT: u64 = 110;

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn logs_that_end_at_different_positions_keep_all_writes() {
    each_majority_starts_first("log").await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn redb_files_that_end_at_different_positions_keep_all_writes() {
    each_majority_starts_first("redb").await;
}

async fn each_majority_starts_first(form: &str) {
    // Node 3 needs a snapshot.
    majority_starts_first(&format!("0.1.12/old-format/{form}-lagging"), [1, 3], 2).await;
    // Nodes 1 and 2 have different uncommitted entries.
    let diverged = format!("0.1.12/old-format/{form}-diverged");
    for (majority, last) in [([1, 2], 3), ([1, 3], 2), ([2, 3], 1)] {
        majority_starts_first(&diverged, majority, last).await;
    }
}

async fn majority_starts_first(name: &str, majority: [u64; 2], last: u64) {
    println!("{name}: {majority:?}");
    let mut cluster = Stored::unpack(name, 3);
    cluster.start(&majority);
    cluster.write(3).await;
    let settled = uncommitted_writes(&cluster).await;
    cluster.start(&[last]);
    cluster.write(WRITES_FOR_A_SNAPSHOT).await;
    for id in 1..=3 {
        cluster.hand_over_to(id).await;
        assert_eq!(uncommitted_writes(&cluster).await, settled, "node {id}");
    }
    let unanswered = RetriedWrite::in_session(cluster.number("session of the write `once`"));
    unanswered.retry(&cluster).await;
    cluster.expect_all_writes().await;

    cluster.end_all(Killed);
    cluster.start(&[1, 2, 3]);
    unanswered.retry(&cluster).await;
    cluster.expect_all_writes().await;
}

async fn uncommitted_writes(cluster: &Stored) -> [Option<String>; 2] {
    let mut client = Session::reader(cluster.addresses());
    [client.get("once").await, client.get("other").await]
}

/// The cluster has no address for node 3, so it cannot know that the new node takes its place.
#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_member_that_never_ran_is_not_awaited_and_joins_under_a_new_id() {
    let mut cluster = Stored::unpack("0.1.12/old-format/never-together", 3);
    cluster.start(&[1, 2]);
    cluster.write(3).await;
    cluster.start(&[3]);
    cluster.expect_voters(&[1, 2, 3, 4]).await;
    cluster.administer(1, "remove 3").await;
    cluster.expect_voters(&[1, 2, 4]).await;
    cluster.expect_all_writes().await;
    cluster.administer(1, "status").await;
}

/// The entries that end the old format are only in the log of node 1, and another leader replaces them.
#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn an_uncommitted_end_of_the_old_format_is_replaced() {
    let mut cluster = Stored::unpack("0.1.12/old-format/uncommitted-members", 3);
    cluster.start(&[2, 3]);
    cluster.write(3).await;
    cluster.start(&[1]);
    cluster.expect_all_writes().await;
    cluster.end_all(Killed);
    let ids = [1, 2, 3].map(|id| cluster.stored_cluster_id(id));
    assert!(ids[0].is_some() && ids == [ids[0]; 3], "{ids:?}");
}

/// Node 4 was added in the old format, and the peer lists of the others lack it.
#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn an_added_member_that_is_down_at_the_upgrade_returns() {
    // In the second case, the others have restarted from snapshots in the new format.
    for writes in [&[1][..], &[2 * WRITES_FOR_A_SNAPSHOT; 2]] {
        let mut cluster = Stored::unpack("0.1.12/old-format/added", 3);
        for &count in writes {
            cluster.end_all(Killed);
            cluster.start(&[1, 2, 3]);
            cluster.write(count).await;
        }
        cluster.processes.addresses.insert(4, ports::address());
        cluster.start(&[4]);
        cluster.expect_all_writes().await;
        cluster.expect_voters(&[1, 2, 3, 4]).await;
    }
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_kill_during_the_conversion_of_a_redb_file_loses_nothing() {
    for delay_ms in 0..12 {
        let mut cluster = Stored::unpack("0.1.12/old-format/redb-alone", 1);
        cluster.start(&[1]);
        // A conversion takes milliseconds, so this polls without a pause.
        let node = &mut cluster.processes[1];
        while !node.log().contains("converting") {
            assert_eq!(node.status(), None);
        }
        thread::sleep(Duration::from_millis(delay_ms));
        cluster.end_all(Killed);
        cluster.start(&[1]);
        cluster.expect_all_writes().await;
    }
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn the_only_survivor_is_recovered_once_the_operator_vouches_for_the_others() {
    for (name, id) in [
        ("log-lagging", 1),
        ("redb-lagging", 1),
        // The file has its own snapshot, and a part of the leader's.
        ("redb-receiving", 3),
    ] {
        let mut cluster = Stored::unpack(&format!("0.1.12/old-format/{name}"), 3);
        recover_with_marker(&cluster, id);
        cluster.start(&[id]);
        cluster.write(3).await;
        cluster.expect_all_writes().await;
    }
}

/// Node 3 could have a quorum with node 2 at an address that node 1 cannot know.
#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn recover_does_not_take_an_unregistered_member_for_stopped() {
    let mut cluster = Stored::unpack("0.1.12/old-format/never-together", 3);
    cluster.start(&[1, 2]);
    cluster.write(1).await;
    cluster.expect_applied(1).await;
    cluster.end_all(Killed);
    recover_with_marker(&cluster, 1);
    cluster.start(&[1]);
    cluster.expect_all_writes().await;
}

/// A marker that the operator creates in vain would keep the node from starting, and claim that it has the last copy.
#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn recover_advises_no_marker_while_a_registered_member_runs() {
    let mut cluster = Stored::unpack("0.1.12/old-format/never-together", 3);
    cluster.start(&[1, 2]);
    cluster.write(1).await;
    // Only a finished registration has today's address of node 2.
    cluster.hand_over_to(2).await;
    cluster.write(1).await;
    cluster.expect_applied(1).await;
    cluster.processes[1].kill();
    let refused = recover(&cluster, 1);
    let error = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success(), "{refused:?}");
    assert!(
        error.contains("node 2") && !error.contains("last-copy"),
        "{error}"
    );
}
