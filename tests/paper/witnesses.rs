//! A witness: a voter that keeps one position instead of a log.

use raftbare::witness::{Answer, Record, Witness};
use raftbare::{LogEntries, LogPosition, Message};
use raftbare_tests::values::{
    append_call, append_reply, at, campaign_now, commands, id, pre_vote, pre_vote_call, refusal,
    term, transfer_vote, transfer_vote_call, vote, vote_call,
};

fn record(current_term: u64, voted_for: Option<u64>, last_position: LogPosition) -> Record {
    Record {
        current_term: term(current_term),
        voted_for: voted_for.map(id),
        last_position,
        alone: None,
    }
}

/// Node 3 after a restart. It has followed node 1 up to 2/7.
fn witness() -> Witness {
    Witness::restart(id(3), record(2, Some(1), at(2, 7)))
}

fn call(from: u64, term: u64, position: LogPosition) -> Message {
    append_call(
        from,
        term,
        5,
        position.index.get(),
        LogEntries::new(position),
    )
}

/// Node 1 asks to go on alone in term 2.
fn request(position: LogPosition) -> Message {
    append_call(1, 2, 5, position.index.get() + 1, LogEntries::new(position))
}

fn alone(position: LogPosition) -> Record {
    Record {
        alone: Some(id(1)),
        ..record(2, Some(1), position)
    }
}

/// The answer to a leader, or to a candidate that gets the vote.
fn accepts(record: Option<Record>, reply: Message) -> Answer {
    Answer {
        record,
        reply: Some(reply),
        resets_timer: true,
    }
}

fn only_replies(reply: Message) -> Answer {
    Answer {
        reply: Some(reply),
        ..Answer::default()
    }
}

#[test]
fn section_5_1_it_answers_calls_of_an_older_term_with_its_own_and_stores_nothing() {
    let mut witness = Witness::restart(id(3), record(3, None, at(2, 7)));
    let answer = witness.handle_message(vote_call(2, 2, 1, at(2, 9)));
    assert_eq!(answer, only_replies(refusal(3, 3, 1)));
    let answer = witness.handle_message(call(1, 2, at(2, 9)));
    assert_eq!(answer, only_replies(append_reply(3, 3, 0, at(2, 7))));
}

#[test]
fn section_5_2_it_votes_once_in_a_term_even_across_a_restart() {
    let (mut witness, voted) = (witness(), record(3, Some(2), at(2, 7)));
    let answer = witness.handle_message(vote_call(2, 3, 1, at(2, 7)));
    assert_eq!(answer, accepts(Some(voted), vote(3, 3, 1)));
    for mut witness in [witness, Witness::restart(id(3), voted)] {
        let answer = witness.handle_message(vote_call(1, 3, 1, at(2, 9)));
        assert_eq!(answer, Answer::default());
        let answer = witness.handle_message(vote_call(2, 3, 1, at(2, 7)));
        assert_eq!(answer, accepts(None, vote(3, 3, 1)));
    }
}

#[test]
fn section_5_2_it_never_starts_an_election() {
    let mut witness = witness();
    let _ = witness.handle_message(call(1, 2, at(2, 7)));
    let answer = witness.handle_message(campaign_now(1, 2, 6, at(2, 7)));
    assert_eq!(answer, Answer::default());
    (0..10).for_each(|_| witness.handle_timeout());
    assert_eq!(witness, self::witness());
}

#[test]
fn section_5_3_it_takes_a_position_of_the_leaders_term_without_the_entries_before() {
    // The second one replaces a longer log of an earlier term.
    for (leader, position) in [(1, at(2, 1_000)), (2, at(3, 4))] {
        let term = position.term.get();
        let stored = record(term, Some(leader), position);
        let answer = witness().handle_message(call(leader, term, position));
        assert_eq!(
            answer,
            accepts(Some(stored), append_reply(3, term, 5, position))
        );
    }
}

#[test]
fn section_5_3_heartbeats_and_late_calls_store_nothing_and_acknowledge_its_position() {
    for position in [LogPosition::ZERO, at(2, 6), at(2, 7)] {
        let answer = witness().handle_message(call(1, 2, position));
        assert_eq!(answer, accepts(None, append_reply(3, 2, 5, at(2, 7))));
    }
}

#[test]
fn section_5_3_it_acknowledges_nothing_for_calls_with_entries() {
    let answer = witness().handle_message(append_call(1, 2, 5, 7, commands(at(2, 7), 1)));
    assert_eq!(answer, Answer::default());
}

