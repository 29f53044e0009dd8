//! The bytes of records and frames, which must never change, and a reader on a line with noise.

use raftbare_service::FormatError;
use raftbare_service::witness::{Card, Engine, Frame, Reader, Record, Sealed, Seat};
use raftbare_sim::random::Random;

const SEAT: Seat = Seat {
    cluster: 300,
    id: 3,
    store: 77,
};
const RECORD: Record = Record {
    seat: SEAT,
    has_left: false,
    term: 5,
    vote: Some(2),
    last: (4, 1_000),
    alone: None,
};
const LARGEST: Record = Record {
    seat: Seat {
        cluster: u64::MAX,
        id: u64::MAX,
        store: u64::MAX,
    },
    has_left: true,
    term: u64::MAX,
    vote: Some(u64::MAX),
    last: (u64::MAX, u64::MAX),
    alone: Some(u64::MAX),
};

/// Returns the frames that a new reader finds in these bytes.
pub(super) fn read(bytes: &[u8]) -> Vec<Sealed> {
    let mut reader = Reader::default();
    bytes.iter().filter_map(|&it| reader.push(it)).collect()
}

fn open(bytes: &[u8], store: u64, server: u64) -> Vec<Frame> {
    let sealed = read(bytes).into_iter();
    sealed.filter_map(|it| it.open(store, server)).collect()
}

fn hex(bytes: &[u8]) -> String {
    let digits: Vec<_> = bytes.iter().map(|it| format!("{it:02x}")).collect();
    digits.join(" ")
}

/// One frame of each kind, with its bytes between store 77 and server 2.
fn frames() -> [(Frame, &'static str); 6] {
    let (server, store) = (2, 77);
    let card = Card {
        record: Some(RECORD),
        writes_left: Some(200),
    };
    [
        (
            Frame::Ping { server, store },
            "00 01 07 02 4d b2 a8 79 fc 00",
        ),
        (Frame::Offer(SEAT), "00 0a 01 ac 02 03 4d f3 ea 75 87 00"),
        (Frame::Leave, "00 06 02 ad a6 0d 69 00"),
        (
            Frame::Call(vec![7, 0, 8]),
            "00 04 03 03 07 06 08 4e 80 31 e6 00",
        ),
        (
            Frame::Card(card),
            "00 07 04 01 ac 02 03 4d 07 05 01 02 04 e8 07 08 01 c8 01 fc b8 5e 0c 00",
        ),
        (
            Frame::Reply(vec![7, 0, 8]),
            "00 04 05 03 07 06 08 e5 d4 b9 24 00",
        ),
    ]
}

#[test]
fn the_bytes_of_a_record_stay_as_they_are() {
    let left = Record {
        has_left: true,
        ..Record::new(SEAT)
    };
    for (record, bytes) in [
        (RECORD, "01 ac 02 03 4d 00 05 01 02 04 e8 07"),
        (
            Record {
                alone: Some(2),
                ..RECORD
            },
            "02 ac 02 03 4d 00 05 01 02 04 e8 07 01 02",
        ),
        (left, "01 ac 02 03 4d 01 00 00 00 00"),
    ] {
        assert_eq!(hex(&record.encode()), bytes);
        assert_eq!(Record::decode(&record.encode()), Ok(record));
    }
    assert_eq!(LARGEST.encode().len(), Record::MAX_LEN);
}

#[test]
fn a_record_that_is_cut_too_long_or_of_another_format_is_rejected() {
    let bytes = RECORD.encode();
    let cut = (0..bytes.len()).map(|len| bytes[..len].to_vec());
    let others = [
        [&bytes[..], &[0]].concat(),
        [&[3], &bytes[1..]].concat(),
        vec![0xff; Record::MAX_LEN],
    ];
    for wrong in cut.chain(others) {
        assert_eq!(Record::decode(&wrong), Err(FormatError), "{}", hex(&wrong));
    }
}

#[test]
fn the_bytes_of_the_frames_stay_as_they_are() {
    for (frame, bytes) in frames() {
        assert_eq!(hex(&frame.encode(77, 2)), bytes, "{frame:?}");
        assert_eq!(open(&frame.encode(77, 2), 77, 2), [frame]);
    }
}

#[test]
fn a_dismissal_is_a_leave_with_a_trailer_and_is_stored_in_format_1() {
    let bytes = Frame::dismissal(77, 2);
    assert_eq!(hex(&bytes), "00 0a 02 ad a6 0d 69 01 02 9b 42 02 ea 00");
    let step = Engine::restart(Some(RECORD)).receive(read(&bytes).remove(0), 0);
    assert_eq!(
        hex(&step.record.expect("it has left").encode()),
        "01 ac 02 03 4d 01 ff ff ff ff ff ff ff ff ff 01 01 02 04 e8 07"
    );
}

#[test]
fn a_card_carries_the_storage_latency_in_a_trailer() {
    let card = |store_ms| {
        let mut engine = Engine::restart(Some(LARGEST));
        (engine.writes_left, engine.store_ms) = (Some(u64::MAX), store_ms);
        let ping = frames()[0].0.encode(0, 0);
        engine.receive(read(&ping).remove(0), 0).reply
    };
    for store_ms in [None, Some(0), Some(Engine::STORE_FAILED)] {
        assert_eq!(read(&card(store_ms))[0].store_ms(), store_ms);
        assert_eq!(open(&card(store_ms), 77, 2).len(), 1);
    }
    let mut bytes = card(Some(7));
    assert!(hex(&bytes).ends_with("01 07 5c 87 bd df 00"));
    *bytes.iter_mut().nth_back(5).unwrap() = 8;
    assert_eq!(open(&bytes, 77, 2), []);
}

#[test]
fn the_largest_card_fits_into_a_reader() {
    let card = Frame::Card(Card {
        record: Some(LARGEST),
        writes_left: Some(u64::MAX),
    });
    assert_eq!(open(&card.encode(0, 0), 0, 0), [card]);
}

#[test]
fn a_frame_with_a_promise_opens_only_with_its_key() {
    let opens = |store, server| frames().map(|it| open(&it.0.encode(77, 2), store, server).len());
    // Ping, offer, leave, call, card, reply.
    assert_eq!(opens(78, 2), [1, 1, 0, 0, 1, 0]);
    assert_eq!(opens(0, 2), [1, 1, 0, 0, 1, 0]);
    // The cables are swapped: a vote for server 2 must not count at server 1.
    assert_eq!(opens(77, 1), [1, 1, 1, 1, 1, 0]);
}

#[test]
fn no_damaged_byte_turns_a_frame_into_another_one() {
    for (frame, _) in frames() {
        let bytes = frame.encode(77, 2);
        for (place, byte) in (0..bytes.len()).flat_map(|at| (0..=255).map(move |it| (at, it))) {
            let mut damaged = bytes.clone();
            damaged[place] = byte;
            let opened = open(&damaged, 77, 2);
            assert!(opened.iter().all(|it| *it == frame), "{}", hex(&damaged));
        }
    }
}

#[test]
fn after_any_noise_the_next_frame_is_read() {
    let mut random = Random::new(1);
    for round in 0..3_000 {
        let (frame, _) = &frames()[round % 6];
        // Small bytes look like frames, and without zeros the noise is longer than a reader's buffer.
        let (least, most) = [(0, 255), (0, 6), (1, 255), (1, 6), (255, 255)][round % 5];
        let noise = (0..random.below(400)).map(|_| random.between(least, most) as u8);
        let bytes: Vec<_> = noise.chain(frame.encode(77, 2)).collect();
        assert_eq!(open(&bytes, 77, 2), std::slice::from_ref(frame));
    }
}
