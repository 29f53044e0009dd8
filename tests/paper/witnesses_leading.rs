//! The calls of a leader to its witness, and how it counts the replies.

use raftbare::witness::Witnesses;
use raftbare::{LogEntries, LogPosition, Message, Node, ReadStatus};
use raftbare_tests::values::{
    append_call, append_reply, assert_actions, at, candidate, drain, id, index, leader, stable,
    term, vote, vote_call, with_options,
};

const NOTHING: LogPosition = LogPosition::ZERO;

/// The position in a reply that lets the leader go on alone.
fn grant() -> LogPosition {
    at(2, u64::MAX)
}

mod alone;

/// Node 1 as the leader of term 2, whose `Term` entry is 2/3. Node 2 is a server, and node 3 the witness.
struct Leader {
    node: Node,
    witnesses: Witnesses,
}

impl Leader {
    /// The witness has answered the first call. Node 2 has answered nothing.
    fn new(patience: u8) -> Self {
        let node = leader(1, 2, "snapshot {1,2,3} log 0/0[term(1) cmd]");
        let node = with_options(stable(node, 60), |it| it.refuses_lost_tail = true);
        let mut witnesses = Witnesses::with_patience(patience);
        witnesses.set([id(3)]);
        let mut this = Self { node, witnesses };
        assert_eq!(this.calls(), [call(3, 0, NOTHING)]);
        this.reply(3, NOTHING);
        this
    }

    /// The witness stands in, and has committed 2/3. The newest call is number 5.
    fn alone() -> Self {
        let mut this = Self::new(1);
        assert_eq!(this.timeout(), [call(5, 0, at(2, 3))]);
        this.reply(5, at(2, 3));
        this
    }

    /// As [`alone`](Self::alone), but it will send five more positions before it asks to go on without them.
    fn patient() -> Self {
        let mut this = Self::new(6);
        assert_eq!(this.timeout(), [call(5, 0, NOTHING)]);
        this.reply(5, NOTHING);
        assert_eq!(this.timeout(), [call(7, 0, at(2, 3))]);
        this.reply(7, at(2, 3));
        this
    }

    /// As [`alone`](Self::alone), but with five voters, so 2/3 is not committed.
    fn alone_of_five() -> Self {
        let node = leader(1, 2, "snapshot {1,2,3,4,5} log 0/0[term(1) cmd]");
        let mut witnesses = Witnesses::with_patience(1);
        witnesses.set([id(3)]);
        let mut this = Self { node, witnesses };
        assert_eq!(this.calls(), [call(3, 0, NOTHING)]);
        this.reply(3, NOTHING);
        assert_eq!(this.timeout(), [call(5, 0, at(2, 3))]);
        this.reply(5, at(2, 3));
        this
    }

    /// The witness lets it go on alone, and has committed 2/4. The newest call is number 7.
    fn granted() -> Self {
        let mut this = Self::alone();
        assert_eq!(this.propose(), [call(7, 5, at(2, 4))]);
        this.reply(7, grant());
        this
    }

    /// Takes the node's actions, and returns the calls to the witness.
    fn calls(&mut self) -> Vec<Message> {
        drain(&mut self.node);
        let calls = std::iter::from_fn(|| self.witnesses.next_call(&mut self.node));
        let calls = calls.inspect(|it| assert_eq!(it.0, id(3)));
        calls.map(|it| it.1).take(5).collect()
    }

    fn timeout(&mut self) -> Vec<Message> {
        self.node.handle_election_timeout();
        self.witnesses.note_timeout(&self.node);
        self.calls()
    }

    fn propose(&mut self) -> Vec<Message> {
        self.node.propose_command();
        self.calls()
    }

    fn reply(&mut self, seqno: u64, position: LogPosition) {
        let reply = append_reply(3, 2, seqno, position);
        self.witnesses.handle_reply(&mut self.node, reply);
    }

    fn may_be_ahead(&self) -> bool {
        self.witnesses.may_be_ahead(&self.node)
    }

    /// Lets timeouts pass until the witness gets a position, and returns their number. `before` precedes each of them,
    /// and gets the number of the newest heartbeat to node 2.
    fn timeouts_to_step_in(&mut self, mut before: impl FnMut(&mut Node, u64)) -> Option<u64> {
        let mut heartbeat = 2;
        (1..=40).find(|_| {
            before(&mut self.node, heartbeat);
            let calls = self.timeout();
            let seqno = calls[0].seqno().get();
            heartbeat = seqno - 1;
            self.reply(seqno, NOTHING);
            calls != [call(seqno, 0, NOTHING)]
        })
    }
}

