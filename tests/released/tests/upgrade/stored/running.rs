//! The data directories that running key-value servers of 0.1.13 have left. All nodes start at new addresses.

use raftbare_kit::kv::{self, Status};
use raftbare_kit::{Process, ports, wait};
use raftbare_kv::pairs::Outcome;

use super::key_value::{Stored, recover};
use crate::clients::RetriedWrite;
use crate::nodes::End::Killed;
use crate::nodes::program;
use crate::versions::Version::Today;

fn unpack(name: &str, count: u64) -> Stored {
    Stored::unpack(&format!("0.1.13/key-value/{name}"), count)
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_cluster_keeps_its_members_after_a_replacement() {
    let mut cluster = unpack("removed-member", 4);
    let removed = cluster.processes.addresses.remove(&3).unwrap();
    cluster.start(&[1, 2, 4]);
    cluster.write(1).await;
    cluster.expect_all_writes().await;
    cluster.processes.addresses.insert(3, removed);
    // All members have moved, and a refusal from a new address stops no node.
    cluster.start(&[3]);
    let is_alone = |status: &Status| status.problems.iter().any(|it| it.kind == "unreachable");
    cluster
        .until_status(3, "node 3 misses the others", is_alone)
        .await;
    cluster.write(1).await;
    cluster.expect_voters(&[1, 2, 4]).await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_node_that_recover_has_removed_stays_out() {
    let mut cluster = unpack("recovered", 2);
    // The second start finds the marker where the first one has moved it.
    for _ in 0..2 {
        cluster.expect_refusal(2, Today, "was removed from the cluster");
    }
    cluster.start(&[1]);
    cluster.write(1).await;
    cluster.expect_all_writes().await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_node_with_the_last_copy_stays_stopped_until_it_is_recovered() {
    let mut cluster = unpack("last-copy", 3);
    cluster.expect_refusal(1, Today, "only copy");
    let recovered = recover(&cluster, 1);
    assert!(recovered.status.success(), "{recovered:?}");
    cluster.start(&[1]);
    cluster.write(1).await;
    cluster.expect_all_writes().await;
}

/// The members are registered at the addresses of the proxies through which they reached each other.
#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_watched_cluster_continues_without_its_proxies() {
    let mut cluster = unpack("watched", 3);
    cluster.start(&[1, 2, 3]);
    cluster.write(1).await;
    cluster.expect_all_writes().await;
}

/// Server 1 has committed alone, so server 2 must not lead before it has caught up.
#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_witness_remembers_which_server_has_committed_alone() {
    let mut cluster = unpack("witness", 2);
    let address = ports::address();
    cluster.flags.push(format!("--witness=3={address}"));
    let mut witness = program(Today, "witness --stop-with-stdin --address");
    witness.args([&address, "--data-dir"]);
    let _witness = Process::start(witness.arg(cluster.processes.dir().join("node-3.witness")));

    cluster.start(&[2]);
    let servers = cluster.processes.addresses.clone();
    let is_waiting = async || kv::must_wait(&servers[&2]).await.then_some(());
    wait::until_some("server 2 waits for server 1", is_waiting).await;
    cluster.start(&[1]);
    cluster.write(1).await;
    kv::until_witness_is_idle(&servers).await;
    cluster.expect_all_writes().await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_replay_forgets_the_same_sessions() {
    let mut node = unpack("many-sessions", 1);
    let remembered = RetriedWrite::in_session(node.number("remembered session"));
    let forgotten = RetriedWrite::in_session(node.number("forgotten session"));
    // The second start has the version in which sessions expire by time.
    for _ in 0..2 {
        node.start(&[1]);
        remembered.retry(&node).await;
        assert_eq!(forgotten.outcome(&node).await, Outcome::NoSession);
        node.expect_all_writes().await;
        node.until_finalized(1).await;
        node.end_all(Killed);
    }
}
