//! A witness, and a leader of witnesses, under any message.

use raftbare::witness::{Record, Witness, Witnesses};
use raftbare::{LogEntries, LogPosition, Message};
use raftbare_sim::random::Random;
use raftbare_tests::seeds::seeds_or;
use raftbare_tests::values::{drain, id, leader};

use crate::Hostile;

/// Checks that a reply promises only things that are in the stored record.
fn check_reply(call: &Message, reply: &Message, stored: Record) {
    match *reply {
        Message::RequestVoteReply { vote_granted, .. } => {
            if vote_granted && !reply.kind().is_pre_vote() {
                let vote = (reply.term(), Some(call.from()));
                assert_eq!((stored.current_term, stored.voted_for), vote, "{call}");
            }
        }
        Message::AppendEntriesReply { last_position, .. } => {
            let known = [LogPosition::ZERO, stored.position_for(id(3))];
            assert!(known.contains(&last_position), "{call}: {reply}");
            assert_eq!(reply.term(), stored.current_term, "{call}");
        }
        _ => panic!("a witness only answers: {reply}"),
    }
}

#[test]
fn a_witness_keeps_its_promises_and_allocates_nothing() {
    let mut positions = 0;
    for seed in seeds_or(0..1_000) {
        let mut hostile = Hostile(Random::new(seed));
        let (mut witness, mut stored) = (Witness::restart(id(3), Record::NEW), Record::NEW);
        let mut has_replied = false;
        for _ in 0..60 {
            let mut call = hostile.message(witness.node());
            match (hostile.0.below(10), &mut call) {
                (0, _) => (witness, has_replied) = (Witness::restart(id(3), stored), false),
                (1..3, _) => witness.handle_timeout(),
                (
                    3..8,
                    Message::AppendEntriesCall {
                        header, entries, ..
                    },
                ) => {
                    let (term, index) = (header.term, hostile.position().index);
                    *entries = LogEntries::new(LogPosition { term, index });
                }
                _ => {}
            }
            let (mut input, mut answer) = (Some(call.clone()), None);
            let measured = allocation_counter::measure(|| {
                answer = input.take().map(|it| witness.handle_message(it));
            });
            assert!(!has_replied || measured.count_total == 0, "{call}");
            let (answer, before) = (answer.expect("it was called"), stored);
            stored = answer.record.unwrap_or(stored);
            assert_eq!(witness.record(), stored, "{call}");
            assert!(before.current_term <= stored.current_term, "{call}");
            assert!(before.last_position <= stored.last_position, "{call}");
            assert!(stored.last_position.term <= stored.current_term, "{call}");
            if matches!(call, Message::RequestVoteCall { .. })
                && before.current_term == stored.current_term
            {
                assert_eq!(before.voted_for.or(stored.voted_for), stored.voted_for);
            }
            if let Some(reply) = &answer.reply {
                check_reply(&call, reply, stored);
                has_replied = true;
            }
            positions += u64::from(before.last_position != stored.last_position);
        }
    }
    assert!(positions > 1_000, "{positions}");
}

#[test]
fn a_leader_sends_its_witnesses_only_its_own_positions_whatever_they_say() {
    let mut positions = 0;
    for seed in seeds_or(0..1_000) {
        let mut hostile = Hostile(Random::new(seed));
        let mut node = leader(1, 2, "snapshot {1,2,3,4} log 0/0[term(1) cmd]");
        let mut witnesses = Witnesses::with_patience(hostile.0.below(3) as u8);
        witnesses.set([3, 4].map(id));
        for _ in 0..60 {
            match hostile.0.below(20) {
                0 => witnesses.set(hostile.ids()),
                1..5 => drop(node.propose_command()),
                5..10 => {
                    node.handle_election_timeout();
                    witnesses.note_timeout(&node);
                }
                _ => {
                    let reply = hostile.message(&node);
                    witnesses.handle_reply(&mut node, reply);
                }
            }
            drain(&mut node);
            let calls = std::iter::from_fn(|| witnesses.next_call(&mut node));
            let calls: Vec<_> = calls.take(10).collect();
            assert!(calls.len() < 10, "calls without end: {calls:?}");
            for (to, call) in calls {
                let Message::AppendEntriesCall { entries, .. } = call else {
                    panic!("{call}");
                };
                let position = entries.prev_position();
                let is_own = position.term == node.current_term();
                assert!(witnesses.contains(to) && node.log().entries().contains(position));
                assert!(entries.is_empty() && (is_own || position == LogPosition::ZERO));
                positions += u64::from(is_own);
            }
        }
    }
    assert!(positions > 1_000, "{positions}");
}
