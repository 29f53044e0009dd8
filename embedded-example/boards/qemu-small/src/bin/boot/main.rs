//! A node boots from a log of every length with the heap of a board, and needs no more of that heap than while it runs.
//!
//! Node 1 leads a cluster of two. Its state is full, and its commands have the maximum length.
#![no_std]
#![no_main]

extern crate alloc;

#[path = "../../../../common/src/heap.rs"]
#[expect(unreachable_pub, reason = "`board-common` exports it")]
mod heap;
mod notes;
mod settings;

use alloc::vec::Vec;
use core::mem::MaybeUninit;

use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_sync::pipe::Pipe;
use embassy_sync::signal::Signal;
use qemu_small::{Flash, Machine, Wire, elsewhere, heap_free, take_heap_peak};
use raftbare_embedded::Board;
use raftbare_embedded::node::OPTIONS;
use raftbare_embedded::store::{Layout, Store};
use semihosting::{println, process};
use static_cell::StaticCell;

use heap::HEAP_LEN;
use notes::NotesFirmware;
use settings::SettingsFirmware;

/// The smallest heap that `docs/guides/boards.md` recommends for a service.
const SMALL_HEAP: usize = 24 * 1024;

const HEARTBEAT_MS: u64 = 25;

static WIRES: [Wire; 2] = [const { Pipe::new() }; 2];
static POWER_CUT: Signal<CriticalSectionRawMutex, ()> = Signal::new();

/// A firmware whose state contains a counter.
trait Firmware {
    /// Starts both nodes.
    fn start(&mut self, machine: &mut Machine);
    /// Creates the cluster, and fills its state.
    fn fill(&mut self, machine: &mut Machine);
    /// Sets the counter, and waits for the commit.
    fn write(&mut self, machine: &mut Machine, counter: u32);
    /// Appends the same command to the log, and does not wait. Returns `false` if the node is too busy for that.
    fn submit(&mut self, machine: &mut Machine, counter: u32) -> bool;
    /// Checks that the state is complete, and returns the counter.
    fn read(&mut self, machine: &mut Machine) -> u32;
    /// Clears the memory that a power cut clears outside of the tasks.
    fn release(&mut self);
}

/// The board of the node with this ID.
struct Chip(u8);

impl Board for Chip {
    fn image_id(&self) -> Option<u32> {
        None
    }

    fn heap_free(&self) -> usize {
        match self.0 {
            1 => heap_free(),
            _ => usize::MAX,
        }
    }
}

impl Chip {
    fn ports(&self) -> [(&'static Wire, &'static Wire); 1] {
        let at = usize::from(self.0);
        [(&WIRES[at - 1], &WIRES[at % 2])]
    }

    fn store(&self) -> Store<Flash> {
        let layout = Layout {
            start: 0,
            sector_len: 4096,
            log_sectors: 4,
            snapshot_sectors: 1,
        };
        Store::new(Flash::of(self.0), layout)
    }

    /// Node 2 times out later, so node 1 always leads.
    fn election_ms(&self) -> u64 {
        match self.0 {
            1 => 40,
            _ => 120,
        }
    }
}

/// A firmware under test, with its peak use of the heap.
struct Run<'a, F> {
    machine: &'a mut Machine,
    firmware: F,
    /// The free heap while node 1 is off.
    heap: usize,
    booting: usize,
    running: usize,
}

impl<F: Firmware> Run<'_, F> {
    fn power_off(&mut self) {
        self.running = self.running.max(take_heap_peak());
        POWER_CUT.signal(());
        self.machine.replace_others(Vec::new);
        self.machine.run(1);
        self.firmware.release();
        WIRES.iter().for_each(Wire::clear);
        // That wakes the finished task, which cannot be spawned while it is queued.
        self.machine.run(1);
        assert_eq!(heap_free(), self.heap, "a boot begins with an empty heap");
        take_heap_peak();
    }

    fn boot(&mut self, counter: u32) {
        self.firmware.start(self.machine);
        assert_eq!(self.firmware.read(self.machine), counter);
        self.booting = self.booting.max(take_heap_peak());
    }

    /// Returns the flashes of both nodes after each write, for a whole interval between two snapshots.
    fn record(&mut self) -> Vec<(u32, [Vec<u8>; 2])> {
        let interval = OPTIONS.snapshot_after as u32;
        let mut images = Vec::new();
        Flash::erase_all();
        self.firmware.start(self.machine);
        self.firmware.fill(self.machine);
        for counter in 0..2 * interval {
            self.firmware.write(self.machine, counter);
            // From here on, the snapshot contains the full state.
            if counter >= interval {
                elsewhere(|| images.push((counter, [1, 2].map(|id| Flash::of(id).image()))));
            }
        }
        self.power_off();
        images
    }

    fn check(&mut self) {
        for (counter, [one, two]) in self.record() {
            Flash::of(1).restore(&one);
            Flash::of(2).restore(&two);
            self.boot(counter);
            // Only uncommitted entries take the log beyond the next snapshot, up to its limit.
            self.machine.replace_others(Vec::new);
            let limit = counter + OPTIONS.max_uncommitted as u32;
            let mut last = counter;
            while last < limit && self.firmware.submit(self.machine, last + 1) {
                last += 1;
            }
            // With a full state in the smallest heap, the last ones can meet the reserve.
            assert!(last + 2 >= limit, "{} writes were refused", limit - last);
            self.power_off();
            self.boot(last);
            self.power_off();
        }
    }
}

fn check(machine: &mut Machine, name: &str, heap: usize, firmware: impl Firmware) {
    let _unavailable = core::hint::black_box(Vec::<u8>::with_capacity(HEAP_LEN - heap));
    let mut run = Run {
        machine,
        firmware,
        heap,
        booting: 0,
        running: 0,
    };
    take_heap_peak();
    run.check();
    let [booting, running] = [run.booting, run.running].map(|used| used + heap - HEAP_LEN);
    println!("{name}: {booting} of {heap} bytes to boot, {running} to run");
    assert!(booting <= running, "a boot needs more heap than running");
}

#[cortex_m_rt::entry]
fn main() -> ! {
    static HEAP: StaticCell<[MaybeUninit<u8>; HEAP_LEN]> = StaticCell::new();
    let heap = HEAP.uninit().write([MaybeUninit::uninit(); HEAP_LEN]);
    let machine = &mut Machine::start(heap, Vec::new);
    check(machine, "settings", HEAP_LEN, SettingsFirmware);
    // Long notes fill the flash first, short ones the heap.
    check(machine, "long notes", HEAP_LEN, NotesFirmware::new(60));
    check(machine, "short notes", HEAP_LEN, NotesFirmware::new(1));
    check(machine, "short notes", SMALL_HEAP, NotesFirmware::new(1));
    process::exit(0)
}
