//! A leader that goes on alone, without a position for each write.

use raftbare::witness::{Record, Witness};
use raftbare::{Message, ReadStatus};
use raftbare_tests::values::{append_reply, at, id, index, with_options};

use super::{Leader, NOTHING, call, grant};

impl Leader {
    fn commit(&self) -> u64 {
        self.node.commit_index().get()
    }

    fn is_in_use(&self) -> bool {
        self.witnesses.in_use(&self.node).is_some()
    }

    /// Proposes commands, and lets the witness acknowledge each. Returns the number of the first that asks to go on alone.
    fn commands_until_request(&mut self) -> Option<u64> {
        (1..=20).find(|_| {
            let [
                Message::AppendEntriesCall {
                    header,
                    commit_index,
                    entries,
                },
            ] = &self.propose()[..]
            else {
                panic!("one call for each command");
            };
            self.reply(header.seqno.get(), entries.prev_position());
            *commit_index > entries.prev_position().index
        })
    }
}

#[test]
fn section_5_3_it_requests_a_grant_after_as_many_positions_as_its_patience() {
    assert_eq!(Leader::patient().commands_until_request(), Some(6));
}

#[test]
fn section_5_3_it_requests_no_grant_while_another_server_keeps_up() {
    let mut leader = Leader::alone_of_five();
    let mut helped = Leader {
        node: leader.node.clone(),
        witnesses: leader.witnesses.clone(),
    };
    helped.node.handle_message(append_reply(2, 2, 4, at(2, 3)));
    assert_eq!(helped.commands_until_request(), None);
    assert_eq!(leader.commands_until_request(), Some(1));
}

#[test]
fn section_5_3_nothing_is_committed_before_the_grant_and_then_what_was_stored_at_the_call() {
    let mut leader = Leader::alone();
    assert_eq!(leader.propose(), [call(7, 5, at(2, 4))]);
    assert_eq!(leader.propose(), []);
    assert_eq!(leader.timeout(), [call(10, 5, at(2, 4))]);
    assert_eq!(leader.commit(), 3);
    assert_eq!(leader.propose(), []);
    leader.reply(10, grant());
    assert_eq!(leader.commit(), 5);
    assert_eq!(leader.calls(), [call(12, 0, NOTHING)]);
    leader.reply(12, grant());
    assert_eq!(leader.commit(), 6);
}

#[test]
fn section_5_3_late_and_duplicated_replies_count_for_no_entry_that_was_stored_after_their_call() {
    let mut leader = Leader::granted();
    assert_eq!(leader.propose(), [call(9, 0, NOTHING)]);
    assert_eq!(leader.propose(), [call(11, 0, NOTHING)]);
    assert_eq!(leader.propose(), [call(13, 0, NOTHING)]);
    // No call has the number 14 yet.
    for (seqno, commit) in [(7, 4), (14, 4), (11, 6), (11, 6), (9, 6), (13, 7)] {
        leader.reply(seqno, grant());
        assert_eq!((leader.calls(), leader.commit()), (vec![], commit));
    }
    assert!(!leader.node.has_lost_tail(id(3)));
}

#[test]
fn section_5_3_the_reply_to_an_earlier_call_does_not_refuse_a_request() {
    let mut leader = Leader::new(1);
    assert_eq!(leader.timeout(), [call(5, 0, at(2, 3))]);
    assert_eq!(leader.timeout(), [call(7, 0, at(2, 3))]);
    leader.reply(5, at(2, 3));
    assert_eq!(leader.propose(), [call(9, 5, at(2, 4))]);
    leader.reply(7, at(2, 3));
    leader.reply(9, grant());
    assert_eq!(leader.commit(), 4);
}

#[test]
fn section_5_3_only_the_first_reply_to_a_call_decides_about_the_grant() {
    let mut leader = Leader::granted();
    leader.reply(7, at(2, 4));
    assert_eq!(leader.propose(), [call(9, 0, NOTHING)]);
}

#[test]
fn section_5_3_a_grant_commits_nothing_beyond_the_limit_until_that_is_lifted() {
    let mut leader = Leader::granted();
    leader.witnesses.set_limit(Some(index(5)));
    leader.node.propose_command();
    assert_eq!(leader.propose(), [call(9, 0, NOTHING)]);
    leader.reply(9, grant());
    assert_eq!((leader.calls(), leader.commit()), (vec![], 5));
    leader.witnesses.set_limit(None);
    assert_eq!(leader.calls(), [call(10, 0, NOTHING)]);
    leader.reply(10, grant());
    assert_eq!(leader.commit(), 6);
}