#[test]
fn section_5_4_1_it_votes_only_for_a_log_that_reaches_its_position() {
    for (end, is_enough) in [
        (at(1, 100), false),
        (at(2, 6), false),
        (at(2, 7), true),
        (at(3, 1), true),
    ] {
        let expected = match is_enough {
            true => accepts(Some(record(4, Some(2), at(2, 7))), vote(3, 4, 1)),
            false => Answer {
                record: Some(record(4, None, at(2, 7))),
                ..Answer::default()
            },
        };
        assert_eq!(witness().handle_message(vote_call(2, 4, 1, end)), expected);
    }
}

#[test]
fn section_5_3_it_stores_a_grant_once() {
    let (mut witness, grant) = (witness(), append_reply(3, 2, 5, at(2, u64::MAX)));
    let answer = witness.handle_message(request(at(2, 8)));
    assert_eq!(answer, accepts(Some(alone(at(2, 8))), grant.clone()));
    let late = [LogPosition::ZERO, at(2, 7)].map(|position| call(1, 2, position));
    for mut witness in [witness, Witness::restart(id(3), alone(at(2, 8)))] {
        for call in late.iter().cloned().chain([request(at(2, 8))]) {
            assert_eq!(witness.handle_message(call), accepts(None, grant.clone()));
        }
    }
}

#[test]
fn section_5_3_a_position_ends_the_grant_and_a_late_request_does_not_renew_it() {
    for end in [at(2, 8), at(2, 500)] {
        let mut witness = Witness::restart(id(3), alone(at(2, 8)));
        let (stored, reply) = (record(2, Some(1), end), append_reply(3, 2, 5, end));
        let answer = witness.handle_message(call(1, 2, end));
        assert_eq!(answer, accepts(Some(stored), reply.clone()));
        let answer = witness.handle_message(request(at(2, 8)));
        assert_eq!(answer, accepts(None, reply));
    }
}

#[test]
fn section_5_4_1_after_a_grant_it_votes_only_for_that_leader_or_for_a_later_term() {
    for (from, end, is_enough) in [
        (1, at(2, 7), false),
        (1, at(2, 8), true),
        (2, at(2, 8), false),
        (2, at(2, 1_000), false),
        (2, at(3, 9), true),
    ] {
        let mut witness = Witness::restart(id(3), alone(at(2, 8)));
        let asked = witness.handle_message(pre_vote_call(from, 4, 1, end));
        assert_eq!(asked.reply, is_enough.then(|| pre_vote(3, 4, 1)));
        let answer = witness.handle_message(vote_call(from, 4, 2, end));
        assert_eq!(answer.reply, is_enough.then(|| vote(3, 4, 2)));
        let stored = Record {
            current_term: term(4),
            voted_for: is_enough.then(|| id(from)),
            ..alone(at(2, 8))
        };
        assert_eq!(answer.record, Some(stored), "{from} {end}");
    }
}

#[test]
fn section_5_4_2_it_neither_takes_nor_acknowledges_a_position_of_another_term() {
    for position in [LogPosition::ZERO, at(2, 7), at(2, 9), at(3, 0), at(4, 9)] {
        let stored = record(3, Some(2), at(2, 7));
        let reply = append_reply(3, 3, 5, LogPosition::ZERO);
        let answer = witness().handle_message(call(2, 3, position));
        assert_eq!(answer, accepts(Some(stored), reply), "{position}");
    }
}

#[test]
fn thesis_9_6_it_protects_its_leader_until_its_timeout() {
    let mut witness = witness();
    let _ = witness.handle_message(call(1, 2, LogPosition::ZERO));
    for call in [pre_vote_call, vote_call] {
        let answer = witness.handle_message(call(2, 3, 1, at(2, 7)));
        assert_eq!(answer, Answer::default());
    }
    witness.handle_timeout();
    let answer = witness.handle_message(pre_vote_call(2, 3, 1, at(2, 7)));
    assert_eq!(answer, only_replies(pre_vote(3, 3, 1)));
    let answer = witness.handle_message(pre_vote_call(2, 3, 2, at(2, 6)));
    assert_eq!(answer, Answer::default());
}

#[test]
fn thesis_3_10_it_votes_at_once_for_the_successor_that_its_leader_has_chosen() {
    let mut witness = witness();
    let _ = witness.handle_message(call(1, 2, LogPosition::ZERO));
    let answer = witness.handle_message(transfer_vote_call(2, 3, 1, at(2, 7)));
    let stored = record(3, Some(2), at(2, 7));
    assert_eq!(answer, accepts(Some(stored), transfer_vote(3, 3, 1)));
}
