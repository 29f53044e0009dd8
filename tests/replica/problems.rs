//! The problems that a replica reports to its operator, and tickets that nobody waits for.

use raftbare::LogIndex;
use raftbare::replica::{Problem, Refusal, Replica, ReplicaOptions, SEAL, Start, Ticket};
use raftbare_tests::values::{id, joint, with_non_voters};

use crate::cluster::{Cluster, options};
use crate::store::Store;

fn problems(cluster: &mut Cluster, node: u64) -> Vec<Problem> {
    cluster.replica(node).problems().collect()
}

/// Node 1 sends a command and a heartbeat to the other nodes, as far as these can decode them. Only `chunks` chunks of
/// a snapshot arrive.
fn write_and_heartbeat(cluster: &mut Cluster, chunks: &mut usize) {
    cluster.propose(1, b"a");
    exchange(cluster, chunks);
    cluster.replica(1).handle_timeout();
    exchange(cluster, chunks);
}

fn exchange(cluster: &mut Cluster, chunks: &mut usize) {
    for _ in 0..4 {
        (1..=3).for_each(|node| drop(cluster.run(node)));
        for packet in std::mem::take(&mut cluster.in_flight) {
            let is_chunk = packet.from == 1 && packet.message.is_none();
            if is_chunk && *chunks == 0 {
                continue;
            }
            *chunks -= usize::from(is_chunk);
            let _ = cluster.replica(packet.to).receive(&packet.bytes);
        }
    }
}

#[test]
fn a_cluster_that_works_has_no_problems() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &ReplicaOptions::default());
    for number in 0..200 {
        cluster.propose(1, &[number]);
        cluster.fire_timer(1);
        for node in 1..=3 {
            assert_eq!(problems(&mut cluster, node), []);
        }
    }
}

#[test]
fn a_node_without_a_leader_reports_no_leader() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.isolated.insert(2);
    cluster.replica(2).handle_timeout();
    assert_eq!(problems(&mut cluster, 2), [Problem::NoLeader]);
}

#[test]
fn a_removed_voter_reports_its_removal_also_after_a_restart() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &ReplicaOptions::default());
    cluster.replica(1).remove_member(id(3)).expect("it leads");
    cluster.settle();
    cluster.fire_timer(3);
    assert_eq!(problems(&mut cluster, 3), [Problem::BeingRemoved]);
    cluster.crash(3);
    assert_eq!(problems(&mut cluster, 3), [Problem::BeingRemoved]);
    assert_eq!(problems(&mut cluster, 1), []);
}

#[test]
fn a_leader_that_has_removed_itself_reports_its_removal() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &ReplicaOptions::default());
    cluster.propose_config(1, joint(&[1, 2, 3], &[2, 3]));
    cluster.settle();
    assert_eq!(problems(&mut cluster, 1), [Problem::BeingRemoved]);
}

#[test]
fn nodes_that_stay_report_a_lost_leader_during_a_removal() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.add(4);
    cluster.propose_config(1, with_non_voters(&[1, 2, 3], &[4]));
    cluster.settle();
    let removal = cluster.replica(1).node().config().clone();
    cluster.propose_config(1, removal.to_joint_consensus(&[], &[id(3)]));
    cluster.run(1);
    cluster.deliver();
    for node in [2, 3, 4] {
        assert!(cluster.replica(node).node().config().is_joint_consensus());
        cluster.replica(node).handle_timeout();
    }
    assert_eq!(problems(&mut cluster, 2), [Problem::NoLeader]);
    assert_eq!(problems(&mut cluster, 3), [Problem::BeingRemoved]);
    assert_eq!(problems(&mut cluster, 4), [Problem::NoLeader]);
}

#[test]
fn a_new_node_whose_log_does_not_list_it_yet_reports_no_removal() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    let log_of_the_others = cluster.member(2).store.stored(LogIndex::ZERO);
    let new = Replica::<Vec<u8>>::restart(id(4), options(), log_of_the_others, Start::Later);
    assert!(new.expect("it fits").problems().eq([Problem::NoLeader]));
}

#[test]
fn a_member_that_does_not_answer_is_reported_until_it_does() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.isolated.insert(3);
    (0..8).for_each(|_| cluster.fire_timer(1));
    assert_eq!(problems(&mut cluster, 1), []);
    cluster.fire_timer(1);
    assert_eq!(problems(&mut cluster, 1), [Problem::MemberSilent(id(3))]);
    assert_eq!(problems(&mut cluster, 2), []);
    cluster.isolated.clear();
    (0..2).for_each(|_| cluster.fire_timer(1));
    assert_eq!(problems(&mut cluster, 1), []);
}

