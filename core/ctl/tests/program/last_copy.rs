//! Node 2 is rolled back while node 3 is down, so that only node 1 has some acknowledged writes.

use std::fs;
use std::process::Command;

use raftbare_kit::wait::{until, until_some};
use raftbare_kit::{Cluster, Link};
use raftbare_server::sqlite::Sqlite;
use raftbare_server::{StateMachine, StopKind, last_entry};

use crate::{Rows, Sum, eventually, expect, has_passed_in_own_process};

/// A state machine that answers each command with the number of commands so far.
trait Counter: StateMachine<Answer = u64> + Send {
    fn increment() -> Self::Command;
}

impl Counter for Sum {
    fn increment() -> u64 {
        1
    }
}

impl Counter for Sqlite<Rows> {
    fn increment() {}
}

async fn write<M: Counter>(cluster: &Cluster<M>, id: u64, times: u64) {
    for _ in 0..times {
        cluster[id].write(M::increment()).await.unwrap();
    }
}

/// Passes the leadership between two nodes until their term is above `term`.
async fn raise_term<M: Counter>(cluster: &Cluster<M>, [one, other]: [u64; 2], term: u64) {
    until_some("the term has risen", async || {
        let status = cluster[one].status();
        if status.term > term {
            return Some(());
        }
        let (leader, successor) = match status.leader == Some(one) {
            true => (one, other),
            false => (other, one),
        };
        _ = cluster[leader].transfer_leadership(successor).await;
        None
    })
    .await;
}

/// Returns a cluster in which node 1 has the only copy of `writes` writes, which follow `elections` elections. Node 1 runs
/// and hears nothing. Nodes 2 and 3 run, and know nothing of those writes.
async fn after_rollback<M: Counter>(writes: u64, elections: u64) -> Cluster<M> {
    let mut cluster = Cluster::<M>::new(3).with_proxies();
    cluster.start_all().await;
    eventually(&cluster.path(1), "status", 0, "any one member can fail");
    for id in [2, 3] {
        cluster[id].read(|_| ()).await.unwrap();
    }
    cluster.kill(3).await;
    cluster.kill(2).await;
    let (current, older) = (cluster.path(2), cluster.path("older"));
    let copied = Command::new("cp")
        .arg("-R")
        .args([&current, &older])
        .status();
    assert!(copied.unwrap().success());
    cluster.start(2).await;
    write(&cluster, 1, 1).await;
    raise_term(&cluster, [1, 2], cluster[1].status().term + elections).await;
    write(&cluster, 1, writes - 1).await;
    // A follower can answer a write before it learns of the commit.
    cluster[1].read(|_| ()).await.unwrap();

    cluster.proxy(1).set(Link::Cut);
    cluster.kill(2).await;
    until("node 1 has no leader", || {
        cluster[1].status().leader.is_none()
    })
    .await;
    fs::remove_dir_all(&current).unwrap();
    fs::rename(older, current).unwrap();
    cluster.start(2).await;
    cluster.start(3).await;
    cluster
}

/// As [`after_rollback`]. Nodes 2 and 3 then acknowledge `later_writes` in a higher term, and node 1 stops when it hears them.
///
/// Nodes 2 and 3 pass through the term of node 1, and append up to three entries in it. `writes` must be well above that, because
/// entries with the same term and index count as equal (§5.3).
async fn with_node_1_stopped<M: Counter>(writes: u64, later_writes: u64) -> Cluster<M> {
    let mut cluster = after_rollback(writes, 0).await;
    raise_term(&cluster, [2, 3], cluster[1].status().term).await;
    write(&cluster, 2, later_writes).await;
    cluster.proxy(1).set(Link::Open);
    assert_stops(&mut cluster, 1).await;
    cluster
}

/// Checks that a node stops, and that a restart is refused for the same reason.
async fn assert_stops<M: Counter>(cluster: &mut Cluster<M>, id: u64) {
    until("the node has stopped", || {
        cluster.path(id).join("store/last-copy").exists()
    })
    .await;
    let stop = cluster[id].stopped().await;
    assert_eq!((stop.kind(), stop.exit_code()), (StopKind::LastCopy, 3));
    let only_copy = format!("{} may have the only copy", cluster.path(id).display());
    assert!(stop.to_string().contains(&only_copy), "{stop}");
    cluster.kill(id).await;
    let (term, index) = last_entry(id, cluster.path(id)).unwrap();
    let end = format!("ends at term {term}, index {index}.");
    assert!(stop.to_string().contains(&end), "{stop}");
    for _ in 0..2 {
        assert_eq!(cluster.builder(id).start().await.err(), Some(stop.clone()));
    }
}

