//! Each command in the log has exactly its own payload. The harness checks that after every input,
//! and these tests cover the edge cases.

use raftbare::LogEntry;
use raftbare::replica::{Output, Replica};
use raftbare_tests::values::{append_call, at, commands, config, entries, id, term};

use crate::cluster::{Cluster, envelope, options};

/// The payloads of a replica, by position.
fn payloads(replica: &Replica<Vec<u8>>) -> Vec<String> {
    let log = replica.node().log().entries();
    let positions = log.iter_with_positions().map(|(position, _)| position);
    let both = positions.filter_map(|position| Some((position, replica.payload(position)?)));
    both.map(|(at, bytes)| format!("{at} {}", String::from_utf8_lossy(bytes)))
        .collect()
}

/// Delivers a call with these payloads.
fn receive(replica: &mut Replica<Vec<u8>>, call: &raftbare::Message, bytes: &[&[u8]]) {
    replica
        .receive(&envelope(call, bytes))
        .expect("an envelope");
}

fn follower() -> Replica<Vec<u8>> {
    let mut replica = Replica::start(id(2), options());
    let start = entries(
        at(0, 0),
        [
            LogEntry::Term(term(1)),
            LogEntry::Command,
            LogEntry::Command,
            LogEntry::Command,
        ],
    );
    receive(
        &mut replica,
        &append_call(1, 1, 1, 0, start),
        &[b"a", b"b", b"c"],
    );
    replica
}

#[test]
fn a_new_entry_has_the_payload_that_came_with_it() {
    assert_eq!(payloads(&follower()), ["1/2 a", "1/3 b", "1/4 c"]);
}

#[test]
fn overwriting_a_command_drops_its_payload() {
    let mut replica = follower();
    let other = entries(at(1, 2), [LogEntry::Term(term(3)), LogEntry::Command]);
    receive(&mut replica, &append_call(3, 3, 1, 0, other), &[b"x"]);
    assert_eq!(payloads(&replica), ["1/2 a", "3/4 x"]);
    assert_eq!(replica.payload(at(1, 3)), None);
    assert_eq!(replica.payload(at(1, 4)), None);
}

#[test]
fn commands_of_different_terms_at_one_index_have_their_own_payloads() {
    let mut replica = follower();
    let other = entries(at(1, 3), [LogEntry::Term(term(2))]);
    receive(&mut replica, &append_call(3, 2, 1, 0, other), &[]);
    assert_eq!(payloads(&replica), ["1/2 a", "1/3 b"]);
    // A late call of term 1 changes nothing.
    receive(
        &mut replica,
        &append_call(1, 1, 2, 0, commands(at(1, 3), 2)),
        &[b"c", b"d"],
    );
    assert_eq!(payloads(&replica), ["1/2 a", "1/3 b"]);
    let last = entries(
        at(1, 1),
        [
            LogEntry::Term(term(4)),
            LogEntry::Command,
            LogEntry::Command,
        ],
    );
    receive(&mut replica, &append_call(1, 4, 1, 0, last), &[b"p", b"q"]);
    assert_eq!(payloads(&replica), ["4/3 p", "4/4 q"]);
}

#[test]
fn the_first_payload_of_a_position_stays() {
    let mut replica = follower();
    receive(
        &mut replica,
        &append_call(1, 1, 2, 0, commands(at(1, 2), 3)),
        &[b"B", b"C", b"d"],
    );
    assert_eq!(payloads(&replica), ["1/2 a", "1/3 b", "1/4 c", "1/5 d"]);
    receive(
        &mut replica,
        &append_call(1, 1, 1, 0, commands(at(1, 2), 1)),
        &[b"B"],
    );
    assert_eq!(payloads(&replica), ["1/2 a", "1/3 b", "1/4 c", "1/5 d"]);
}