#[test]
fn a_member_with_an_emptied_disk_is_reported() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &ReplicaOptions::default());
    cluster.propose(1, b"a");
    cluster.settle();
    cluster.member(3).store = Store::default();
    cluster.crash(3);
    cluster.fire_timer(1);
    assert_eq!(problems(&mut cluster, 1), [Problem::MemberLostData(id(3))]);
}

#[test]
fn excluded_members_report_lost_data_until_they_are_added_again() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(5, &ReplicaOptions::default());
    cluster.propose(1, b"a");
    cluster.settle();
    for node in [4, 5] {
        cluster.member(node).store = Store::default();
        cluster.crash(node);
    }
    (0..3).for_each(|_| cluster.fire_timer(1));
    for _ in 0..5 {
        assert_eq!(problems(&mut cluster, 3), []);
        assert_eq!(problems(&mut cluster, 4), [Problem::LostData]);
        assert_eq!(problems(&mut cluster, 5), [Problem::LostData]);
        cluster.propose(1, b"b");
        cluster.fire_timer(1);
    }
    cluster.replica(1).remove_member(id(5)).expect("it leads");
    (0..3).for_each(|_| cluster.fire_timer(1));
    cluster.replica(1).add_member(id(5)).expect("it leads");
    (0..3).for_each(|_| cluster.fire_timer(1));
    assert_eq!(problems(&mut cluster, 5), []);
}

#[test]
fn a_node_with_a_cluster_of_its_own_keeps_its_log_when_it_is_added() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(1, &options());
    cluster.add(2);
    cluster.replica(2).create_cluster(&[id(2)]);
    let log = cluster.replica(2).node().log().clone();
    cluster.replica(1).add_member(id(2)).unwrap();
    cluster.run(1);
    cluster.deliver();
    assert!(!cluster.replica(2).node().role().is_leader());
    assert_eq!(cluster.replica(2).node().voted_for(), Some(SEAL));
    assert_eq!(cluster.replica(2).node().log(), &log);
}

#[test]
fn a_last_copy_outlasts_restarts_and_the_snapshots_of_the_others() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    let older = cluster.member(2).store.clone();
    cluster.isolated.insert(3);
    cluster.propose(1, b"only at node 1");
    cluster.settle();
    cluster.isolated = [1].into();
    cluster.member(2).store = older;
    cluster.crash(2);
    // The harness would find the two commands at one index.
    cluster.committed.clear();
    cluster.elect(3);
    cluster.isolated.clear();
    cluster.fire_timer(3);
    let both = [Problem::LeaderLacksCommits, Problem::NoLeader];
    assert_eq!(problems(&mut cluster, 1), both);
    let log = cluster.replica(1).node().log().clone();
    cluster.crash(1);
    cluster.fire_timer(1);

    (0..3).for_each(|_| _ = cluster.propose(3, b"later"));
    cluster.settle();
    cluster.fire_timer(3);
    assert!(cluster.snapshot(3) && cluster.snapshot(2));
    cluster.isolated.clear();
    cluster.fire_timer(3);
    assert_eq!(problems(&mut cluster, 1), both);
    assert_eq!(cluster.replica(1).node().log(), &log);
}

#[test]
fn both_ends_report_a_damaged_snapshot_until_it_arrives_whole() {
    let mut cluster = crate::snapshots::behind();
    cluster.member(1).store.bytes[3] ^= 1;
    for _ in 0..300 {
        cluster.fire_timer(1);
        assert_eq!(
            problems(&mut cluster, 1),
            [Problem::MemberRejectsSnapshot(id(3))]
        );
        assert_eq!(problems(&mut cluster, 3), [Problem::SnapshotDamaged]);
    }
    cluster.member(1).store.bytes[3] ^= 1;
    (0..100).for_each(|_| cluster.fire_timer(1));
    assert_eq!(problems(&mut cluster, 1), []);
    assert_eq!(problems(&mut cluster, 3), []);
    cluster.assert_equal_states();
}

