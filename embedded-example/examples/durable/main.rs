//! Three durable nodes count, lose their power, and continue. See `node.rs` for the part that runs on a small chip.
//!
//! This runs the boards in one process, in simulated time:
//!
//! ```sh
//! cargo run -p raftbare-embedded --example durable
//! ```

extern crate alloc;

pub(crate) mod node;
mod port;
#[allow(dead_code, reason = "the tests use the rest")]
#[path = "../../tests/host/support/mod.rs"]
pub(crate) mod support;

use std::cell::Cell;
use std::pin::pin;
use std::task::{Context, Waker};

use embassy_futures::join::join_array;
use embassy_time::{Duration, MockDriver, Ticker};
use raftbare::replica::Start;
use raftbare_embedded::store::{Layout, Store};

use node::{Application, Command, Outcome, State, Stop};
use port::Port;
use support::{nor::Nor, random::Random, wire::Wire};

pub(crate) const LAYOUT: Layout = Layout {
    start: 0,
    sector_len: 1024,
    log_sectors: 2,
    snapshot_sectors: 1,
};

/// Adds 1 to a counter ten times a second. The counter is the first eight bytes of the state.
struct Counter<'a> {
    ticker: Ticker,
    display: &'a Cell<u64>,
}

impl Application for Counter<'_> {
    fn apply(&mut self, state: &mut State, command: &Command) {
        let counter = &mut state.as_chunks_mut().0[0];
        let sum = u64::from_le_bytes(*counter).wrapping_add(u64::from_le_bytes(*command));
        *counter = sum.to_le_bytes();
    }

    fn show(&mut self, state: &State) {
        self.display.set(u64::from_le_bytes(state.as_chunks().0[0]));
    }

    async fn next_command(&mut self) -> Command {
        self.ticker.next().await;
        1_u64.to_le_bytes()
    }

    /// Followers refuse each command, and the leader tries again at the next tick.
    fn finish(&mut self, _: Outcome) {}
}

/// The simulated hardware of a board.
pub(crate) struct Board {
    pub(crate) flash: Nor<2, 1024>,
    /// The wires that leave this board, by the index of the board to which they lead.
    pub(crate) outputs: [Wire; 3],
    pub(crate) display: Cell<u64>,
    pub(crate) stop: Cell<Option<Stop>>,
}

impl Board {
    pub(crate) fn new() -> Self {
        Self {
            flash: Nor::erased(LAYOUT.sectors()),
            outputs: Default::default(),
            display: Cell::new(0),
            stop: Cell::new(None),
        }
    }
}

/// The firmware of a board. On a real board, the UARTs and the flash come from your HAL.
async fn firmware(boards: &[Board; 3], id: u8, start: Start) {
    let index = |id: u8| usize::from(id - 1);
    let board = &boards[index(id)];
    let mut ports = [id % 3 + 1, (id + 1) % 3 + 1].map(|peer| {
        let reader = boards[index(peer)].outputs[index(id)].clone();
        let writer = board.outputs[index(peer)].clone();
        Port::new((reader, writer), id, peer)
    });
    let mut store = Store::new(board.flash.clone(), LAYOUT);
    let mut counter = Counter {
        ticker: Ticker::every(Duration::from_millis(100)),
        display: &board.display,
    };
    let Err(stop) = node::run(id, start, &mut ports, &mut store, &mut counter).await;
    board.stop.set(Some(stop));
}

/// Powers all boards for some seconds, and returns their counters. `each_ms` can disturb them.
pub(crate) fn power(
    boards: &[Board; 3],
    start: Start,
    seconds: u64,
    mut each_ms: impl FnMut(),
) -> [u64; 3] {
    let mut all = pin!(join_array([1, 2, 3].map(|id| firmware(boards, id, start))));
    let mut context = Context::from_waker(Waker::noop());
    for _ in 0..seconds * 1000 {
        MockDriver::get().advance(Duration::from_millis(1));
        each_ms();
        for wire in boards.iter().flat_map(|board| &board.outputs) {
            wire.carry(11, 0, false, &mut Random::new(0));
        }
        if all.as_mut().poll(&mut context).is_ready() {
            break;
        }
    }
    boards.each_ref().map(|board| board.display.get())
}

fn main() {
    let boards = [(); 3].map(|()| Board::new());
    let before = power(&boards, Start::First, 10, || ());
    println!("after 10 seconds, the boards show {before:?}");
    let after = power(&boards, Start::Later, 5, || ());
    println!("5 seconds after a power cut, they show {after:?}");
    assert!(after.iter().min() > before.iter().max(), "they continue");
}
