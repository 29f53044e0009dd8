//! §5.4.3: a node reports a leader that has committed other entries, and never any other leader.

use raftbare::{LogEntry, LogPosition, Node};
use raftbare_tests::cluster::run;
use raftbare_tests::values::{
    append_call, assert_actions, at, commands, config, drain, entries, follower, leader,
    take_events, term, with_events, with_options,
};

const REPORT: [&str; 1] = ["the leader lacks committed entries"];

/// Node 1, which has committed its whole log up to 2/6, with a snapshot at this position.
fn committed(snapshot: LogPosition) -> Node {
    let log = "snapshot {1,2,3} log 0/0[term(1) cmd term(2) cmd*3]";
    let mut node = follower(1, 2, None, log);
    node.handle_message(append_call(2, 2, 1, 6, commands(at(2, 6), 0)));
    assert!(node.handle_snapshot_installed(snapshot, config(&[1, 2, 3])));
    drain(&mut node);
    with_events(node)
}

#[test]
fn section_5_4_3_only_an_entry_that_both_have_committed_is_reported() {
    for (snapshot, position, leader_commit, is_reported) in [
        (at(0, 0), at(3, 4), 4, true),
        (at(0, 0), at(1, 4), 4, true),
        (at(0, 0), at(3, 4), 3, false), // the leader has not committed it
        (at(0, 0), at(3, 7), 7, false), // this node has not
        (at(0, 0), at(2, 4), 9, false), // the commit index is ahead of the call
        (at(2, 6), at(3, 4), 4, true),  // terms never fall, so the compacted entry was another
        (at(2, 6), at(1, 2), 9, false), // a late call
    ] {
        let mut node = committed(snapshot);
        node.handle_message(append_call(3, 3, 1, leader_commit, commands(position, 0)));
        let expected = &REPORT[..usize::from(is_reported)];
        assert_eq!(take_events(&mut node), expected, "{position}");
    }
}

#[test]
fn section_5_4_3_a_conflict_among_the_entries_of_a_call_is_reported() {
    for snapshot in [at(0, 0), at(2, 6)] {
        for (leader_commit, is_reported) in [(2, false), (3, true)] {
            let mut node = committed(snapshot);
            let mut call = entries(at(1, 2), [LogEntry::Term(term(3))]);
            call.extend(vec![LogEntry::Command; 5]);
            node.handle_message(append_call(3, 3, 1, leader_commit, call));
            assert_eq!(take_events(&mut node), REPORT[..usize::from(is_reported)]);
        }
    }
}

#[test]
fn section_5_4_3_a_contradiction_is_reported_once() {
    let mut node = committed(at(0, 0));
    for seqno in 1..=3 {
        node.handle_message(append_call(3, 3, seqno, 4, commands(at(3, 4), 0)));
    }
    assert_eq!(take_events(&mut node), REPORT);
}

/// Figure 8: the leader of term 4 has committed 2/3, and its snapshot has overtaken a call of the leader of term 3.
#[test]
fn section_5_4_3_a_late_leader_may_contradict_a_snapshot() {
    let mut node = follower(1, 2, None, "snapshot {1,2,3} log 0/0[term(1) cmd]");
    assert!(node.handle_snapshot_installed(at(2, 3), config(&[1, 2, 3])));
    let mut node = with_events(node);
    for call in [
        entries(at(1, 2), [LogEntry::Term(term(3))]),
        commands(at(3, 3), 1),
    ] {
        node.handle_message(append_call(3, 3, 1, 2, call));
        assert_eq!(take_events(&mut node), [""; 0]);
    }
}

#[test]
fn section_5_4_3_a_leader_with_a_longer_log_shows_the_conflict_if_it_refuses_lost_tails() {
    for refuses in [false, true] {
        let log = "snapshot {1,2,3} log 0/0[term(1) cmd term(3) cmd*5]";
        let new = with_options(leader(3, 4, log), |it| it.refuses_lost_tail = refuses);
        let mut nodes = [committed(at(0, 0)), follower(2, 4, None, log), new];
        for _ in 0..3 {
            nodes[2].heartbeat();
            run(&mut nodes, |_, _| true);
        }
        assert_eq!(take_events(&mut nodes[0]), REPORT[..usize::from(refuses)]);
        assert_eq!(nodes[0].log().last_position(), at(2, 6));
        assert_actions(&mut nodes[0], &[]);
    }
}
