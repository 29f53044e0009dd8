//! The durable example is safe to copy. The firmware `qemu-small` runs it through power cuts.

#[path = "../../examples/durable/main.rs"]
#[expect(dead_code, reason = "its main function is not called here")]
#[allow(
    clippy::duplicate_mod,
    reason = "it includes the support module, to run by itself"
)]
mod example;

use raftbare::replica::{Start, StoredError};
use raftbare_embedded::link::frame::MAX_WIRE;
use raftbare_embedded::link::{Frame, Kind, Receiver};
use raftbare_embedded::store::OpenError;

use crate::support::clock;
use example::node::Stop;
use example::support::nor::Wear;
use example::{Board, LAYOUT, power};

/// Returns the boards of a cluster that has taken snapshots, and their highest counter.
fn used_boards() -> ([Board; 3], u64) {
    let boards = [(); 3].map(|()| Board::new());
    let counters = power(&boards, Start::First, 10, || ());
    assert!(counters.iter().all(|&it| it > 80), "{counters:?}");
    (boards, counters.into_iter().max().expect("there are three"))
}

#[test]
fn a_node_that_has_lost_its_store_does_not_return() {
    let _clock = clock();
    let (mut boards, before) = used_boards();
    boards[0] = Board::new();
    let [_, second, third] = power(&boards, Start::Later, 3, || ());
    assert_eq!(boards[0].stop.get(), Some(Stop::Open(OpenError::Blank)));
    assert!(boards[0].flash.take_steps().is_empty());
    assert!(second.min(third) > before, "{second} and {third}");
}

#[test]
fn a_second_first_start_is_refused_and_keeps_the_data() {
    let _clock = clock();
    let (boards, before) = used_boards();
    power(&boards, Start::First, 1, || ());
    let refused = Stop::Start(StoredError::NotEmpty);
    assert!(boards.iter().all(|board| board.stop.get() == Some(refused)));
    let counters = power(&boards, Start::Later, 3, || ());
    assert!(counters.iter().all(|&it| it > before), "{counters:?}");
}

#[test]
fn a_node_stops_when_its_store_fails() {
    let _clock = clock();
    let (boards, before) = used_boards();
    let wear_out = || {
        if boards[0].display.get() > before {
            let sectors = 0..LAYOUT.sectors() as usize;
            boards[0].flash.0.borrow_mut().worn = sectors.map(|it| (it, Wear::Fails)).collect();
        }
    };
    let [first, second, third] = power(&boards, Start::Later, 10, wear_out);
    let stop = boards[0].stop.get();
    assert!(matches!(stop, Some(Stop::Store(_))), "{stop:?}");
    assert!(second.min(third) > first + 20, "{first}, {second}, {third}");
}

#[test]
fn the_timer_fires_while_frames_keep_arriving() {
    let _clock = clock();
    let (mut boards, _) = used_boards();
    // Node 1 is alone, so it sends only when its election timer fires.
    boards[1] = Board::new();
    boards[2] = Board::new();
    boards[0].outputs[1].clear();
    let frame = Frame {
        to: 1,
        from: 2,
        hops_left: 0,
        kind: Kind::Raft,
        number: 0,
        payload: heapless::Vec::new(),
    };
    let mut wire = [0; MAX_WIRE];
    let len = frame.encode(&mut wire);
    power(&boards, Start::Later, 10, || {
        boards[1].outputs[0].feed(&wire[..len]);
    });
    let mut receiver = Receiver::new();
    let sent = boards[0].outputs[1].drain().into_iter();
    let requests = sent.filter_map(|byte| receiver.push(byte)).count();
    assert!((9..=20).contains(&requests), "{requests} elections");
}
