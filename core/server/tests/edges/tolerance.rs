//! What each node says about the next failure, and shutdowns that cannot hand over.

#[cfg(unix)]
use std::fs;

use raftbare_kit::proxy::{Link, Proxy};
use raftbare_kit::wait::{until, until_ok, until_some};
use raftbare_server::internal::witness::record_at;
use raftbare_server::{Problem, Witness};

use crate::numbers::{Cluster, prepared, push, running};
use crate::witnesses::{HOST, start_server, with_witness, witness_in};

/// Waits until the status and the metrics of all running nodes name these members as critical (the cluster would not survive
/// the loss of one), for this reason. `None` means that the nodes cannot tell.
pub(crate) async fn await_critical(cluster: &Cluster, critical: Option<&[u64]>, reason: &str) {
    for node in cluster.nodes.values() {
        until_ok(reason, async || {
            let (status, metrics) = (node.status(), node.metrics().await);
            let is_exported = status.members.iter().map(|it| it.id).all(|id| {
                let value = critical.map_or(-1, |it| it.contains(&id).into());
                metrics.contains(&format!("member_critical{{member=\"{id}\"}} {value}\n"))
            });
            let text = status.fault_tolerance.to_string();
            let is_named = status.fault_tolerance.critical_members.as_deref() == critical;
            (is_named && is_exported && text.contains(reason))
                .then_some(())
                .ok_or(text)
        })
        .await;
    }
}

/// Waits until all running nodes say that the cluster would survive the loss of any one member.
pub(crate) async fn await_safe(cluster: &Cluster) {
    await_critical(cluster, Some(&[]), "any one member can fail").await;
}

async fn await_kind(cluster: &Cluster, kind: &str) {
    for node in cluster.nodes.values() {
        until_some(kind, async || node.metrics().await.find(kind)).await;
    }
}

