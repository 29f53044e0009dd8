//! Two servers and a witness: the loss of each, changes of the members, recovery, and witnesses that are mixed up.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use raftbare::NodeId;
use raftbare_kit::log::logged;
use raftbare_kit::proxy::Link;
use raftbare_kit::wait::{TIMEOUT, until, until_ok, until_some};
use raftbare_server::{
    Finding, Member, Problem, Service, StopKind, Witness, WitnessBuilder, recover,
    recover_without_witness,
};
use tokio::time::timeout;

use crate::numbers::{Cluster, Numbers, agree, assert_invalid, prepared, push, running};

/// The host of the witness.
pub(crate) const HOST: u64 = 7;

pub(crate) fn witness_in(cluster: &Cluster, directory: &str) -> WitnessBuilder {
    let builder = Witness::builder(cluster.address(HOST), cluster.path(directory));
    builder.listen(&cluster.host(HOST).listen).timeout(TIMEOUT)
}

/// Starts a server that names witness 3.
pub(crate) async fn start_server(cluster: &mut Cluster, id: u64) {
    let builder = cluster.builder(id).witness(3, cluster.address(HOST));
    cluster.start_with(id, builder).await;
}

/// Starts two servers and a witness.
pub(crate) async fn with_witness() -> (Cluster, Witness) {
    let mut cluster = prepared(2);
    let witness = witness_in(&cluster, "witness").start().await.unwrap();
    start_server(&mut cluster, 1).await;
    start_server(&mut cluster, 2).await;
    await_witness(&cluster, 3).await;
    (cluster, witness)
}

#[tokio::test]
async fn a_witness_counts_among_the_reachable_voters() {
    let (cluster, witness) = with_witness().await;
    let await_count = async |count| {
        let line = format!("raftbare_reachable_voters {count}");
        for node in cluster.nodes.values() {
            until_some(&line, async || node.metrics().await.find(&line)).await;
        }
    };
    await_count(3).await;
    drop(witness);
    await_count(2).await;
}

#[tokio::test]
async fn a_leader_gives_way_if_the_check_of_the_user_fails() {
    let (mut cluster, offline) = (prepared(2), Arc::new(AtomicU64::new(0)));
    let _witness = witness_in(&cluster, "witness").start().await.unwrap();
    for id in [1, 2] {
        let (builder, offline) = (
            cluster.builder(id).witness(3, cluster.address(HOST)),
            offline.clone(),
        );
        cluster
            .start_with(
                id,
                builder.connectivity_check(move || offline.load(Relaxed) != id),
            )
            .await;
    }
    // On a busy machine, the witness can come into use just before the cut. Then the leader rightly stays.
    until_some("the other server takes over", async || {
        await_witness(&cluster, 3).await;
        let leader = cluster.leader().await;
        let set = |link, id| {
            [1, 2]
                .into_iter()
                .for_each(|it| cluster.proxy(it).set(link));
            offline.store(id, Relaxed);
        };
        set(Link::Cut, leader);
        let written = timeout(Duration::from_secs(10), cluster[3 - leader].write(push(1))).await;
        set(Link::Open, 0);
        written.ok()?.ok()
    })
    .await;
    logged("so it gives way").await;
}

/// Waits until the witness is a voter at all nodes, and all are healthy.
pub(crate) async fn await_witness(cluster: &Cluster, id: u64) {
    let is_it = |it: &Member| it.id == id && it.is_witness && it.is_voter;
    for node in cluster.nodes.values() {
        let has_it = || node.status().members.iter().any(is_it);
        until("the witness is a member", has_it).await;
    }
    await_health(cluster).await;
}

async fn await_health(cluster: &Cluster) {
    for node in cluster.nodes.values() {
        node.read(|_| ()).await.unwrap();
        until_ok("no problem is left", async || {
            let problems = node.status().problems;
            problems
                .is_empty()
                .then_some(())
                .ok_or(format!("{problems:?}"))
        })
        .await;
    }
}