/// Node 3 cannot decode a command that is longer than its own limits allow.
#[test]
fn a_member_that_cannot_read_an_entry_is_reported_until_it_can() {
    let mut options = ReplicaOptions::default();
    options.max_call_bytes = 150_000;
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options);
    cluster.options = ReplicaOptions::default();
    cluster.restart(3);
    cluster.propose(1, &[7; 150_000]);
    for _ in 0..99 {
        write_and_heartbeat(&mut cluster, &mut 0);
        assert_eq!(problems(&mut cluster, 1), []);
    }
    for _ in 0..2 {
        write_and_heartbeat(&mut cluster, &mut 0);
    }
    let problem = Problem::MemberTakesNothing(id(3));
    assert_eq!(problems(&mut cluster, 1), [problem]);
    cluster.options = options;
    cluster.restart(3);
    // The leader repeats a call after 38 heartbeats at most.
    for _ in 0..65 {
        write_and_heartbeat(&mut cluster, &mut 0);
    }
    assert_eq!(problems(&mut cluster, 1), []);
    cluster.fire_timer(1);
    cluster.assert_equal_states();
}

/// At most one chunk arrives in 20 heartbeats.
#[test]
fn a_slow_snapshot_is_not_reported() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.isolated.insert(3);
    for number in 0..40 {
        cluster.propose(1, &[number]);
        cluster.settle();
    }
    cluster.fire_timer(1);
    assert!(cluster.snapshot(1));
    cluster.isolated.clear();
    let mut chunks = 1;
    let mut wait = 0;
    for number in 1..150 {
        write_and_heartbeat(&mut cluster, &mut chunks);
        assert_eq!(problems(&mut cluster, 1), [], "after {number} heartbeats");
        wait = if chunks == 0 { wait + 1 } else { 0 };
        if wait == 20 {
            chunks = 1;
        }
    }
    let progress = cluster.replica(1).snapshot_progress(id(3));
    assert!(progress > Some(0) && progress < Some(80), "{progress:?}");
}

#[test]
fn each_problem_says_what_to_do() {
    for (problem, text) in [
        (Problem::StoreStalled, "finish a batch: check the disk"),
        (Problem::NoLeader, "no leader is known: make sure that"),
        (
            Problem::MemberLostData(id(3)),
            "node 3 has lost data: remove it",
        ),
        (
            Problem::MemberSilent(id(3)),
            "node 3 does not answer: start it",
        ),
        (
            Problem::MemberTakesNothing(id(3)),
            "node 3 rejects log entries: check that its limits",
        ),
        (
            Problem::MemberRejectsSnapshot(id(3)),
            "node 3 with a wrong checksum: let another node lead",
        ),
        (Problem::SnapshotDamaged, "checksum: let another node lead"),
        (Problem::LostData, "is excluded: remove it"),
        (
            Problem::LeaderLacksCommits,
            "stop all others and recover it",
        ),
        (Problem::BeingRemoved, "keep it running until"),
        (Problem::Unreachable { node: id(3) }, "to node 3: check"),
        (Problem::RefusedBy { node: id(3) }, "node 3 refuses"),
        (Problem::NotFounded, "start the missing nodes"),
        (Problem::NotJoined, "start it with `join`"),
    ] {
        assert!(problem.to_string().contains(text), "{problem}");
    }
}

#[test]
fn a_store_that_does_not_finish_is_reported_until_it_does() {
    for asynchronous in [false, true] {
        let mut options = ReplicaOptions::default();
        options.node.asynchronous_storage = asynchronous;
        let mut replica = Replica::<Vec<u8>>::start(id(1), options);
        for _ in 0..3 {
            replica.handle_timeout();
            let batch = replica.next_batch().expect("the timer must be set");
            for timeout in 1..=20 {
                replica.handle_timeout();
                let is_reported = replica
                    .problems()
                    .any(|problem| problem == Problem::StoreStalled);
                assert_eq!(is_reported, timeout >= 8, "after {timeout} timeouts");
            }
            for _output in replica.persisted(batch) {}
            assert!(replica.problems().eq([Problem::NoLeader]));
        }
    }
}

#[test]
fn a_store_that_has_failed_is_reported() {
    let mut replica = Replica::<Vec<u8>>::start(id(1), options());
    replica.create_cluster(&[id(1)]);
    let batch = replica.next_batch().expect("there is something to store");
    replica.storage_failed(batch);
    assert!(replica.problems().eq([Problem::StoreStalled]));
}

