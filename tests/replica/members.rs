//! Adding and removing members, and what happens when some of them do not answer.

use raftbare::replica::{Refusal, ReplicaOptions};
use raftbare_tests::values::{config, id, joint, with_non_voters};

use crate::cluster::{Cluster, options};

/// Nodes 1 to 3, led by node 1, and node 4 with an empty store.
fn with_fourth(options: &ReplicaOptions) -> Cluster {
    let mut cluster = Cluster::bootstrapped(3, options);
    cluster.add(4);
    cluster
}

/// Asks node 1, the leader, to add a member. Panics if it refuses.
#[track_caller]
fn add(cluster: &mut Cluster, node: u64) {
    let ticket = cluster.replica(1).add_member(id(node));
    let position = ticket.expect("the leader accepts it").position();
    cluster.member(1).waiting.insert(position);
}

#[track_caller]
fn remove(cluster: &mut Cluster, node: u64) {
    let ticket = cluster.replica(1).remove_member(id(node));
    let position = ticket.expect("the leader accepts it").position();
    cluster.member(1).waiting.insert(position);
}

fn is_voter(cluster: &mut Cluster, node: u64) -> bool {
    let config = cluster.replica(1).node().config();
    config.voters.contains(&id(node)) || config.new_voters.contains(&id(node))
}

#[test]
fn a_set_with_more_members_than_a_follower_accepts_is_refused() {
    let mut options = options();
    options.limits.members = 3;
    let mut cluster = with_fourth(&options);
    let replica = cluster.replica(1);
    let last = replica.node().log().last_position();
    for too_large in [
        joint(&[1, 2, 3], &[1, 2, 3, 4]),
        with_non_voters(&[1, 2, 3], &[4, 5, 6, 7]),
    ] {
        assert_eq!(replica.propose_config(too_large), Err(Refusal::Config));
    }
    assert_eq!(replica.add_member(id(4)), Err(Refusal::Config));
    assert_eq!(replica.node().log().last_position(), last);
    let largest = with_non_voters(&[1, 2, 3], &[4, 5, 6]);
    assert!(replica.propose_config(largest).is_ok());
    cluster.settle();
    assert_eq!(cluster.replica(4).node().config().non_voters.len(), 3);
}

#[test]
fn a_new_member_gets_the_log_before_it_votes() {
    let mut cluster = with_fourth(&options());
    for number in 0..9 {
        cluster.propose(1, &[number]);
    }
    cluster.settle();
    cluster.take_events(1);
    add(&mut cluster, 4);
    assert_eq!(
        *cluster.replica(1).node().config(),
        with_non_voters(&[1, 2, 3], &[4])
    );
    cluster.settle();
    assert_eq!(
        cluster.take_events(1),
        [
            "config 1/12 {1,2,3}+{4}",
            "config 1/13 {1,2,3}->{1,2,3,4}",
            "config 1/14 {1,2,3,4} for its client",
        ]
    );
    cluster.fire_timer(1);
    cluster.assert_equal_states();
}

/// The leader writes all the time, and node 4 gets everything `beats` heartbeats late.
fn is_added_when_late(beats: usize) -> bool {
    let mut cluster = with_fourth(&options());
    add(&mut cluster, 4);
    let mut late = std::collections::VecDeque::from(vec![Vec::new(); beats]);
    for number in 0..100 {
        cluster.propose(1, &[number]);
        cluster.replica(1).handle_timeout();
        for _ in 0..4 {
            for node in 1..=4 {
                cluster.run(node);
            }
            let wire = std::mem::take(&mut cluster.in_flight).into_iter();
            let (to_fourth, rest) = wire.partition(|packet| packet.to == 4);
            cluster.in_flight = rest;
            late.back_mut().expect("one").extend::<Vec<_>>(to_fourth);
            cluster.deliver();
        }
        for packet in late.pop_front().expect("one") {
            cluster.receive(4, &packet.bytes);
        }
        late.push_back(Vec::new());
    }
    is_voter(&mut cluster, 4)
}

#[test]
fn a_member_that_stays_behind_does_not_become_a_voter() {
    assert!(is_added_when_late(1));
    assert!(is_added_when_late(5));
    assert!(!is_added_when_late(12));
}

#[test]
fn the_ticket_ends_with_the_final_configuration() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    remove(&mut cluster, 3);
    cluster.settle();
    let events = [
        "config 1/3 {1,2,3}->{1,2}",
        "config 1/4 {1,2} for its client",
    ];
    assert_eq!(cluster.take_events(1), events);
}

