//! A service with a store and two serial links, on a chip with 64 kB of RAM. Two other nodes complete its cluster.
#![no_std]
#![no_main]

extern crate alloc;

use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;
use core::mem::MaybeUninit;
use core::pin::pin;

use embassy_futures::select::select;
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_sync::pipe::Pipe;
use embassy_sync::signal::Signal;
use qemu_small::{Flash, Limits, Machine, Program, Wire, heap_free};
use raftbare_embedded::Board;
use raftbare_embedded::service::{Config, Error, Service};
use raftbare_embedded::store::{Layout, Store};
use semihosting::process;
use static_cell::StaticCell;

#[path = "../../../../examples/locks/locks.rs"]
#[expect(dead_code, reason = "there is no pump")]
mod locks;

use locks::{Command, Locks};

/// 5 % above the last release.
const LIMITS: Limits = Limits {
    statics: 14_700,
    heap: 16_640,
    stack: 15_100,
};

/// Of these, 8 kB are the reserve below which a node takes no more requests.
const HEAP_LEN: usize = 24 * 1024;

const LAYOUT: Layout = Layout {
    start: 0,
    sector_len: 4096,
    log_sectors: 4,
    snapshot_sectors: 1,
};

static LOCKS: Service<Locks> = Service::new();

/// A ring of three: the wires between a node and the next, in both directions.
static WIRES: [[Wire; 2]; 3] = [const { [const { Pipe::new() }; 2] }; 3];

static POWER_CUT: Signal<CriticalSectionRawMutex, ()> = Signal::new();

struct Chip;

impl Board for Chip {
    fn image_id(&self) -> Option<u32> {
        None
    }

    fn heap_free(&self) -> usize {
        heap_free()
    }
}

struct Other;

impl Board for Other {
    fn image_id(&self) -> Option<u32> {
        None
    }

    fn heap_free(&self) -> usize {
        usize::MAX
    }
}

async fn run(locks: &Service<Locks>, id: u8, board: impl Board) {
    let config = Config::new(id, u64::from(id)).first_nodes(&[1, 2, 3]);
    let [next, last] = [id - 1, (id + 1) % 3].map(|at| &WIRES[usize::from(at)]);
    let ports = [(&next[1], &next[0]), (&last[0], &last[1])];
    let store = Store::new(Flash::of(id), LAYOUT);
    locks.run(config, ports, store, board).await
}

#[embassy_executor::task]
async fn node() {
    select(run(&LOCKS, 1, Chip), POWER_CUT.wait()).await;
}

#[cortex_m_rt::entry]
fn main() -> ! {
    static HEAP: StaticCell<[MaybeUninit<u8>; HEAP_LEN]> = StaticCell::new();
    let other = |id| -> Program { Box::pin(run(Box::leak(Box::new(Service::new())), id, Other)) };
    let others = || Vec::from([other(2), other(3)]);
    let mut machine = Machine::start(
        HEAP.uninit().write([MaybeUninit::uninit(); HEAP_LEN]),
        others,
    );
    // The second boot begins with a full store.
    for boot in 1..=2 {
        machine
            .spawner()
            .spawn(node().expect("it runs once at a time"));
        for number in 0..250 {
            let take = Command::Take {
                lock: format!("lock {}", number % 10),
                owner: "a board with a long name".into(),
                lease_ms: 60_000,
            };
            let answer = machine.wait(pin!(LOCKS.write(take)));
            assert_eq!(answer, Ok(true), "write {number} of boot {boot}");
        }
        LIMITS.check();
        POWER_CUT.signal(());
        machine.run(1);
    }
    fill_the_heap(&mut machine);
    process::exit(0)
}

/// The node is a cluster of its own now, so that it leads. Its heap is full long before its flash.
fn fill_the_heap(machine: &mut Machine) {
    let take = |number| Command::Take {
        lock: format!("{number:03}"),
        owner: "me".into(),
        lease_ms: 1 << 40,
    };
    let mut len = 0;
    for _boot in 0..2 {
        machine
            .spawner()
            .spawn(node().expect("it runs once at a time"));
        for id in [2, 3] {
            assert_eq!(machine.wait(pin!(LOCKS.remove_node(id))), Ok(()));
        }
        for _ in 0..150 {
            match machine.wait(pin!(LOCKS.write(take(len)))) {
                Ok(_) => len += 1,
                Err(error) => assert_eq!(error, Error::StateTooLong),
            }
            assert_eq!(machine.wait(pin!(LOCKS.write(take(0)))), Ok(true));
        }
        machine.run(2_000);
        let usage = LOCKS.status().usage;
        assert!(
            usage.is_nearly_full() && usage.bytes < usage.max_bytes / 2,
            "{usage}"
        );
        let release = Command::Release {
            lock: "001".into(),
            owner: "me".into(),
        };
        assert_eq!(machine.wait(pin!(LOCKS.write(release))), Ok(true));
        POWER_CUT.signal(());
        machine.run(1);
    }
}