/// While its own store is stalled a leader sends nothing, so it cannot blame the others.
#[test]
fn a_stalled_leader_does_not_report_its_members() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.replica(1).add_member(id(4)).expect("it leads");
    assert!(cluster.take_batch(1));
    (0..200).for_each(|_| cluster.replica(1).handle_timeout());
    assert_eq!(problems(&mut cluster, 1), [Problem::StoreStalled]);
    let config = cluster.replica(1).node().config();
    assert_eq!(*config, with_non_voters(&[1, 2, 3], &[4]));
}

#[track_caller]
fn forget(cluster: &mut Cluster, ticket: Ticket) {
    assert!(cluster.replica(1).forget(ticket), "somebody waits");
    assert!(
        !cluster.replica(1).forget(ticket),
        "nobody waits any longer"
    );
}

#[test]
fn a_command_can_be_applied_after_its_client_has_gone() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    let [first, second] = [b"a", b"b"].map(|command| cluster.propose(1, command));
    assert!(!cluster.replica(2).forget(first));
    forget(&mut cluster, first);
    cluster.settle();
    assert_eq!(
        cluster.take_events(1),
        ["apply 1/3 a", "apply 1/4 b for its client"]
    );
    assert!(!cluster.replica(1).forget(second), "it has ended");
}

/// Forgets one of several tickets whose rejections are already queued.
#[test]
fn forgetting_a_ticket_does_not_affect_other_tickets() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.isolated.insert(1);
    let tickets = [b"a", b"b", b"c"].map(|command| cluster.propose(1, command));
    cluster.run(1);
    cluster.in_flight.clear();
    cluster.elect(2);
    cluster.propose(2, b"x");
    cluster.settle();
    cluster.isolated.clear();
    while cluster.replica(1).node().commit_index().get() < 3 {
        cluster.run(1);
        cluster.deliver();
        cluster.replica(2).handle_timeout();
        cluster.run(2);
        cluster.deliver();
    }
    // Consume one rejection, and leave the others queued.
    while cluster.member(1).events.is_empty() {
        assert!(cluster.take_batch(1));
        cluster.persist_and_consume(1, 1);
    }
    assert_eq!(cluster.take_events(1), ["rejected 1/3"]);
    assert!(!cluster.replica(1).forget(tickets[0]));
    forget(&mut cluster, tickets[1]);
    cluster.settle();
    let rejected = cluster.take_events(1);
    assert!(
        !rejected.contains(&"rejected 1/4".to_owned()),
        "{rejected:?}"
    );
    assert!(
        rejected.contains(&"rejected 1/5".to_owned()),
        "{rejected:?}"
    );
}

#[test]
fn a_change_of_the_members_goes_on_without_its_client() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    for asks_again in [false, true] {
        let ticket = cluster.replica(1).add_member(id(4)).expect("it leads");
        forget(&mut cluster, ticket);
        if asks_again {
            assert_eq!(cluster.replica(1).add_member(id(4)), Ok(ticket));
        }
        (0..100).for_each(|_| cluster.fire_timer(1));
        let events = cluster.take_events(1);
        let is_told = events.iter().any(|event| event.contains("for its client"));
        assert_eq!(is_told, asks_again, "{events:?}");
    }
}

#[test]
fn forgetting_frees_waiting_slots_and_a_dropped_batch_is_reported_as_a_stall() {
    let mut options = ReplicaOptions::default();
    options.max_waiting = 100;
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options);
    cluster.isolated.insert(1);
    let tickets: Vec<_> = (0..100).map(|byte| cluster.propose(1, &[byte])).collect();
    let refused = cluster.replica(1).propose(b"a".to_vec());
    let reason = refused.map_err(|refused| refused.reason);
    assert_eq!(reason, Err(Refusal::TooManyWaiting));
    for &ticket in &tickets[..50] {
        forget(&mut cluster, ticket);
        cluster.propose(1, b"again");
    }
    (0..9).for_each(|_| {
        cluster.replica(1).handle_timeout();
        cluster.run(1);
    });
    assert!(!cluster.replica(1).node().role().is_leader());
    for &ticket in &tickets[50..] {
        forget(&mut cluster, ticket);
    }

    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options);
    cluster.propose(1, b"a");
    drop(cluster.replica(1).next_batch());
    (0..7).for_each(|_| cluster.replica(1).handle_timeout());
    assert_eq!(problems(&mut cluster, 1), []);
    cluster.replica(1).handle_timeout();
    assert_eq!(problems(&mut cluster, 1), [Problem::StoreStalled]);
}