/// No correct leader sends this call: it has a command at 1/2, where the log has the start of a term.
#[test]
fn a_forged_call_that_gives_a_position_to_another_entry_brings_its_payload() {
    let mut replica = Replica::start(id(2), options());
    let initial = LogEntry::ClusterConfig(config(&[1, 2, 3]));
    let start = entries(
        at(0, 0),
        [initial, LogEntry::Term(term(1)), LogEntry::Command],
    );
    receive(&mut replica, &append_call(1, 1, 1, 0, start), &[b"a"]);
    assert_eq!(payloads(&replica), ["1/3 a"]);
    let forged = entries(
        at(0, 0),
        [
            LogEntry::Term(term(1)),
            LogEntry::Command,
            LogEntry::Term(term(2)),
        ],
    );
    receive(&mut replica, &append_call(1, 2, 1, 3, forged), &[b"x"]);
    assert_eq!(payloads(&replica), ["1/2 x"]);
    let mut applied = 0;
    while let Some(batch) = replica.next_batch() {
        let outputs = replica.persisted(batch);
        applied += outputs
            .filter(|output| matches!(output, Output::Apply { .. }))
            .count();
    }
    assert_eq!(applied, 1);
}

#[test]
fn a_call_that_does_not_fit_leaves_no_payloads() {
    let mut replica = follower();
    receive(
        &mut replica,
        &append_call(1, 1, 2, 0, commands(at(1, 9), 2)),
        &[b"x", b"y"],
    );
    assert_eq!(payloads(&replica), ["1/2 a", "1/3 b", "1/4 c"]);
    receive(
        &mut replica,
        &append_call(1, 1, 3, 0, commands(at(1, 4), 1)),
        &[b"d"],
    );
    assert_eq!(payloads(&replica), ["1/2 a", "1/3 b", "1/4 c", "1/5 d"]);
}

#[test]
fn an_envelope_with_the_wrong_number_of_payloads_is_refused() {
    let mut replica = follower();
    let call = append_call(1, 1, 2, 0, commands(at(1, 4), 2));
    assert!(replica.receive(&envelope(&call, &[b"d"])).is_err());
    assert!(
        replica
            .receive(&envelope(&call, &[b"d", b"e", b"f"]))
            .is_err()
    );
    assert_eq!(payloads(&replica), ["1/2 a", "1/3 b", "1/4 c"]);
}

#[test]
fn compaction_drops_the_payloads_up_to_the_snapshot() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    for text in ["a", "b"] {
        cluster.propose(1, text.as_bytes());
        cluster.settle();
    }
    cluster.propose(1, b"c");
    assert!(cluster.snapshot(1));
    assert_eq!(payloads(cluster.replica(1)), ["1/5 c"]);
    assert_eq!(cluster.replica(1).payload(at(1, 4)), None);
    cluster.settle();
    cluster.fire_timer(1);
    cluster.assert_equal_states();
}

#[test]
fn a_snapshot_over_a_conflicting_log_drops_all_payloads() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.isolated.insert(1);
    for _ in 0..9 {
        cluster.propose(1, b"lost");
    }
    cluster.run(1);
    cluster.in_flight.clear();
    cluster.elect(2);
    cluster.propose(2, b"kept");
    cluster.settle();
    assert!(cluster.snapshot(2));
    cluster.isolated.clear();
    cluster.fire_timer(2);
    cluster.fire_timer(2);
    assert_eq!(payloads(cluster.replica(1)), Vec::<String>::new());
    assert!(cluster.member(1).store.records.is_empty());
    cluster.propose(2, b"next");
    cluster.settle();
    assert_eq!(payloads(cluster.replica(1)), ["2/5 next"]);
}

#[test]
fn a_restart_finds_all_payloads_again() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    for text in ["a", "", "c"] {
        cluster.propose(1, text.as_bytes());
    }
    cluster.settle();
    cluster.crash(2);
    assert_eq!(payloads(cluster.replica(2)), ["1/3 a", "1/4 ", "1/5 c"]);
}

/// Each proposal frees two compacted payloads, so the last one may find only one.
#[test]
fn proposals_after_a_snapshot_free_only_compacted_payloads() {
    for compacted in [500, 501] {
        let mut cluster: Cluster = Cluster::bootstrapped(1, &options());
        for _ in 0..compacted {
            cluster.propose(1, b"before");
        }
        cluster.settle();
        assert!(cluster.snapshot(1));
        for _ in 0..300 {
            cluster.propose(1, b"after");
        }
        cluster.settle();
        assert_eq!(cluster.member(1).state.len(), compacted + 300);
    }
}