#[test]
fn section_5_3_four_calls_are_in_flight_and_a_heartbeat_makes_up_for_lost_ones() {
    let mut leader = Leader::granted();
    let calls = [(); 6].map(|()| leader.propose().len());
    assert_eq!(calls, [1, 1, 1, 1, 0, 0]);
    assert_eq!(leader.timeout(), [call(19, 0, NOTHING)]);
    assert_eq!(leader.commit(), 4);
    leader.reply(19, grant());
    assert_eq!(leader.commit(), 8);
    assert_eq!(leader.calls(), [call(20, 0, NOTHING)]);
    leader.reply(20, grant());
    assert_eq!((leader.calls(), leader.commit()), (vec![], 10));
}

#[test]
fn section_5_1_a_grant_of_an_earlier_term_counts_for_nothing() {
    let mut leader = Leader::granted();
    assert_eq!(leader.propose(), [call(9, 0, NOTHING)]);
    // A restarted leader numbers its calls from the beginning.
    let old = append_reply(3, 1, 9, at(1, u64::MAX));
    leader.witnesses.handle_reply(&mut leader.node, old);
    assert_eq!(leader.commit(), 4);
    leader.reply(9, grant());
    assert_eq!(leader.commit(), 5);
}

#[test]
fn thesis_10_2_1_the_grant_counts_only_for_entries_on_the_leaders_disk() {
    let mut leader = Leader::granted();
    leader.node = with_options(leader.node, |it| it.asynchronous_storage = true);
    assert_eq!(leader.propose(), []);
    assert_eq!(leader.timeout(), [call(10, 0, NOTHING)]);
    leader.node.handle_log_persisted(at(2, 5));
    assert_eq!(leader.calls(), [call(11, 0, NOTHING)]);
    leader.reply(10, grant());
    assert_eq!(leader.node.match_index(id(3)), Some(index(4)));
    leader.reply(11, grant());
    assert_eq!((leader.calls(), leader.commit()), (vec![], 5));
}

#[test]
fn section_5_4_1_a_request_is_above_each_heartbeat_that_was_sent_before_the_witness_was_set() {
    let mut leader = Leader::new(1);
    leader.node = with_options(leader.node, |it| it.asynchronous_storage = true);
    // From here on, a heartbeat for a server has the position 2/4, although that is not stored yet.
    assert_eq!(leader.propose(), []);
    assert_eq!(leader.timeout(), [call(6, 0, at(2, 3))]);
    leader.reply(6, at(2, 3));
    leader.node.handle_log_persisted(at(2, 4));
    assert_eq!(leader.calls(), [call(7, 3, at(2, 4))]);
    leader.reply(7, at(2, 4));
    assert_eq!(leader.propose(), []);
    leader.node.handle_log_persisted(at(2, 5));
    assert_eq!(leader.calls(), [call(9, 6, at(2, 5))]);
}

#[test]
fn section_6_a_witness_whose_grant_commits_its_removal_keeps_that_grant_when_it_returns() {
    let mut leader = Leader::alone();
    let mut witness = Witness::restart(id(3), Record::NEW);
    assert_eq!(leader.propose(), [call(7, 5, at(2, 4))]);
    let removal = leader
        .node
        .config()
        .to_joint_consensus(&[], &[id(2), id(3)]);
    let removal = leader.node.propose_config(removal);
    let request = leader.timeout().remove(0);
    let reply = witness.handle_message(request).reply.expect("a grant");
    leader.witnesses.handle_reply(&mut leader.node, reply);
    assert_eq!((leader.calls(), leader.commit()), (vec![], 6));
    let addition = leader.node.config().to_joint_consensus(&[id(3)], &[]);
    assert!(!leader.node.propose_config(addition).is_invalid());
    let heartbeat = leader.timeout().remove(0);
    assert!(witness.handle_message(heartbeat).reply.is_some());
    // Node 2 can have 2/4 and not the removal. Then the vote of the witness would elect it.
    assert!(witness.record().position_for(id(2)) >= removal);
}

