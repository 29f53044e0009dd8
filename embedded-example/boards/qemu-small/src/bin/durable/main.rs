//! Three nodes of `examples/durable` under power cuts. Node 1 runs on a chip with 20 kB of RAM.
//!
//! The image holds the whole node and this test. The simulated hardware and the history are outside of the chip's RAM.
#![no_std]
#![no_main]

extern crate alloc;

mod board;
mod flash;
mod history;
#[path = "../../../../../examples/durable/node.rs"]
mod node;
#[path = "../../../../../examples/durable/port.rs"]
mod port;
mod random;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem::MaybeUninit;

use qemu_small::{Limits, Machine, Program, elsewhere};
use semihosting::{println, process};
use static_cell::ConstStaticCell;

use board::Board;
use flash::Activity;
use history::History;
use raftbare::replica::Start;
use random::Random;

/// 5 % above the last release.
const LIMITS: Limits = Limits {
    statics: 4_290,
    heap: 7_710,
    stack: 6_670,
};

const HEAP_LEN: usize = 8 * 1024;

const SEED: u32 = 0x5eed_0001;

/// Each round cuts the power of one, two or all three boards.
const ROUNDS: u32 = 100;

struct Cluster {
    boards: [Board; 3],
    history: History,
}

/// The power cuts so far.
#[derive(Default)]
struct Cuts {
    all: u32,
    in_writes: u32,
    in_erases: u32,
}

#[embassy_executor::task]
async fn small_chip(cluster: &'static Cluster) {
    board::run(&cluster.boards, 0, &cluster.history).await;
}

#[cortex_m_rt::entry]
fn main() -> ! {
    static HEAP: ConstStaticCell<[MaybeUninit<u8>; HEAP_LEN]> =
        ConstStaticCell::new([MaybeUninit::uninit(); HEAP_LEN]);
    let mut machine = Machine::start(HEAP.take(), Vec::new);
    let cluster: &Cluster = elsewhere(|| {
        Box::leak(Box::new(Cluster {
            boards: [1, 2, 3].map(|id| Board::new(SEED + id)),
            history: History::new(),
        }))
    });
    let other =
        |index| -> Program { Box::pin(board::run(&cluster.boards, index, &cluster.history)) };
    machine.replace_others(|| Vec::from([other(1), other(2)]));
    spawn(&machine, cluster);

    for board in &cluster.boards {
        board.switch_on(Start::First);
    }
    wait_for_commands(&mut machine, &cluster.history, 1);
    let random = Random::new(SEED);
    let mut cuts = Cuts::default();
    for _ in 0..ROUNDS {
        play_round(&mut machine, cluster, &random, &mut cuts);
    }
    cluster.history.is_closed.set(true);
    machine.run(3_000);

    cluster.history.check_end();
    check_coverage(&cluster.history, &cuts);
    println!("the image takes {} bytes of flash", image_len());
    LIMITS.check();
    process::exit(0)
}

// Not inlined, so that the task's future is on the stack only during this call.
#[inline(never)]
fn spawn(machine: &Machine, cluster: &'static Cluster) {
    let task = small_chip(cluster).expect("it runs once");
    machine.spawner().spawn(task);
}

/// Cuts the power of some boards, restores it, and waits until the cluster commits again.
fn play_round(machine: &mut Machine, cluster: &Cluster, random: &Random, cuts: &mut Cuts) {
    let first = random.below(3) as usize;
    let count = [1, 1, 2, 3][random.below(4) as usize];
    for index in first..first + count {
        let board = &cluster.boards[index % 3];
        let moments = [Activity::Idle, Activity::Writing, Activity::Erasing];
        let moment = moments[random.below(3) as usize];
        // Without a quorum, the moment may never come.
        wait_until(machine, 1_000, || board.flash.activity.get() == moment);
        cuts.all += 1;
        match board.switch_off() {
            Activity::Idle => {}
            Activity::Writing => cuts.in_writes += 1,
            Activity::Erasing => cuts.in_erases += 1,
        }
    }
    // After a long outage, the leader has compacted the entries that the board lacks.
    machine.run(1 + random.below(2_500));
    for board in &cluster.boards {
        board.switch_on(Start::Later);
    }
    wait_for_commands(machine, &cluster.history, 1 + random.below(30) as usize);
}

fn wait_for_commands(machine: &mut Machine, history: &History, count: usize) {
    let wanted = history.acknowledged() + count;
    let has_committed = wait_until(machine, 10_000, || history.acknowledged() >= wanted);
    assert!(has_committed, "the cluster commits nothing");
}

/// Runs for at least a millisecond, and returns whether the condition came true in time.
fn wait_until(machine: &mut Machine, ms: u32, condition: impl Fn() -> bool) -> bool {
    (0..ms).any(|_| {
        machine.run(1);
        condition()
    })
}

/// The memory figures are peaks only if the small chip has had every role.
fn check_coverage(history: &History, cuts: &Cuts) {
    let small = &history.nodes[0];
    println!("{} commands were acknowledged", history.acknowledged());
    for (what, count) in [
        ("power cuts", cuts.all),
        ("power cuts in a write", cuts.in_writes),
        ("power cuts in an erase", cuts.in_erases),
        (
            "restarts of node 1 from a snapshot",
            small.restarts_from_snapshot.get(),
        ),
        (
            "snapshots that node 1 has received",
            small.snapshots_received.get(),
        ),
        ("snapshots that node 1 has sent", small.snapshots_sent.get()),
    ] {
        println!("{count} {what}");
        assert!(count >= 3, "too few {what}");
    }
}

/// The flash begins at address 0, and the initial values of the statics are the end of the image.
fn image_len() -> usize {
    unsafe extern "C" {
        static __sidata: u8;
        static __sdata: u8;
        static __edata: u8;
    }
    let data_len = (&raw const __edata).addr() - (&raw const __sdata).addr();
    (&raw const __sidata).addr() + data_len
}
