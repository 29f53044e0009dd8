//! Clusters of the key-value server that have stopped in the old format, with logs or with redb files.

use std::time::Duration;
use std::{fs, thread};

use raftbare_kit::wait;
use raftbare_kv::client::survey;

use super::key_value::Stored;
use crate::clients::RetriedWrite;
use crate::nodes::Nodes;
use crate::versions::Version::Today;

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

    cluster.kill_all();
    cluster.start(&[1, 2, 3]);
    unanswered.retry(&cluster).await;
    cluster.expect_all_writes().await;
}

async fn uncommitted_writes(cluster: &Stored) -> [Option<String>; 2] {
    let mut client = cluster.client();
    let once = client.get("once").await.unwrap();
    [once, client.get("other").await.unwrap()]
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_member_that_never_ran_is_not_awaited_and_is_registered_later() {
    let mut cluster = Stored::unpack("0.1.12/old-format/never-together", 3);
    cluster.start(&[1, 2]);
    cluster.write(3).await;
    cluster.start(&[3]);
    until_registered(&cluster, 3).await;
    cluster.expect_all_writes().await;

    cluster.processes[3].kill();
    let dir = cluster.processes.dir();
    fs::remove_dir_all(dir.join("node-3.store")).unwrap();
    fs::remove_file(dir.join("node-3.redb")).unwrap();
    cluster.start(&[3]);
    cluster.processes[3].wait_for_log("the cluster knows another node 3");
    assert_eq!(cluster.processes[3].wait().code(), Some(3));
}

async fn until_registered(cluster: &Stored, id: u64) {
    let line = format!("registering a member's store ID id={id}");
    let nodes = cluster.processes.addresses.keys();
    wait::until("a leader registers the node", || {
        nodes
            .clone()
            .any(|node| cluster.processes.log(*node).contains(&line))
    })
    .await;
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
    let mut ids = Vec::new();
    for address in cluster.processes.addresses.values() {
        ids.push(survey(address).await.unwrap().1);
    }
    assert!(ids[0].is_some() && ids == [ids[0]; 3], "{ids:?}");
}

const ADDED: &str = "0.1.12/old-format/added";

/// Only the old state has the address of node 4, which was added in the old format.
///
/// The cases run in turn. Both copies of the cluster dial that address, and its node cannot tell them apart.
#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn an_added_member_that_is_down_at_the_upgrade_returns() {
    returns_by_itself().await;
    is_added_again().await;
}

async fn returns_by_itself() {
    let mut cluster = Stored::unpack(ADDED, 3);
    cluster.start(&[1, 2, 3]);
    cluster.write(1).await;
    let stored_address = format!("127.0.0.1:{}", cluster.number("port of node 4"));
    cluster.processes.addresses.insert(4, stored_address);
    cluster.start(&[4]);
    cluster.expect_all_writes().await;
}

/// A snapshot in the new format has dropped that address.
async fn is_added_again() {
    let mut cluster = Stored::unpack(ADDED, 3);
    for _ in 0..2 {
        cluster.kill_all();
        cluster.start(&[1, 2, 3]);
        cluster.write(2 * WRITES_FOR_A_SNAPSHOT).await;
    }
    let address = cluster.start_another(4, Today);
    cluster.client().add_node(4, &address).await.unwrap();
    cluster.expect_all_writes().await;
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
        cluster.kill_all();
        cluster.start(&[1]);
        cluster.expect_all_writes().await;
    }
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn the_only_survivor_is_recovered_once_the_operator_vouches_for_the_others() {
    for (name, id, others) in [
        ("log-lagging", 1, "2,3"),
        ("redb-lagging", 1, "2,3"),
        // The file has its own snapshot, and a part of the leader's.
        ("redb-receiving", 3, "1,2"),
    ] {
        let mut cluster = Stored::unpack(&format!("0.1.12/old-format/{name}"), 3);
        recover_with_marker(&cluster, id, others);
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
    cluster.kill_all();
    recover_with_marker(&cluster, 1, "2,3");
    cluster.start(&[1]);
    cluster.expect_all_writes().await;
}

/// A marker that the operator creates in vain would keep the node from starting, and claim that it has the last copy.
#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn recover_advises_no_marker_while_the_registered_members_have_a_quorum() {
    let mut nodes = Nodes::stopped(5);
    (1..=4).for_each(|id| nodes.start_node(id, Today));
    let mut cluster = Stored::empty(nodes);
    for id in 1..=4 {
        until_registered(&cluster, id).await;
    }
    cluster.write(1).await;
    cluster.expect_applied(1).await;
    cluster.processes[1].kill();
    cluster.write(1).await;
    let refused = cluster.recover("1", "2,3,4,5");
    let error = String::from_utf8_lossy(&refused.stderr);
    assert!(
        error.contains("still has a quorum") && !error.contains("last-copy"),
        "{error}"
    );
}

/// Follows the advice of `recover`, which cannot check the other servers.
fn recover_with_marker(cluster: &Stored, id: u64, others: &str) {
    let refused = cluster.recover(&id.to_string(), others);
    let (error, marker) = (
        String::from_utf8_lossy(&refused.stderr),
        format!("node-{id}.last-copy"),
    );
    assert!(
        !refused.status.success() && error.contains(&marker),
        "{error}"
    );
    fs::write(cluster.processes.dir().join(marker), "").unwrap();
    let recovered = cluster.recover(&id.to_string(), others);
    assert!(recovered.status.success(), "{recovered:?}");
}
