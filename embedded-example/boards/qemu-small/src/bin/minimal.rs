//! The node of `examples/minimal.rs`, with one wire and no store, on a chip with 32 kB of RAM.
#![no_std]
#![no_main]

extern crate alloc;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem::MaybeUninit;
use core::sync::atomic::{AtomicU8, Ordering};

use embassy_sync::pipe::Pipe;
use qemu_small::{Limits, Machine, Program, Wire};
use semihosting::process;
use static_cell::StaticCell;

#[path = "../../../../examples/minimal.rs"]
mod minimal;

/// 5 % above the last release.
const LIMITS: Limits = Limits {
    statics: 3_970,
    heap: 8_850,
    stack: 6_000,
};

const HEAP_LEN: usize = 12 * 1024;

static WIRES: [Wire; 2] = [const { Pipe::new() }; 2];

/// The last number that each of the two nodes shows.
static SHOWN: [AtomicU8; 2] = [const { AtomicU8::new(0) }; 2];

async fn run(id: u8, port: (&Wire, &Wire)) {
    let shown = &SHOWN[usize::from(id) - 1];
    minimal::node(id, &[1, 2], port, |value| {
        shown.store(value, Ordering::Relaxed)
    })
    .await;
}

#[embassy_executor::task]
async fn node() {
    run(1, (&WIRES[0], &WIRES[1])).await;
}

#[cortex_m_rt::entry]
fn main() -> ! {
    static HEAP: StaticCell<[MaybeUninit<u8>; HEAP_LEN]> = StaticCell::new();
    let other = || -> Program { Box::pin(run(2, (&WIRES[1], &WIRES[0]))) };
    let others = || Vec::from([other()]);
    let mut machine = Machine::start(
        HEAP.uninit().write([MaybeUninit::uninit(); HEAP_LEN]),
        others,
    );
    machine.spawner().spawn(node().expect("it runs once"));
    // Long enough for the log to be compacted.
    machine.run(200_000);
    let shown = [&SHOWN[0], &SHOWN[1]].map(|shown| shown.load(Ordering::Relaxed));
    assert!(
        shown[0] > 150 && shown[0].abs_diff(shown[1]) <= 1,
        "{shown:?}"
    );
    LIMITS.check();
    process::exit(0)
}
