//! What watches, leases and `raftbare-ctl wait` rely on: commit notices, the quorum probe and the fault tolerance.

use std::collections::BTreeSet;

use raftbare_service::control_plane::Subscribers;
use raftbare_sim::service::cluster::Thread;

use super::cluster::{Cluster, config, control, servers, work};
use crate::seeds::seeds_or;

fn subscribe(cluster: &mut Cluster, subscribers: Subscribers) {
    for host in cluster.hosts.values_mut() {
        host.config.subscribers = subscribers;
    }
}

fn cut(cluster: &mut Cluster, a: u64, b: u64) {
    cluster.network.cuts.extend([(a, b), (b, a)]);
}

fn isolate(cluster: &mut Cluster, id: u64) {
    for other in 1..=cluster.hosts.len() as u64 {
        cut(cluster, id, other);
    }
}

#[test]
fn followers_of_a_quiet_service_apply_a_write_without_waiting_for_a_heartbeat() {
    let mut cluster = servers(1, 3);
    for id in 1..=3 {
        cluster.host(id).config.disk_ms = 1;
    }
    // The pauses put the writes at all phases of the heartbeat.
    for pause_ms in 200..250 {
        cluster.pass(pause_ms);
        let before = cluster.engine(1).applied();
        let write = cluster.call(1, |it, now_ms| it.write_command(&(), now_ms));
        write.unwrap();
        cluster.pass(15);
        let applied = [1, 2, 3].map(|id| cluster.engine(id).applied());
        assert!(
            applied.iter().all(|it| *it > before),
            "{before}: {applied:?}"
        );
    }
}

#[test]
fn only_a_node_without_a_quorum_reports_its_loss() {
    for seed in seeds_or(0..10) {
        let mut cluster = servers(seed, 3);
        let watches = true;
        subscribe(
            &mut cluster,
            Subscribers {
                watches,
                leases: false,
            },
        );
        let is_lost =
            |cluster: &Cluster| [1, 2, 3].map(|id| control(cluster, id).quorum_contact().is_lost);
        isolate(&mut cluster, 1);
        cluster.pass(1_400);
        assert_eq!(is_lost(&cluster), [false; 3], "seed {seed}");
        cluster.pass(1_000);
        assert!(cluster.engine(1).replica().node().role().is_leader());
        assert_eq!(is_lost(&cluster), [true, false, false], "seed {seed}");

        // The loss ends even after the last watch has gone.
        subscribe(&mut cluster, Subscribers::default());
        cluster.network.cuts.clear();
        cluster.pass(2_000);
        assert_eq!(is_lost(&cluster), [false; 3], "seed {seed}");
    }
}

/// Returns the term, if this node holds a lease by the rule of `Service::run_as_leader`.
fn lease_term(cluster: &Cluster, id: u64, lease_ms: u64) -> Option<u64> {
    let now_ms = cluster.running(id)?.now_ms;
    let leadership = control(cluster, id).quorum_contact().leadership?;
    let held = leadership.since_ms + lease_ms * 9 / 8..leadership.confirmed_ms + lease_ms;
    held.contains(&now_ms).then_some(leadership.term)
}

#[test]
fn leases_never_overlap() {
    let mut handovers = 0;
    for seed in seeds_or(0..20) {
        let mut cluster = servers(seed, 3);
        let leases = true;
        subscribe(
            &mut cluster,
            Subscribers {
                watches: false,
                leases,
            },
        );
        // As during a rolling change, the nodes need not have the same election timeout.
        if seed % 4 >= 2 {
            cluster.host(3).config.options = config(1_500).options;
            cluster.restart(3);
        }
        // Long delays leave the replies to an old leader's reads in flight during an election.
        cluster.network.late_per_mille = [0, 100][seed as usize % 2];
        let lease_ms = cluster.random.between(500, 2_000);
        let mut terms = BTreeSet::new();
        for _ in 0..8 {
            let victim = cluster.leader().unwrap_or(1);
            let fault = cluster.random.below(3);
            for ms in 0..8_000 {
                match (ms, fault) {
                    (4_000, 0) => isolate(&mut cluster, victim),
                    (4_000, 1) => cluster.process(victim).thread = Thread::Stopped,
                    (4_000, _) => {
                        let successor = raftbare::NodeId::new(victim % 3 + 1);
                        let _ = cluster
                            .engine(victim)
                            .replica_mut()
                            .transfer_leadership(successor);
                    }
                    _ => {}
                }
                work(&mut cluster, 1);
                let held =
                    Vec::from_iter((1..=3).filter_map(|id| lease_term(&cluster, id, lease_ms)));
                assert!(held.len() <= 1, "seed {seed}: the terms {held:?} overlap");
                terms.extend(held);
            }
            cluster.network.cuts.clear();
            cluster.process(victim).thread = Thread::Runs;
        }
        handovers += terms.len() - 1;
    }
    assert!(handovers > 100, "only {handovers} leases have moved");
}

/// Returns a cluster that has run for a while with some broken links, and sometimes without its last node.
fn weakened(seed: u64) -> Cluster {
    let size = [3, 5][seed as usize % 2];
    let mut cluster = servers(seed, size);
    for _ in 0..cluster.random.below(size) {
        let [a, b] = [(); 2].map(|()| cluster.random.between(1, size));
        cut(&mut cluster, a, b);
    }
    if cluster.random.chance(300) {
        cluster.crash(size);
    }
    work(&mut cluster, 8_000);
    cluster
}

fn commits(cluster: &mut Cluster) -> bool {
    let newest = |cluster: &Cluster| cluster.processes().map(|(_, it)| it.engine.applied()).max();
    let before = newest(cluster);
    work(cluster, 1_000);
    newest(cluster) > before
}

#[test]
fn the_service_survives_the_loss_of_each_member_that_is_not_critical() {
    let mut spared = 0;
    let mut critical = 0;
    for seed in seeds_or(0..40) {
        let cluster = weakened(seed);
        let Some(leader) = cluster.leader() else {
            continue;
        };
        let tolerance = control(&cluster, leader).fault_tolerance();
        let Some(critical_members) = &tolerance.critical_members else {
            continue;
        };
        critical += critical_members.len();
        for (victim, _) in cluster
            .processes()
            .filter(|(id, _)| !critical_members.contains(id))
        {
            let mut cluster = weakened(seed);
            cluster.crash(victim);
            work(&mut cluster, 8_000);
            assert!(
                commits(&mut cluster),
                "seed {seed}, node {victim}: {tolerance}"
            );
            spared += 1;
        }
    }
    assert!(spared > 50 && critical > 20, "{spared} and {critical}");
}

#[test]
fn followers_repeat_the_result_of_their_leader() {
    let mut cluster = servers(1, 3);
    let critical = |cluster: &Cluster, id| {
        control(cluster, id)
            .fault_tolerance()
            .critical_members
            .clone()
    };
    work(&mut cluster, 1_000);
    assert_eq!(
        [1, 2, 3].map(|id| critical(&cluster, id)),
        [(); 3].map(|()| Some(vec![]))
    );
    isolate(&mut cluster, 3);
    work(&mut cluster, 2_500);
    assert_eq!(
        [1, 2, 3].map(|id| critical(&cluster, id)),
        [Some(vec![1, 2]), Some(vec![1, 2]), None]
    );
}