#[test]
fn a_non_voter_is_removed_in_one_step() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.propose_config(1, with_non_voters(&[1, 2, 3], &[4]));
    cluster.settle();
    cluster.take_events(1);
    remove(&mut cluster, 4);
    cluster.settle();
    assert_eq!(
        cluster.take_events(1),
        ["config 1/4 {1,2,3} for its client"]
    );
}

#[test]
fn a_new_member_that_never_answers_is_removed_again() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    add(&mut cluster, 4);
    for beat in 1..100_u8 {
        cluster.fire_timer(1);
        assert_eq!(cluster.replica(1).node().config().non_voters.len(), 1);
        cluster.propose(1, &[beat]);
    }
    cluster.settle();
    cluster.take_events(1);
    cluster.fire_timer(1);
    assert_eq!(
        cluster.take_events(1),
        ["config 1/103 {1,2,3} for its client, abandoned"]
    );
    // A second attempt before the next heartbeat gets as much time.
    add(&mut cluster, 4);
    (0..99).for_each(|_| cluster.fire_timer(1));
    assert_eq!(cluster.replica(1).node().config().non_voters.len(), 1);
}

/// Each command is as long as a call, and the new member gets one call in 90 heartbeats.
#[test]
fn a_slow_new_member_is_never_removed() {
    let mut options = options();
    options.max_call_bytes = 1;
    let mut cluster = with_fourth(&options);
    for number in 0..9 {
        cluster.propose(1, &[number]);
        cluster.settle();
    }
    add(&mut cluster, 4);
    for beat in 0..2_000 {
        match beat % 90 {
            0 => cluster.isolated.clear(),
            _ => drop(cluster.isolated.insert(4)),
        }
        cluster.replica(1).handle_timeout();
        for _ in 0..2 {
            (1..=4).for_each(|node| drop(cluster.run(node)));
            cluster.deliver();
        }
        let config = cluster.replica(1).node().config();
        assert!(config.contains(id(4)), "after {beat} heartbeats");
    }
}

#[test]
fn a_change_is_not_undone_once_it_is_joint() {
    let mut cluster = with_fourth(&options());
    add(&mut cluster, 4);
    while !cluster.replica(1).node().config().is_joint_consensus() {
        cluster.run(1);
        cluster.deliver();
        (2..=4).for_each(|node| drop(cluster.run(node)));
        cluster.deliver();
    }
    assert_eq!(
        cluster.replica(1).remove_member(id(4)),
        Err(Refusal::ChangeInProgress)
    );
    cluster.isolated.insert(4);
    for _ in 0..200 {
        cluster.fire_timer(1);
    }
    assert_eq!(*cluster.replica(1).node().config(), config(&[1, 2, 3, 4]));
}

#[test]
fn remove_member_cancels_a_pending_addition() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    let ticket = cluster.replica(1).add_member(id(4));
    assert_eq!(cluster.replica(1).remove_member(id(4)), ticket);
    assert_eq!(
        cluster.replica(1).add_member(id(4)),
        Err(Refusal::ChangeInProgress)
    );
    cluster.settle();
    let events = [
        "config 1/3 {1,2,3}+{4}",
        "config 1/4 {1,2,3} for its client, abandoned",
    ];
    assert_eq!(cluster.take_events(1), events);
}

#[test]
fn without_a_majority_of_the_new_voters_nothing_changes() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.isolated.insert(3);
    (0..8).for_each(|_| cluster.fire_timer(1));
    assert!(cluster.replica(1).clone().remove_member(id(2)).is_ok());
    cluster.fire_timer(1);
    let last = cluster.replica(1).node().log().last_position();
    assert_eq!(
        cluster.replica(1).remove_member(id(2)),
        Err(Refusal::NoMajority)
    );
    assert_eq!(cluster.replica(1).node().log().last_position(), last);
    // One reply from node 3 restores the majority.
    cluster.isolated.clear();
    cluster.fire_timer(1);
    remove(&mut cluster, 2);
    cluster.settle();
    assert_eq!(*cluster.replica(1).node().config(), config(&[1, 3]));
}

