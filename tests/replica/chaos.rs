//! Checks the invariants under random inputs, slow storage, crashes, packet loss and snapshots.

use raftbare::replica::ReplicaOptions;
use raftbare_sim::random::Random;
use raftbare_tests::seeds::seeds_or;
use raftbare_tests::values::joint;

use crate::cluster::{Cluster, options};
use crate::crashes::crash_after_each_change;

/// Performs one random action. `count` numbers the proposals, so that each payload is unique.
fn step(cluster: &mut Cluster, random: &mut Random, count: &mut u64) {
    let node = random.between(1, cluster.members.len() as u64);
    let is_leader = cluster.replica(node).node().role().is_leader();
    match random.below(100) {
        0..35 => {
            let index = random.below(cluster.in_flight.len() as u64) as usize;
            if index < cluster.in_flight.len() {
                let packet = cluster.in_flight.swap_remove(index);
                if random.chance(50) {
                    cluster.in_flight.push(packet.clone());
                }
                if !random.chance(100) {
                    cluster.receive(packet.to, &packet.bytes);
                }
            }
        }
        35..55 => {
            if cluster.take_batch(node) && random.chance(100) {
                crash_after_each_change(cluster, node);
            }
        }
        55..75 => {
            if cluster.member(node).pending_batch.is_some() {
                let max_outputs = if random.chance(100) { 1 } else { usize::MAX };
                cluster.persist_and_consume(node, max_outputs);
            }
        }
        75..88 => {
            *count += 1;
            let bytes = format!("{count}").into_bytes();
            if let Ok(ticket) = cluster.replica(node).propose(bytes.clone()) {
                cluster.record_proposal(node, ticket, &bytes);
            }
        }
        88..93 => {
            if is_leader || random.chance(150) {
                cluster.replica(node).handle_timeout();
            }
        }
        93..95 => {
            let _ = cluster.replica(node).read();
        }
        95..97 => {
            if cluster.replica(node).wants_snapshot()
                && cluster.member(node).pending_batch.is_none()
            {
                cluster.snapshot(node);
            }
        }
        97 => {
            let is_joint = cluster.replica(node).node().config().is_joint_consensus();
            if is_leader && !is_joint {
                cluster.propose_config(node, joint(&[1, 2, 3], &[1, 2, 3]));
            }
        }
        _ => {
            if random.chance(300) {
                match random.chance(500) {
                    true => cluster.crash(node),
                    false => cluster.restart(node),
                }
            }
        }
    }
}

#[test]
fn random_faults_preserve_the_invariants_and_the_replicas_converge() {
    let seeds = seeds_or(0..400);
    let mut applied = 0;
    for seed in seeds.clone() {
        let mut random = Random::new(seed);
        let mut options = options();
        options.snapshot_after = random.between(2, 12);
        options.max_call_entries = random.between(1, 4) as usize;
        options.max_calls_in_flight = random.between(1, 4) as usize;
        options.max_uncommitted = 12;
        options.transfer_timeouts = 3;
        if random.chance(500) {
            options.node = ReplicaOptions::default().node; // stable leadership
        }
        let mut cluster = Cluster::bootstrapped(3, &options);
        let mut count = 0;
        for _ in 0..1_500 {
            step(&mut cluster, &mut random, &mut count);
        }
        for node in 1..=3 {
            if cluster.member(node).pending_batch.is_some() {
                cluster.persist(node);
            }
        }
        cluster.settle();
        for round in 0..40 {
            let leader = (1..=3).find(|&node| cluster.replica(node).node().role().is_leader());
            cluster.fire_timer(leader.unwrap_or(round % 3 + 1));
        }
        cluster.assert_equal_states();
        applied += cluster.member(1).state.len();
    }
    // Empty states are equal too. The mean is about 15, but a single seed can commit nothing.
    let floor = 10 * (seeds.count() - 1);
    assert!(applied >= floor, "only {applied} commands were applied");
}