fn call(seqno: u64, commit_index: u64, position: LogPosition) -> Message {
    append_call(1, 2, seqno, commit_index, LogEntries::new(position))
}

#[test]
fn section_5_2_only_vote_requests_are_passed_on() {
    let messages = [
        vote_call(1, 2, 1, at(1, 2)),
        vote(1, 2, 1),
        call(1, 0, at(2, 3)),
        append_reply(1, 2, 1, at(2, 3)),
    ];
    let passed = messages.each_ref().map(Witnesses::is_passed_on);
    assert_eq!(passed, [true, false, false, false]);
}

#[test]
fn section_5_2_it_gets_each_heartbeat_and_no_position_while_the_other_server_keeps_up() {
    let timeouts = Leader::new(1).timeouts_to_step_in(|node, heartbeat| {
        node.handle_message(append_reply(2, 2, heartbeat, node.log().last_position()));
        // So each heartbeat finds an entry that is not committed.
        node.propose_command();
    });
    assert_eq!(timeouts, None);
}

#[test]
fn section_5_3_a_new_leader_waits_two_heartbeats_for_the_other_server() {
    assert_eq!(Leader::new(6).timeouts_to_step_in(|_, _| {}), Some(2));
}

#[test]
fn section_5_3_a_server_that_only_answers_heartbeats_counts_for_the_patience_at_most_twice() {
    let timeouts = Leader::new(6).timeouts_to_step_in(|node, heartbeat| {
        node.handle_message(append_reply(2, 2, heartbeat, at(2, 3)));
        if heartbeat > 4 {
            node.propose_command();
        }
    });
    assert_eq!(timeouts, Some(14));
}

#[test]
fn section_5_3_its_acknowledgement_commits_and_its_log_is_never_repaired() {
    let mut leader = Leader::new(1);
    assert_actions(&mut leader.node, &[]);
    assert_eq!(leader.timeout(), [call(5, 0, at(2, 3))]);
    assert_eq!(leader.propose(), []);
    leader.reply(5, at(2, 3));
    assert_eq!(leader.node.commit_index(), index(3));
    assert_actions(&mut leader.node, &[]);
}

#[test]
fn section_5_3_one_position_is_in_flight_and_heartbeats_repeat_it() {
    let mut leader = Leader::patient();
    assert_eq!(leader.propose(), [call(9, 3, at(2, 4))]);
    assert_eq!(leader.propose(), []);
    assert_eq!(leader.timeout(), [call(12, 3, at(2, 4))]);
    assert_eq!(leader.propose(), []);
    leader.reply(9, at(2, 4));
    assert_eq!(leader.calls(), [call(14, 4, at(2, 6))]);
    // That call is lost.
    assert_eq!(leader.timeout(), [call(16, 4, at(2, 6))]);
    leader.reply(16, at(2, 6));
    assert_eq!(leader.node.commit_index(), index(6));
    assert_eq!(leader.calls(), []);
}

#[test]
fn section_5_3_it_falls_silent_when_the_other_server_is_back() {
    let mut leader = Leader::alone();
    assert_eq!(leader.witnesses.in_use(&leader.node), Some(id(3)));
    leader.node.handle_message(append_reply(2, 2, 4, at(2, 3)));
    assert_eq!(leader.witnesses.in_use(&leader.node), None);
    assert_eq!(leader.propose(), []);
}

#[test]
fn section_5_3_it_gets_no_position_that_the_servers_have_committed() {
    let mut leader = Leader::new(1);
    leader.node.handle_message(append_reply(2, 2, 2, at(2, 3)));
    assert_eq!(leader.timeouts_to_step_in(|_, _| {}), None);
}

#[test]
fn section_5_3_it_gets_no_position_again_that_it_has_acknowledged() {
    let mut leader = Leader::alone_of_five();
    assert_eq!(leader.node.commit_index(), index(0));
    assert_eq!(leader.timeout(), [call(7, 0, NOTHING)]);
}

#[test]
fn section_5_4_1_it_may_be_ahead_until_another_server_has_its_position() {
    assert!(!Leader::new(1).may_be_ahead());
    let mut leader = Leader::alone();
    assert!(leader.may_be_ahead());
    leader.node.handle_message(append_reply(2, 2, 4, at(2, 3)));
    assert!(!leader.may_be_ahead());
}