#[test]
fn a_removed_node_gets_no_later_command_even_if_the_leader_is_left_alone() {
    for count in 2..=3 {
        let mut cluster = Cluster::<Vec<u8>>::bootstrapped(count, &options());
        remove(&mut cluster, 2);
        cluster.settle();
        cluster.propose(1, b"a");
        let outputs = cluster.run(1);
        assert!(
            !outputs.iter().any(|output| output.starts_with("to 2:")),
            "{outputs:?}"
        );
    }
}

/// The old voters must agree as well, so a lost one of two cannot be removed.
#[test]
fn without_a_majority_of_the_old_voters_nothing_changes() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(2, &options());
    cluster.isolated.insert(2);
    (0..9).for_each(|_| cluster.fire_timer(1));
    for change in [
        cluster.replica(1).remove_member(id(2)),
        cluster.replica(1).add_member(id(3)),
    ] {
        assert_eq!(change, Err(Refusal::NoMajority));
    }
}

/// Votes do not count as contact: a new leader does not know yet who follows it.
#[test]
fn a_new_leader_refuses_membership_changes_until_a_majority_replies() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.isolated.insert(1);
    cluster.replica(2).handle_timeout();
    for node in [2, 3] {
        cluster.run(node);
        cluster.deliver();
    }
    assert!(cluster.replica(2).node().role().is_leader());
    let refused = cluster.replica(2).add_member(id(4));
    assert_eq!(refused, Err(Refusal::NoMajority));
    cluster.settle();
    assert!(cluster.replica(2).add_member(id(4)).is_ok());
    assert_eq!(
        cluster.replica(2).remove_member(id(1)),
        Err(Refusal::ChangeInProgress)
    );
}

/// A new member that has caught up while too few others answer waits for them.
#[test]
fn the_promotion_of_a_new_member_waits_for_a_majority() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(2, &options());
    cluster.add(3);
    add(&mut cluster, 3);
    cluster.isolated.extend([2, 3]);
    (0..20).for_each(|_| cluster.fire_timer(1));
    cluster.isolated.remove(&3);
    (0..20).for_each(|_| cluster.fire_timer(1));
    assert_eq!(
        *cluster.replica(1).node().config(),
        with_non_voters(&[1, 2], &[3])
    );
    cluster.isolated.clear();
    (0..2).for_each(|_| cluster.fire_timer(1));
    assert_eq!(*cluster.replica(1).node().config(), config(&[1, 2, 3]));
}

#[test]
fn there_is_one_change_at_a_time() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    let replica = cluster.replica(1);
    let ticket = replica.add_member(id(4));
    assert!(ticket.is_ok());
    assert_eq!(replica.add_member(id(4)), ticket);
    let other = Err(Refusal::ChangeInProgress);
    assert_eq!(replica.add_member(id(5)), other);
    assert_eq!(replica.remove_member(id(3)), other);
    assert_eq!(replica.propose_config(config(&[1, 2, 3])), other);
    // Commands are taken meanwhile.
    cluster.propose(1, b"a");
}

#[test]
fn a_joint_configuration_from_propose_config_blocks_other_changes() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.propose_config(1, joint(&[1, 2, 3], &[1, 2]));
    for refused in [
        cluster.replica(1).remove_member(id(3)),
        cluster.replica(1).add_member(id(4)),
    ] {
        assert_eq!(refused, Err(Refusal::ChangeInProgress));
    }
    cluster.settle();
    remove(&mut cluster, 3);
}

#[test]
fn a_redundant_change_completes_with_one_entry() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    add(&mut cluster, 3);
    cluster.settle();
    remove(&mut cluster, 4);
    cluster.settle();
    let events = [
        "config 1/3 {1,2,3} for its client",
        "config 1/4 {1,2,3} for its client",
    ];
    assert_eq!(cluster.take_events(1), events);
}

#[test]
fn the_new_leader_continues_from_the_configuration_in_force() {
    let mut cluster = with_fourth(&options());
    cluster.isolated.insert(4);
    add(&mut cluster, 4);
    cluster.settle();
    cluster.fire_timer(1);
    cluster.take_events(1);
    cluster.elect(2);
    assert_eq!(cluster.take_events(1), ["unknown 1/3"]);
    cluster.isolated.clear();
    let ticket = cluster.replica(2).add_member(id(4));
    assert!(ticket.is_ok());
    cluster.take_events(2);
    cluster.settle();
    let events = [
        "config 2/5 {1,2,3}+{4}",
        "config 2/6 {1,2,3}->{1,2,3,4}",
        "config 2/7 {1,2,3,4} for its client",
    ];
    assert_eq!(cluster.take_events(2), events);
}
