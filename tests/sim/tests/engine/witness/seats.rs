//! The engine of a witness, frame by frame: its seat, its timer, and frames that are not meant for it.

use raftbare::codec::{Limits, decode_message, encode_message};
use raftbare::{LogEntries, LogPosition, Message, MessageHeader, MessageSeqNo, NodeId, Term};
use raftbare_service::witness::{Card, Engine, Frame, Record, Seat, Step};
use raftbare_sim::service::cluster::SEAT;

use super::frames::read;

const OTHER: Seat = Seat {
    cluster: 5,
    id: 6,
    store: 7,
};

fn give(engine: &mut Engine, frame: &Frame, store: u64, now_ms: u64) -> Step {
    engine.receive(read(&frame.encode(store, 0)).remove(0), now_ms)
}

fn call(from: u64, term: u64, is_heartbeat: bool) -> Frame {
    let header = MessageHeader {
        from: NodeId::new(from),
        term: Term::new(term),
        seqno: MessageSeqNo::new(1),
    };
    let last_position = LogPosition::ZERO;
    let message = match is_heartbeat {
        true => Message::AppendEntriesCall {
            header,
            commit_index: last_position.index,
            entries: LogEntries::new(last_position),
        },
        false => Message::RequestVoteCall {
            header,
            last_position,
        },
    };
    let mut bytes = Vec::new();
    encode_message(&message, &mut bytes).expect("a vector has room");
    Frame::Call(bytes)
}

/// Asks for a vote. Returns whether the reply is one, and opens at that server.
fn votes(engine: &mut Engine, server: u64, term: u64, now_ms: u64) -> bool {
    let step = give(engine, &call(server, term, false), SEAT.store, now_ms);
    let frame = read(&step.reply).pop();
    let Some(Frame::Reply(bytes)) = frame.and_then(|it| it.open(SEAT.store, server)) else {
        return false;
    };
    let reply = decode_message(&bytes, &Limits::default()).expect("a message");
    matches!(reply, Message::RequestVoteReply { vote_granted, .. } if vote_granted)
}

/// The step that answers with a card, and stores its record or not.
fn card(record: Option<Record>, is_new: bool) -> Step {
    let writes_left = None;
    let card = Card {
        record,
        writes_left,
    };
    Step {
        record: record.filter(|_| is_new),
        reply: Frame::Card(card).encode(0, 0),
    }
}

/// A witness that has voted for server 1 in term 4.
fn voted() -> (Engine, Record) {
    let mut engine = Engine::restart(Some(Record::new(SEAT)));
    let step = give(&mut engine, &call(1, 4, false), SEAT.store, 0);
    let record = Record {
        term: 4,
        vote: Some(1),
        ..Record::new(SEAT)
    };
    assert_eq!(step.record, Some(record));
    (engine, record)
}

#[test]
fn a_new_witness_takes_the_first_seat_that_has_a_store() {
    let mut engine = Engine::restart(None);
    let mut offer = |seat| give(&mut engine, &Frame::Offer(seat), 0, 0);
    assert_eq!(offer(Seat { store: 0, ..SEAT }), card(None, false));
    assert_eq!(offer(SEAT), card(Some(Record::new(SEAT)), true));
    assert_eq!(offer(OTHER), card(Some(Record::new(SEAT)), false));
}

#[test]
fn neither_a_repeated_offer_nor_a_restart_frees_a_vote() {
    let (mut engine, record) = voted();
    let step = give(&mut engine, &Frame::Offer(SEAT), 0, 0);
    assert_eq!(step, card(Some(record), false));
    for mut engine in [engine, Engine::restart(Some(record))] {
        assert!(!votes(&mut engine, 2, 4, 1_000));
        assert!(votes(&mut engine, 1, 4, 1_000));
    }
}

#[test]
fn an_erased_witness_and_that_of_another_cluster_answer_no_call() {
    for record in [None, Some(Record::new(OTHER))] {
        let mut engine = Engine::restart(record);
        for frame in [call(1, 4, false), call(1, 4, true), Frame::Leave] {
            assert_eq!(give(&mut engine, &frame, SEAT.store, 0), Step::default());
        }
        assert_eq!(give(&mut engine, &call(1, 4, false), 0, 0), Step::default());
        let (server, store) = (1, SEAT.store);
        let step = give(&mut engine, &Frame::Ping { server, store }, 0, 0);
        assert_eq!(step, card(record, false));
        assert_eq!(engine.servers(0).count(), 0);
    }
}