/// Shuts a node down, and returns what it says about that.
async fn shut_down(cluster: &mut Cluster, id: u64) -> String {
    let node = cluster.nodes.remove(&id).unwrap();
    node.shutdown().await.unwrap();
    assert_eq!(node.status().fault_tolerance.critical_members, None);
    node.stopped().await.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn three_servers_name_the_two_that_remain_and_stay_ready() {
    let mut cluster = running(3).await;
    await_safe(&cluster).await;
    cluster.kill(3).await;
    await_critical(&cluster, Some(&[1, 2]), "node 3 is unavailable").await;
    for node in cluster.nodes.values() {
        until_some("the node is ready", async || {
            node.monitor().ready().await.ok()
        })
        .await;
    }
    cluster.start(3).await;
    await_safe(&cluster).await;
    cluster.kill(2).await;
    cluster.kill(3).await;
    await_critical(&cluster, None, "no leader").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_server_is_critical_and_has_nothing_to_hand_over() {
    let mut cluster = running(1).await;
    await_critical(&cluster, Some(&[1]), "fewer than three voters").await;
    assert!(!shut_down(&mut cluster, 1).await.contains("taken over"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_link_to_the_witness_makes_the_other_server_critical() {
    let mut cluster = prepared(2);
    let _witness = witness_in(&cluster, "witness").start().await.unwrap();
    let links = [1, 2].map(|id| (id, Proxy::new(cluster.address(HOST))));
    for (id, link) in &links {
        let builder = cluster.builder(*id).witness(3, link.address());
        cluster.start_with(*id, builder).await;
    }
    for (id, link) in &links {
        await_safe(&cluster).await;
        link.set(Link::Stalled);
        let reason = format!("node {id} does not reach node 3");
        await_critical(&cluster, Some(&[3 - id]), &reason).await;
        link.set(Link::Open);
    }
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn an_idle_witness_reports_broken_and_slow_storage() {
    use rustix::fs::{CWD, Mode, mkfifoat};

    let (cluster, witness) = with_witness().await;
    await_safe(&cluster).await;
    let [probe, next] = ["witness/witness-probe", "next"].map(|it| cluster.path(it));
    std::os::unix::fs::symlink("missing/file", &next).unwrap();
    fs::rename(&next, &probe).unwrap();
    await_critical(&cluster, Some(&[1, 2]), "node 3 cannot write").await;
    await_kind(&cluster, "witness_storage_failed").await;

    // Opening a pipe blocks until the pipe has a reader.
    mkfifoat(CWD, &next, Mode::RWXU).unwrap();
    fs::rename(&next, &probe).unwrap();
    await_critical(&cluster, Some(&[1, 2]), "node 3 has slow storage").await;
    await_kind(&cluster, "witness_storage_slow").await;
    let _reader = fs::File::open(&probe).unwrap();
    fs::remove_file(&probe).unwrap();
    await_safe(&cluster).await;
    witness.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shutdown_says_whether_it_has_handed_over() {
    let (mut cluster, _witness) = with_witness().await;
    // A busy machine can make a handover fail.
    let stopped = until_some("a handover is complete", async || {
        await_safe(&cluster).await;
        let leader = cluster.leader().await;
        let text = shut_down(&mut cluster, leader).await;
        // The successor has committed its first entry without the witness, so either server could start first.
        cluster[3 - leader].read(|_| ()).await.unwrap();
        let record = record_at(cluster.address(HOST)).await.unwrap().unwrap();
        if !text.contains("taken over") && record.last.0 < record.term {
            return Some(leader);
        }
        start_server(&mut cluster, leader).await;
        None
    })
    .await;
    let left = 3 - stopped;
    cluster[left].write(push(1)).await.unwrap();
    await_critical(&cluster, Some(&[left, 3]), "is unavailable").await;
    let text = shut_down(&mut cluster, left).await;
    assert!(text.contains("no other server has taken over"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_witness_is_reported_as_one_too_many() {
    let (cluster, _first) = with_witness().await;
    let second = Witness::builder(&cluster.host(4).listen, cluster.path("second"));
    let _second = second.join(4, cluster.address(1)).start().await.unwrap();
    cluster[1].write(push(1)).await.unwrap();
    await_kind(&cluster, "witness_surplus").await;
    let is_in_use = |it: &Problem| matches!(it, Problem::WitnessInUse { .. });
    for node in cluster.nodes.values() {
        until("no server is missed", || {
            !node.status().problems.iter().any(is_in_use)
        })
        .await;
    }
    cluster[1].remove_node(4).await.unwrap();
    await_safe(&cluster).await;
}

#[cfg(unix)]
#[tokio::test(flavor = "multi_thread")]
async fn a_member_whose_files_are_gone_does_not_count() {
    let (cluster, _witness) = with_witness().await;
    let rename = |from: &str, to: &str| fs::rename(cluster.path(from), cluster.path(to)).unwrap();
    rename("2", "moved");
    await_critical(&cluster, Some(&[1, 3]), "node 2 has lost its store").await;
    rename("moved", "2");
    rename("witness/witness-1", "first");
    rename("witness/witness-2", "second");
    await_critical(&cluster, Some(&[1, 2]), "node 3 cannot write").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_reports_a_connectivity_check_that_never_passes() {
    let mut cluster = prepared(2).configure(|_, it| it.connectivity_check(|| false));
    let _witness = witness_in(&cluster, "witness").start().await.unwrap();
    start_server(&mut cluster, 1).await;
    start_server(&mut cluster, 2).await;
    until_some("the leader has the problem", async || {
        cluster[cluster.leader().await]
            .metrics()
            .await
            .find("connectivity_check_fails")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shutdown_waits_for_a_slow_successor() {
    let (mut cluster, _witness) = with_witness().await;
    // A busy machine can make a handover fail.
    until_some("a handover is complete", async || {
        await_safe(&cluster).await;
        let leader = cluster.leader().await;
        let (node, link) = (
            cluster.nodes.remove(&leader).unwrap(),
            cluster.proxy(leader),
        );
        link.set(Link::Stalled);
        let resume = async {
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            link.set(Link::Open);
        };
        tokio::join!(node.shutdown(), resume).0.unwrap();
        start_server(&mut cluster, leader).await;
        (!node.stopped().await.to_string().contains("taken over")).then_some(())
    })
    .await;
}