#[test]
fn section_5_4_1_a_witness_that_is_listed_twice_gets_no_position_that_would_end_its_grant() {
    let mut leader = Leader::alone();
    leader.witnesses.set([id(3), id(3)]);
    assert_eq!(leader.propose(), [call(7, 5, at(2, 4))]);
    leader.reply(7, grant());
    assert_eq!(leader.timeout(), [call(9, 0, NOTHING)]);
}

#[test]
fn section_8_the_grant_confirms_no_read() {
    let mut leader = Leader::granted();
    let token = leader.node.read_index().expect("it leads");
    assert_eq!(leader.calls(), [call(9, 0, NOTHING)]);
    assert_eq!(leader.propose(), [call(11, 0, NOTHING)]);
    leader.reply(7, grant());
    assert_eq!(leader.node.read_status(token), ReadStatus::Pending);
    leader.reply(9, grant());
    assert_eq!(leader.node.read_status(token), ReadStatus::Ready(index(4)));
}

#[test]
fn section_5_4_1_when_a_server_is_back_the_grant_ends_after_all_that_it_has_committed() {
    let mut leader = Leader::granted();
    assert_eq!(leader.propose(), [call(9, 0, NOTHING)]);
    leader.node.handle_message(append_reply(2, 2, 8, at(2, 5)));
    assert_eq!(leader.calls(), [call(10, 5, at(2, 5))]);
    // An answer from before the end counts for nothing new, and the end is repeated until it is stored.
    assert_eq!(leader.propose(), []);
    leader.reply(9, grant());
    assert_eq!((leader.calls(), leader.commit()), (vec![], 5));
    leader.node.handle_message(append_reply(2, 2, 11, at(2, 6)));
    assert!(leader.is_in_use());
    assert_eq!(leader.timeout(), [call(13, 5, at(2, 5))]);
    leader.reply(13, at(2, 5));
    assert!(!leader.is_in_use());
    assert_eq!(leader.propose(), []);
}

#[test]
fn section_5_4_1_a_grant_commits_nothing_once_its_release_is_sent() {
    let mut leader = Leader::granted();
    assert_eq!(leader.propose(), [call(9, 0, NOTHING)]);
    leader.node.handle_message(append_reply(2, 2, 6, at(2, 4)));
    assert_eq!(leader.calls(), [call(10, 4, at(2, 5))]);
    leader.reply(9, grant());
    assert_eq!(leader.commit(), 4);
}

#[test]
fn section_5_4_1_a_witness_may_be_ahead_until_it_has_acknowledged_the_release() {
    let mut leader = Leader::granted();
    leader.node.handle_message(append_reply(2, 2, 6, at(2, 4)));
    assert_eq!(leader.calls(), [call(8, 4, at(2, 4))]);
    assert!(leader.may_be_ahead());
    leader.reply(8, at(2, 4));
    assert!(!leader.may_be_ahead());
}

#[test]
fn section_5_4_1_a_request_without_a_reply_is_ended_too() {
    let mut leader = Leader::alone();
    assert_eq!(leader.propose(), [call(7, 5, at(2, 4))]);
    leader.node.handle_message(append_reply(2, 2, 6, at(2, 4)));
    assert_eq!(leader.calls(), [call(8, 4, at(2, 4))]);
    leader.reply(7, grant());
    assert_eq!((leader.propose(), leader.commit()), (vec![], 4));
}

#[test]
fn section_5_4_1_a_grant_that_the_leader_has_forgotten_is_ended() {
    let mut leader = Leader::granted();
    leader.witnesses.set([id(3)]);
    assert_eq!(leader.calls(), [], "a witness that stays is not forgotten");
    leader.witnesses.set([]);
    leader.witnesses.set([id(3)]);
    assert_eq!(leader.calls(), [call(8, 0, NOTHING)]);
    leader.reply(8, grant());
    assert_eq!(leader.calls(), [call(9, 4, at(2, 4))]);
    assert_eq!((leader.propose(), leader.commit()), (vec![], 4));
}

#[test]
fn thesis_3_8_a_witness_that_has_lost_its_grant_no_longer_counts() {
    for refuses_lost_tail in [false, true] {
        let mut leader = Leader::granted();
        leader.node = with_options(leader.node, |it| it.refuses_lost_tail = refuses_lost_tail);
        assert_eq!(leader.timeout(), [call(9, 0, NOTHING)]);
        leader.reply(9, at(2, 3));
        leader.propose();
        assert_eq!(leader.commit(), 4);
    }
}
