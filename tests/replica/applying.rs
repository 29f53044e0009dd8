//! Between restarts, each command is applied once, in log order, and only after it is persisted.

use raftbare_tests::values::{append_call, at, commands, index};

use crate::cluster::{Cluster, envelope, options};

fn with_three_commands() -> Cluster {
    let mut cluster = Cluster::bootstrapped(3, &options());
    for text in ["a", "b", "c"] {
        cluster.propose(1, text.as_bytes());
    }
    cluster.settle();
    cluster.fire_timer(1);
    cluster
}

#[test]
fn commands_are_applied_in_log_order() {
    let mut cluster = with_three_commands();
    assert_eq!(
        cluster.take_events(2),
        ["apply 1/3 a", "apply 1/4 b", "apply 1/5 c"]
    );
    assert_eq!(cluster.replica(2).applied(), index(5));
}

#[test]
fn a_restart_with_a_durable_state_applies_nothing_twice() {
    let mut cluster = with_three_commands();
    cluster.take_events(2);
    cluster.restart(2);
    cluster.fire_timer(1);
    assert!(cluster.take_events(2).is_empty());
    cluster.propose(1, b"d");
    cluster.settle();
    cluster.fire_timer(1);
    assert_eq!(cluster.take_events(2), ["apply 1/6 d"]);
}

#[test]
fn a_restart_with_an_empty_state_replays_the_whole_log() {
    let mut cluster = with_three_commands();
    cluster.take_events(2);
    cluster.crash(2);
    assert!(
        cluster
            .run(2)
            .iter()
            .all(|output| output.starts_with("timer")),
        "nothing is known to be committed"
    );
    cluster.fire_timer(1);
    assert_eq!(
        cluster.take_events(2),
        [
            "config 0/1 {1,2,3}",
            "apply 1/3 a",
            "apply 1/4 b",
            "apply 1/5 c"
        ]
    );
}

#[test]
fn a_restart_with_an_older_state_replays_the_missing_commands() {
    let mut cluster = with_three_commands();
    let member = cluster.member(2);
    member.applied = index(4);
    member.state.truncate(2);
    member.events.clear();
    cluster.restart(2);
    cluster.fire_timer(1);
    assert_eq!(cluster.take_events(2), ["apply 1/5 c"]);
    cluster.assert_equal_states();
}

#[test]
fn a_committed_entry_that_is_not_stored_yet_is_not_applied() {
    let mut cluster = with_three_commands();
    cluster.take_events(2);
    cluster.replica(2).handle_timeout();
    assert!(cluster.take_batch(2));
    let term = cluster.replica(2).node().current_term().get();
    let call = append_call(1, term, 9, 7, commands(at(1, 5), 0));
    cluster.receive(2, &envelope(&call, &[]));
    cluster.persist(2);
    assert!(cluster.take_events(2).is_empty());
}

#[test]
fn a_commit_index_received_during_a_write_applies_the_written_entries() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.propose(1, b"a");
    cluster.step(1);
    cluster.deliver();
    assert!(cluster.take_batch(2)); // the entry is being stored
    let call = append_call(1, 1, 90, 3, commands(at(1, 3), 0));
    cluster.receive(2, &envelope(&call, &[]));
    let outputs = cluster.persist(2);
    assert_eq!(outputs.last().map(String::as_str), Some("apply 1/3 a"));
}

#[test]
fn an_unconsumed_load_snapshot_output_is_repeated_with_the_next_batch() {
    let mut cluster = with_three_commands();
    assert!(cluster.snapshot(1));
    cluster.crash(1);
    let mut outputs = Vec::new();
    while cluster.take_batch(1) {
        outputs.extend(cluster.persist_and_consume(1, 1));
    }
    assert_eq!(outputs, ["timer Follower", "load 1/5"]);
}