/// Recovers a node, and checks that a healthy cluster continues after this number of writes.
async fn assert_recovers<M: Counter>(cluster: &mut Cluster<M>, id: u64, writes: u64) {
    cluster.kill_all().await;
    let dir = cluster.path(id);
    expect(&dir, "recover --accept-data-loss", 0, "is the only member");
    cluster.resume(id).await;
    assert_continues(cluster, id, writes).await;
}

/// Adds a new node, and checks that it has this number of writes.
async fn assert_continues<M: Counter>(cluster: &mut Cluster<M>, member: u64, writes: u64) {
    cluster.start(4).await;
    assert_eq!(cluster[4].write(M::increment()).await, Ok(writes + 1));
    eventually(&cluster.path(member), "doctor", 0, "healthy");
}

#[tokio::test(flavor = "multi_thread")]
async fn beside_a_shorter_log_the_node_stops_and_can_be_replaced() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = with_node_1_stopped::<Sum>(40, 2).await;
    cluster[2].remove_node(1).await.unwrap();
    assert_continues(&mut cluster, 2, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn beside_a_longer_log_the_node_stops_and_recover_brings_its_writes_back() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = with_node_1_stopped::<Sum>(10, 40).await;
    let dir = cluster.path(1);
    expect(
        &dir,
        "recover --accept-data-loss",
        1,
        "stop all nodes and repeat",
    );
    cluster.kill_all().await;
    expect(&dir, "recover", 2, "even if its log is older");
    assert_recovers(&mut cluster, 1, 10).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recover_brings_back_the_rows_of_a_database() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = with_node_1_stopped::<Sqlite<Rows>>(10, 20).await;
    assert_recovers(&mut cluster, 1, 10).await;
}

/// Returns a cluster in which node 1 has 5 writes and the highest term. Nodes 2 and 3 have stopped with 9 other writes.
async fn with_nodes_2_and_3_stopped() -> Cluster<Sum> {
    let mut cluster = after_rollback(5, 10).await;
    write(&cluster, 2, 9).await;
    cluster[3].read(|_| ()).await.unwrap();
    assert!(cluster[3].status().term < cluster[1].status().term);
    // Together, nodes 2 and 3 could win a later term first. So they meet node 1 one at a time.
    cluster.proxy(3).set(Link::Cut);
    until("node 3 has no leader", || {
        cluster[3].status().leader.is_none()
    })
    .await;
    cluster.proxy(1).set(Link::Open);
    assert_stops(&mut cluster, 2).await;
    cluster.proxy(3).set(Link::Open);
    assert_stops(&mut cluster, 3).await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn below_the_term_of_node_1_both_others_stop_and_the_last_leader_can_be_recovered() {
    if has_passed_in_own_process() {
        return;
    }
    assert_recovers(&mut with_nodes_2_and_3_stopped().await, 1, 5).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn below_the_term_of_node_1_both_others_keep_their_writes() {
    if has_passed_in_own_process() {
        return;
    }
    assert_recovers(&mut with_nodes_2_and_3_stopped().await, 3, 9).await;
}

/// A member of its former cluster can contradict a recovered node too.
#[tokio::test(flavor = "multi_thread")]
async fn only_recover_deletes_the_marker_of_the_only_member() {
    if has_passed_in_own_process() {
        return;
    }
    let mut cluster = Cluster::<Sum>::running(1).await;
    write(&cluster, 1, 2).await;
    cluster.kill(1).await;
    fs::write(cluster.path(1).join("store/last-copy"), "").unwrap();
    for _ in 0..2 {
        let refusal = cluster.builder(1).start().await.unwrap_err();
        assert_eq!(refusal.kind(), StopKind::LastCopy);
    }
    assert_recovers(&mut cluster, 1, 2).await;
}