#[test]
fn a_witness_that_has_left_takes_only_another_seat() {
    let (mut engine, mut record) = voted();
    record.has_left = true;
    let step = give(&mut engine, &Frame::Leave, SEAT.store, 0);
    assert_eq!(step, card(Some(record), true));
    for mut engine in [engine, Engine::restart(Some(record))] {
        for frame in [Frame::Leave, Frame::Offer(SEAT)] {
            let step = give(&mut engine, &frame, SEAT.store, 0);
            assert_eq!(step, card(Some(record), false));
        }
        assert!(!votes(&mut engine, 1, 5, 1_000));
        let step = give(&mut engine, &Frame::Offer(OTHER), 0, 0);
        assert_eq!(step, card(Some(Record::new(OTHER)), true));
        // A late copy must not end the new seat.
        let step = give(&mut engine, &Frame::Leave, SEAT.store, 0);
        assert_eq!(step, Step::default());
    }
}

#[test]
fn only_the_first_server_that_dismisses_a_witness_is_stored() {
    let dismiss = |engine: &mut Engine, server| {
        engine.receive(read(&Frame::dismissal(SEAT.store, server)).remove(0), 0)
    };
    let (seated, _) = voted();
    // Its vote for server 1 is not a dismissal.
    let (mut removed, _) = voted();
    let left = give(&mut removed, &Frame::Leave, SEAT.store, 0).record;
    assert_eq!(left.map(|it| it.dismissed_by()), Some(None));
    for mut engine in [seated, removed] {
        let record = dismiss(&mut engine, 2).record.expect("it is stored");
        assert_eq!((record.has_left, record.dismissed_by()), (true, Some(2)));
        let stored = Record::decode(&record.encode()).ok();
        for mut engine in [engine, Engine::restart(stored)] {
            let step = give(&mut engine, &Frame::Leave, SEAT.store, 0);
            for step in [step, dismiss(&mut engine, 1), dismiss(&mut engine, 2)] {
                assert_eq!(step, card(Some(record), false));
            }
        }
    }
}

#[test]
fn no_damaged_byte_makes_a_witness_leave_for_another_server_or_for_none() {
    for server in [0, 2, 300, u64::MAX] {
        let bytes = Frame::dismissal(SEAT.store, server);
        for (place, byte) in (0..bytes.len()).flat_map(|at| (0..=255).map(move |it| (at, it))) {
            let (mut damaged, mut engine) = (bytes.clone(), voted().0);
            damaged[place] = byte;
            for frame in read(&damaged) {
                if let Some(record) = engine.receive(frame, 0).record {
                    assert_eq!(record.dismissed_by(), Some(server), "{damaged:?}");
                }
            }
        }
    }
}

#[test]
fn its_own_frames_and_calls_without_a_message_get_no_answer() {
    let (mut engine, record) = voted();
    let echo = read(&card(Some(record), false).reply).remove(0);
    assert_eq!(engine.receive(echo, 0), Step::default());
    for frame in [
        Frame::Reply(vec![1]),
        Frame::Call(vec![]),
        Frame::Call(vec![0xff; 60]),
    ] {
        assert_eq!(give(&mut engine, &frame, SEAT.store, 0), Step::default());
    }
    assert_eq!(engine.record(), Some(record));
}

#[test]
fn it_protects_its_leader_for_300_ms_after_each_heartbeat() {
    let (mut engine, _) = voted();
    for now_ms in [1_000, 1_200] {
        let step = give(&mut engine, &call(1, 4, true), SEAT.store, now_ms);
        assert_eq!(step.record, None);
    }
    assert!(!votes(&mut engine, 2, 5, 1_499));
    assert!(votes(&mut engine, 2, 5, 1_500));
}

#[test]
fn a_server_counts_as_present_for_three_pings_and_the_list_is_bounded() {
    let (mut engine, _) = voted();
    let store = SEAT.store;
    for (server, now_ms) in [(1, 0), (2, 0), (1, 500)] {
        let _ = give(&mut engine, &Frame::Ping { server, store }, 0, now_ms);
    }
    let present = [1_499, 1_500, 2_000].map(|ms| engine.servers(ms).collect::<Vec<_>>());
    assert_eq!(present, [vec![2, 1], vec![1], vec![]]);
    for server in 0..100 {
        let _ = give(&mut engine, &Frame::Ping { server, store }, 0, 2_000);
    }
    assert_eq!(engine.servers(2_000).count(), 8);
}