/// Returns the numbers in the state, without the zeros.
pub(crate) async fn numbers(node: &Service<Numbers>) -> Vec<u64> {
    let read = |it: &Numbers| it.0.iter().copied().filter(|it| *it != 0).collect();
    node.read(read).await.unwrap()
}

/// Returns why a server cannot be recovered without the other server and witness 3.
async fn recovery_refusal(cluster: &Cluster, id: u64, kind: StopKind) -> String {
    let recovered = cluster.builder(id).recover(&[3 - id, 3]).await;
    let stop = recovered.unwrap_err();
    assert_eq!((stop.kind(), stop.exit_code()), (kind, 1), "{stop}");
    stop.to_string()
}

pub(crate) async fn await_problem(node: &Service<Numbers>, problem: Problem) {
    until(&problem.to_string(), || {
        node.status().problems.contains(&problem)
    })
    .await;
}

/// Waits for a problem of this kind. No problem may then advise erasing anything.
async fn await_advice(node: &Service<Numbers>, kind: &str) {
    until(kind, || {
        node.status().findings().iter().any(|it| it.kind == kind)
    })
    .await;
    let status = node.status();
    let texts = status.problems.iter().map(Problem::to_string);
    for text in texts.chain(status.findings().iter().map(Finding::to_string)) {
        assert!(!text.contains("erase"), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_servers_and_a_witness_survive_the_loss_of_any_one() {
    let (mut cluster, witness) = with_witness().await;
    let client = cluster.client([HOST, 1]).await;
    for (lost, left) in [(1, 2), (2, 1)] {
        cluster[left].write(push(0)).await.unwrap();
        cluster.kill(lost).await;
        client.write(push(lost)).await.unwrap();
        let witness = NodeId::new(3);
        await_problem(&cluster[left], Problem::WitnessInUse { witness }).await;
        start_server(&mut cluster, lost).await;
        await_health(&cluster).await;
    }
    witness.shutdown().await;
    client.write(push(3)).await.unwrap();
    assert_eq!(numbers(&cluster[1]).await, [1, 2, 3]);
    let members = cluster[1].status().members;
    assert_eq!(members[2].address, cluster.address(HOST));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_lacks_writes_waits_and_names_the_other_one() {
    let (mut cluster, witness) = with_witness().await;
    cluster.kill(2).await;
    cluster[1].write(push(1)).await.unwrap();
    cluster.kill(1).await;
    witness.shutdown().await;
    let _witness = witness_in(&cluster, "witness").start().await.unwrap();
    start_server(&mut cluster, 2).await;
    let node = NodeId::new(1);
    await_problem(&cluster[2], Problem::WitnessAhead { node }).await;
    await_problem(&cluster[2], Problem::Unreachable { node }).await;
    assert_eq!(cluster[2].status().leader, None);
    start_server(&mut cluster, 1).await;
    assert_eq!(numbers(&cluster[2]).await, [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_witness_replaces_the_third_server_and_back() {
    let mut cluster = running(3).await;
    let member = cluster.address(1).to_owned();
    let used = witness_in(&cluster, "witness")
        .join(3, &member)
        .start()
        .await;
    let stop = used.unwrap_err();
    assert_eq!((stop.kind(), stop.exit_code()), (StopKind::Refused, 3));
    let witness = witness_in(&cluster, "witness")
        .join(4, &member)
        .start()
        .await
        .unwrap();
    cluster[1].remove_node(3).await.unwrap();
    cluster.kill(3).await;
    await_witness(&cluster, 4).await;
    let leader = cluster.leader().await;
    assert_invalid(cluster[leader].transfer_leadership(4).await, "node 4");

    cluster.kill(1).await;
    cluster[2].write(push(1)).await.unwrap();
    // The membership has the address of the witness, also after a restart.
    cluster.kill(2).await;
    cluster.resume(2).await;
    cluster[2].write(push(2)).await.unwrap();
    cluster.resume(1).await;

    cluster.start(5).await;
    cluster[5].remove_node(4).await.unwrap();
    agree(&cluster).await;
    assert_eq!(numbers(&cluster[5]).await, [1, 2]);
    witness.shutdown().await;
    let again = witness_in(&cluster, "witness")
        .join(4, &member)
        .start()
        .await
        .unwrap();
    assert!(
        again
            .stopped()
            .await
            .to_string()
            .contains("node 4 was removed")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovery_makes_the_witness_leave_first() {
    let (mut cluster, witness) = with_witness().await;
    cluster[1].write(push(1)).await.unwrap();
    await_health(&cluster).await;
    cluster.kill(2).await;
    // Enough writes for a grant.
    for _ in 0..15 {
        cluster[1].write(push(2)).await.unwrap();
    }

    let refused = recover(2, cluster.path(2), &[1, 3])
        .unwrap_err()
        .to_string();
    assert!(refused.contains("call `Builder::recover`"), "{refused}");
    witness.shutdown().await;
    let refused = recovery_refusal(&cluster, 2, StopKind::Unreachable).await;
    assert!(refused.contains("witness 3 has not left"), "{refused}");
    let _witness = witness_in(&cluster, "witness").start().await.unwrap();
    cluster.builder(2).recover(&[1, 3]).await.unwrap();
    // Node 1 was only cut off, and must not go on.
    tokio::select! {
        Ok(_) = cluster[1].write(push(3)) => panic!("the old leader acknowledges a write"),
        () = await_problem(&cluster[1], Problem::NoLeader) => {}
    }
    await_advice(&cluster[1], "recovered_elsewhere").await;
    cluster.kill(1).await;
    let refused = recovery_refusal(&cluster, 1, StopKind::Removed).await;
    assert!(refused.contains("already recovered on node 2"), "{refused}");

    let builder = cluster.standalone(2).witness(4, cluster.address(HOST));
    cluster.start_with(2, builder).await;
    cluster.start(5).await;
    await_witness(&cluster, 4).await;
    assert_eq!(numbers(&cluster[5]).await, [1]);

    cluster.kill_all().await;
    // The witness now votes in the recovered cluster, where it must stay.
    let refused = recovery_refusal(&cluster, 1, StopKind::Unreachable).await;
    assert!(
        refused.contains("witness 4 of the same cluster"),
        "{refused}"
    );
    start_server(&mut cluster, 1).await;
    await_advice(&cluster[1], "witness_superseded").await;
    cluster.kill(1).await;

    recover_without_witness(5, cluster.path(5), &[2, 4]).unwrap();
    cluster.resume(5).await;
    assert_eq!(agree(&cluster).await.iter().sum::<u64>(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_server_is_not_recovered_beside_its_running_cluster() {
    let (mut cluster, _witness) = with_witness().await;
    cluster[1].write(push(1)).await.unwrap();
    await_health(&cluster).await;
    cluster.kill(2).await;
    cluster[1].remove_node(2).await.unwrap();
    let refused = recovery_refusal(&cluster, 2, StopKind::Removed).await;
    assert!(refused.contains("does not list it"), "{refused}");
    // The witness still votes.
    cluster[1].write(push(2)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_server_that_has_dismissed_the_witness_can_repeat_an_interrupted_recovery() {
    let (mut cluster, witness) = with_witness().await;
    cluster.kill_all().await;
    // With this copy, the recovery has ended before it could change the store.
    let copy = copy_of(&cluster.path(2));
    cluster.builder(2).recover(&[1, 3]).await.unwrap();
    fs::remove_dir_all(cluster.path(2)).unwrap();
    fs::rename(copy, cluster.path(2)).unwrap();
    witness.shutdown().await;
    let _witness = witness_in(&cluster, "witness").start().await.unwrap();

    let refused = recovery_refusal(&cluster, 1, StopKind::Removed).await;
    assert!(refused.contains("already recovered on node 2"), "{refused}");
    start_server(&mut cluster, 2).await;
    await_advice(&cluster[2], "recovery_unfinished").await;
    cluster.kill(2).await;
    cluster.builder(2).recover(&[1, 3]).await.unwrap();
    cluster.resume(2).await;
    cluster[2].write(push(1)).await.unwrap();
}

/// Copies a data directory, and returns the path of the copy.
fn copy_of(path: &Path) -> PathBuf {
    fn copy(from: &Path, to: &Path) {
        fs::create_dir(to).unwrap();
        for entry in fs::read_dir(from).unwrap() {
            let name = entry.unwrap().file_name();
            let (from, to) = (from.join(&name), to.join(&name));
            match from.is_dir() {
                true => copy(&from, &to),
                false => drop(fs::copy(from, to).unwrap()),
            }
        }
    }
    let to = path.with_extension("copy");
    copy(path, &to);
    to
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_witness_and_that_of_another_cluster_do_not_vote() {
    let ((mut cluster, witness), (other, stranger)) = tokio::join!(with_witness(), with_witness());
    witness.shutdown().await;
    stranger.shutdown().await;
    fs::rename(other.path("witness"), cluster.path("stranger")).unwrap();
    let before = fs::read(cluster.path("stranger/witness-1")).unwrap();
    let witness = NodeId::new(3);
    for (directory, problem) in [
        ("erased", Problem::MemberLostData(witness)),
        ("stranger", Problem::WitnessForeign { witness }),
    ] {
        let witness = witness_in(&cluster, directory).start().await.unwrap();
        await_problem(&cluster[1], problem).await;
        await_advice(&cluster[1], &Finding::of(problem).kind).await;
        cluster[1].write(push(1)).await.unwrap();
        cluster.kill(2).await;
        // Elapsed time is the subject: no write succeeds for five election timeouts.
        let alone = timeout(Duration::from_secs(2), cluster[1].write(push(2))).await;
        assert!(alone.is_err(), "{alone:?}");
        start_server(&mut cluster, 2).await;
        witness.shutdown().await;
    }
    assert_eq!(
        fs::read(cluster.path("stranger/witness-1")).unwrap(),
        before
    );
    assert_eq!(
        fs::read(cluster.path("erased/witness-1")).unwrap(),
        [0_u8; 0]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_witness_returns_under_a_new_node_id() {
    let (mut cluster, _witness) = with_witness().await;
    cluster[1].remove_node(3).await.unwrap();
    logged("node 3 was removed: take witness 3 out of the settings").await;
    for id in [1, 2] {
        cluster.kill(id).await;
        let builder = cluster.builder(id).witness(4, cluster.address(HOST));
        cluster.start_with(id, builder).await;
    }
    await_witness(&cluster, 4).await;
    cluster.kill(1).await;
    cluster[2].write(push(1)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_witness_settings_are_explained() {
    let mut cluster = prepared(2);
    let server = cluster.address(2).to_owned();
    for (id, place, text) in [
        (2, &*server, "leave it out of `first_nodes`"),
        (3, "ttyACM0", "give a device"),
    ] {
        let stop = cluster
            .builder(1)
            .witness(id, place)
            .start()
            .await
            .unwrap_err();
        assert_eq!(stop.exit_code(), 2);
        assert!(stop.to_string().contains(text), "{stop}");
    }
    let file = cluster.path("file");
    fs::write(&file, "not a port").unwrap();
    let builder = cluster
        .builder(1)
        .witness(3, server)
        .witness(4, file.to_str().unwrap())
        .witness(5, cluster.path("unplugged").to_str().unwrap());
    cluster.start_with(1, builder).await;
    cluster.start(2).await;
    for text in [
        "a server answers at this address",
        "check that it is a serial port",
        "plug the board in",
    ] {
        logged(text).await;
    }
    let node = NodeId::new(5);
    await_problem(&cluster[1], Problem::Unreachable { node }).await;
    cluster[1].write(push(1)).await.unwrap();
    assert_eq!(agree(&cluster).await, [1]);
    assert_eq!(fs::read(file).unwrap(), b"not a port");
}
