//! The data directories that running key-value servers of 0.1.13 have left. All nodes start at new addresses.

use std::process::Command;

use raftbare_kit::{Process, kv, ports, wait};
use raftbare_kv::pairs::Outcome;

use super::key_value::Stored;
use crate::clients::RetriedWrite;
use crate::versions::Version::Today;

/// The exit code of a node that refuses its store.
const UNUSABLE_STORE: i32 = 3;

fn unpack(name: &str, count: u64) -> Stored {
    Stored::unpack(&format!("0.1.13/key-value/{name}"), count)
}

/// Starts a node, and expects it to refuse its store for this reason.
fn expect_refusal(cluster: &mut Stored, id: u64, reason: &str) {
    cluster.start(&[id]);
    let node = &mut cluster.processes[id];
    assert_eq!(node.wait().code(), Some(UNUSABLE_STORE), "{}", node.log());
    assert!(node.log().contains(reason), "{}", node.log());
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_cluster_keeps_its_members_after_a_replacement() {
    let mut cluster = unpack("removed-member", 4);
    cluster.processes.addresses.remove(&3);
    cluster.start(&[1, 2, 4]);
    cluster.write(1).await;
    assert_eq!(cluster.leader().await.unwrap().voters, [1, 2, 4]);
    cluster.expect_all_writes().await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_node_that_recover_has_removed_stays_out() {
    let mut cluster = unpack("recovered", 2);
    expect_refusal(&mut cluster, 2, "was removed from the cluster");
    cluster.start(&[1]);
    cluster.write(1).await;
    cluster.expect_all_writes().await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_node_with_the_last_copy_stays_stopped_until_it_is_recovered() {
    let mut cluster = unpack("last-copy", 3);
    expect_refusal(&mut cluster, 1, "only copy");
    let recovered = cluster.recover("1", "2,3");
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
    let (servers, witness) = (cluster.processes.addresses.clone(), ports::address());
    let dir = cluster.processes.dir().to_owned();
    let serve = |id| {
        let mut serve = kv::serve(Today.program("KV"), id, &servers, &dir);
        serve.arg(format!("--witness=3={witness}"));
        serve
    };
    let mut vote = Command::new(Today.program("KV"));
    vote.args([
        "witness",
        "--stop-with-stdin",
        "--address",
        &witness,
        "--data-dir",
    ]);
    let _witness = Process::start(vote.arg(dir.join("node-3.witness")));

    cluster.processes.start(2, &mut serve(2));
    let is_waiting = async || kv::must_wait(&servers[&2]).await.then_some(());
    wait::until_some("server 2 waits for server 1", is_waiting).await;
    cluster.processes.start(1, &mut serve(1));
    cluster.write(1).await;
    kv::until_witness_is_idle(&servers).await;
    cluster.expect_all_writes().await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_replay_forgets_the_same_sessions() {
    let mut node = unpack("many-sessions", 1);
    node.start(&[1]);
    let remembered = RetriedWrite::in_session(node.number("remembered session"));
    remembered.retry(&node).await;
    let forgotten = RetriedWrite::in_session(node.number("forgotten session"));
    assert_eq!(forgotten.outcome(&node).await, Outcome::NoSession);
    node.expect_all_writes().await;
}