#[test]
fn section_5_4_1_only_a_leader_reports_that_it_may_be_ahead() {
    let mut leader = Leader::alone();
    leader.node.handle_message(append_reply(2, 3, 0, NOTHING));
    assert!(!leader.may_be_ahead());
    leader.witnesses.note_timeout(&leader.node);
    assert!(!leader.may_be_ahead());
}

#[test]
fn section_5_4_2_it_gets_no_position_of_an_earlier_term() {
    let node = candidate(1, 2, "snapshot {1,3} log 0/0[term(1) cmd]");
    let mut node = with_options(node, |it| it.asynchronous_storage = true);
    let mut witnesses = Witnesses::default();
    witnesses.set([id(3)]);
    witnesses.handle_reply(&mut node, vote(3, 2, 1));
    assert_eq!(node.durable_index(), index(2));
    let expected = call(3, 0, NOTHING);
    assert_eq!(witnesses.next_call(&mut node), Some((id(3), expected)));
}

#[test]
fn section_8_it_confirms_a_read_without_a_position() {
    let mut leader = Leader::alone();
    let token = leader.node.read_index().expect("it leads");
    assert_eq!(leader.calls(), [call(7, 0, NOTHING)]);
    leader.reply(5, at(2, 3));
    assert_eq!(leader.node.read_status(token), ReadStatus::Pending);
    leader.reply(7, at(2, 3));
    assert_eq!(leader.node.read_status(token), ReadStatus::Ready(index(3)));
    assert_eq!(leader.calls(), []);
}

#[test]
fn section_5_1_its_higher_term_ends_the_leadership_but_its_calls_are_dropped() {
    let Leader { node, witnesses } = &mut Leader::alone();
    witnesses.handle_reply(node, append_call(3, 3, 1, 0, LogEntries::new(NOTHING)));
    witnesses.handle_reply(node, append_reply(2, 3, 0, NOTHING)); // Node 2 is not a witness.
    assert_actions(node, &[]);
    witnesses.handle_reply(node, append_reply(3, 3, 0, at(2, 3)));
    assert_eq!(node.current_term(), term(3));
    witnesses.note_timeout(node);
    assert_eq!(
        (witnesses.next_call(node), witnesses.in_use(node)),
        (None, None)
    );
}

#[test]
fn section_6_a_leader_that_removes_itself_sends_only_positions_that_a_remaining_server_has() {
    let mut leader = Leader::alone();
    let removal = leader.node.config().to_joint_consensus(&[], &[id(1)]);
    assert_eq!(leader.node.propose_config(removal), at(2, 4));
    assert_eq!(leader.calls(), [call(7, 0, NOTHING)]);
    leader.reply(7, at(2, 3));
    leader.node.handle_message(append_reply(2, 2, 6, at(2, 4)));
    assert_eq!(leader.calls(), [call(8, 3, at(2, 4))]);
    leader.reply(8, at(2, 4));
    // The final configuration is 2/5. The leader steps down at its commit, so node 2 may never get the command 2/6.
    assert_eq!(leader.propose(), [call(10, 0, NOTHING)]);
    leader.reply(10, at(2, 4));
    assert_eq!(leader.node.log().last_position(), at(2, 6));
    leader.node.handle_message(append_reply(2, 2, 9, at(2, 5)));
    assert_eq!(leader.calls(), [call(12, 4, at(2, 5))]);
}

#[test]
fn thesis_3_8_a_witness_that_has_lost_its_position_no_longer_counts() {
    let mut leader = Leader::patient();
    assert_eq!(leader.propose(), [call(9, 3, at(2, 4))]);
    leader.reply(9, NOTHING);
    assert!(leader.node.has_lost_tail(id(3)));
    assert_eq!(leader.timeout(), [call(11, 3, at(2, 4))]);
    leader.reply(11, at(2, 4));
    assert_eq!(leader.node.commit_index(), index(3));
}

#[test]
fn thesis_10_2_1_it_gets_a_position_as_soon_as_the_leader_has_stored_it() {
    let mut leader = Leader::alone();
    leader.node = with_options(leader.node, |it| it.asynchronous_storage = true);
    assert_eq!(leader.propose(), []);
    assert_eq!(leader.timeout(), [call(8, 0, NOTHING)]);
    leader.reply(8, at(2, 3));
    assert_eq!(leader.propose(), []);
    leader.node.handle_log_persisted(at(2, 4));
    assert_eq!(leader.calls(), [call(10, 5, at(2, 4))]);
}
