//! Clusters across regions: long round trips, and election timeouts that differ during a rolling change.

use raftbare::NodeId;
use raftbare_service::engine::Cause;
use raftbare_sim::service::cluster::WITNESS;

use super::cluster::{Cluster, config, control, work};
use crate::seeds::seeds_or;

const ROUND_TRIPS_MS: [u64; 2] = [300, 700];

/// Returns a cluster with watches, whose election timeout is five round trips.
fn distant(seed: u64, round_trip_ms: u64, voters: &[u64]) -> Cluster {
    let mut cluster = Cluster::new(seed, config(5 * round_trip_ms));
    cluster.config.subscribers.watches = true;
    cluster.config.has_witness = voters.contains(&WITNESS);
    cluster.config.disk_ms = 5;
    cluster.network.delay_ms = (round_trip_ms / 2, round_trip_ms / 2);
    cluster.bootstrap(voters);
    work(&mut cluster, 20 * round_trip_ms);
    cluster
}

/// Lets time pass, and checks throughout that the cluster keeps its leader, and that no server notices anything.
#[track_caller]
fn assert_calm(cluster: &mut Cluster, pass: fn(&mut Cluster, u64), ms: u64) {
    let leadership = cluster.leadership();
    for _ in 0..ms / 10 {
        pass(cluster, 10);
        assert_eq!(cluster.leadership(), leadership);
        for (id, process) in cluster.processes() {
            assert_eq!(process.problems(), [], "node {id}");
            let problem = process.engine.replica().problems().next();
            assert_eq!(problem, None, "node {id}");
            let control = control(cluster, id);
            let tolerance = control.fault_tolerance();
            assert!(tolerance.survives_any_loss(), "node {id}: {tolerance}");
            assert!(!control.is_lagging() && !control.quorum_contact().is_lost);
        }
    }
}

#[test]
fn a_distant_cluster_is_healthy_and_leaves_its_witness_idle() {
    for round_trip_ms in ROUND_TRIPS_MS {
        for voters in [[1, 2, 3], [1, 2, WITNESS]] {
            let mut cluster = distant(1, round_trip_ms, &voters);
            let flash_writes = cluster.board.writes;
            assert_calm(&mut cluster, work, 10_000);
            assert_eq!(cluster.board.writes, flash_writes);
        }
    }
}

#[test]
fn a_forwarded_write_enters_the_log_once() {
    let mut cluster = distant(1, 300, &[1, 2, 3]);
    cluster.pass(2_000);
    let follower = cluster.leader().unwrap() % 3 + 1;
    let before = cluster.engine(follower).applied();
    let write = cluster.call(follower, |it, now_ms| it.write_command(&(), now_ms));
    cluster.pass(3_000);
    assert!(cluster.answers[&(follower, write.unwrap())].is_ok());
    assert_eq!(cluster.engine(follower).applied(), before + 1);
}

#[test]
fn watches_outlast_a_failover_but_not_a_lost_quorum() {
    for seed in seeds_or(0..5) {
        let mut cluster = distant(seed, 300, &[1, 2, 3]);
        let is_lost = |cluster: &Cluster| {
            let mut ids = cluster.processes().map(|(id, _)| id);
            ids.any(|id| control(cluster, id).quorum_contact().is_lost)
        };
        cluster.crash(cluster.leader().unwrap());
        for _ in 0..100 {
            work(&mut cluster, 100);
            assert!(!is_lost(&cluster), "seed {seed}");
        }
        cluster.crash(cluster.leader().unwrap());
        work(&mut cluster, 6_500);
        assert!(is_lost(&cluster), "seed {seed}");
    }
}

#[test]
fn a_leader_that_shuts_down_waits_for_its_distant_successor() {
    for round_trip_ms in ROUND_TRIPS_MS {
        let mut cluster = distant(1, round_trip_ms, &[1, 2, 3]);
        let (term, leader) = cluster.leadership().unwrap();
        cluster.process(leader).shut_down();
        while cluster.running(leader).is_some() {
            work(&mut cluster, 1);
        }
        let (new_term, successor) = cluster.leadership().expect("a successor leads");
        assert_eq!(new_term, term + 1);
        work(&mut cluster, 3_000);
        let change = cluster.host(successor).leader_changes.last().unwrap();
        assert_eq!(change.cause, Some(Cause::Shutdown));
    }
}

#[test]
fn any_node_can_lead_during_a_rolling_change() {
    for (old_ms, new_ms) in [(400, 4_000), (4_000, 400)] {
        let mut cluster = Cluster::new(1, config(old_ms));
        cluster.network.delay_ms = (20, 20);
        cluster.bootstrap(&[1, 2, 3]);
        work(&mut cluster, 3_000);
        for changed in 1..=3 {
            cluster.host(changed).config.options = config(new_ms).options;
            cluster.restart(changed);
            work(&mut cluster, 10_000);
            for successor in 1..=3 {
                let leader = cluster.leader().expect("the cluster has a leader");
                if leader != successor {
                    let replica = cluster.engine(leader).replica_mut();
                    replica.transfer_leadership(NodeId::new(successor)).unwrap();
                }
                work(&mut cluster, 1_500);
                assert_eq!(cluster.leader(), Some(successor));
                // Without requests, only heartbeats keep a follower with the shorter timeout from an election.
                assert_calm(&mut cluster, Cluster::pass, 3_000);
            }
        }
    }
}
