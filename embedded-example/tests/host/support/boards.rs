//! Boards in one process, on a time of their own: what they do, in which order, is the same in every run.

use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard};
use std::task::{Context, Wake, Waker};

use embassy_time::{Duration, MockDriver, Timer};
use embedded_storage_async::nor_flash::{ErrorType, NorFlash, ReadNorFlash};
use raftbare_embedded::store::{Layout, Store};

use super::nor::{Misuse, Nor};
use super::random::Random;
use super::wire::Wire;

/// Bytes in a millisecond at 115,200 baud.
pub(crate) const RATE: usize = 11;

const LAYOUT: Layout = Layout {
    start: 0,
    sector_len: 4096,
    log_sectors: 4,
    snapshot_sectors: 1,
};

type Flash = Nor<4, 4096>;

/// Works as long as a real one.
pub(crate) struct Slow(pub(crate) Flash);

impl ErrorType for Slow {
    type Error = Misuse;
}

impl ReadNorFlash for Slow {
    const READ_SIZE: usize = 1;

    async fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Misuse> {
        self.0.read(offset, bytes).await
    }

    fn capacity(&self) -> usize {
        self.0.capacity()
    }
}

impl NorFlash for Slow {
    const WRITE_SIZE: usize = Flash::WRITE_SIZE;
    const ERASE_SIZE: usize = Flash::ERASE_SIZE;

    async fn erase(&mut self, from: u32, to: u32) -> Result<(), Misuse> {
        Timer::after(Duration::from_millis(45)).await;
        self.0.erase(from, to).await
    }

    async fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Misuse> {
        Timer::after(Duration::from_micros(400)).await;
        self.0.write(offset, bytes).await
    }
}

#[derive(Default)]
struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// The program of a board: all of its tasks.
pub(crate) type Program = Pin<Box<dyn Future<Output = ()>>>;

/// The parts of a board that a program uses.
pub(crate) struct Parts {
    pub(crate) id: u8,
    pub(crate) seed: u64,
    pub(crate) ports: [(Wire, Wire); 2],
    pub(crate) store: Store<Slow>,
}

struct Board {
    program: Option<Program>,
    flag: Arc<Flag>,
    flash: Flash,
    lives: u64,
}

/// A wire between two boards: the ports, and both directions.
struct Cable {
    ends: [(usize, usize); 2],
    ways: [Wire; 2],
    is_cut: bool,
}

/// Boards with two ports each, in a ring: each is wired to the next, and the last one to the first.
pub(crate) struct Boards {
    boards: Vec<Board>,
    cables: Vec<Cable>,
    pub(crate) random: Random,
    /// How many bits come through between two that do not; 0 if all do.
    pub(crate) bits_per_error: usize,
    /// For the boards that start from now on. Each flash has eleven sectors.
    pub(crate) layout: Layout,
    seed: u64,
    _clock: MutexGuard<'static, ()>,
}

impl Boards {
    /// A number of boards without power, and with empty flashes.
    pub(crate) fn new(count: usize, seed: u64) -> Self {
        let clock = super::clock();
        let cables = (0..count).map(|at| Cable {
            ends: [(at, 1), ((at + 1) % count, 0)],
            ways: [Wire::default(), Wire::default()],
            is_cut: false,
        });
        let board = || Board {
            program: None,
            flag: Arc::default(),
            flash: Flash::erased(LAYOUT.sectors()),
            lives: 0,
        };
        Self {
            boards: (0..count).map(|_| board()).collect(),
            cables: cables.collect(),
            random: Random::new(seed),
            bits_per_error: 0,
            layout: LAYOUT,
            seed,
            _clock: clock,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.boards.len()
    }

    pub(crate) fn is_on(&self, id: usize) -> bool {
        self.boards[id - 1].program.is_some()
    }

    /// Switches a board on, which begins with `start`.
    pub(crate) fn power_on(&mut self, id: usize, start: impl FnOnce(Parts) -> Program) {
        let ports = [0, 1].map(|port| self.port(id - 1, port));
        let board = &mut self.boards[id - 1];
        board.lives += 1;
        board.program = Some(start(Parts {
            id: u8::try_from(id).expect("there are few boards"),
            seed: self.seed ^ board.lives << 8 ^ id as u64,
            ports,
            store: Store::new(Slow(board.flash.clone()), self.layout),
        }));
        board.flag.0.store(true, Ordering::Relaxed);
    }

    pub(crate) fn power_off(&mut self, id: usize) {
        self.boards[id - 1].program = None;
        for cable in &self.cables {
            for (end, way) in cable.ends.iter().zip(&cable.ways) {
                if end.0 == id - 1 {
                    way.clear();
                }
            }
        }
    }

    /// Returns a copy of the flash of a board.
    pub(crate) fn image(&self, id: usize) -> Vec<u8> {
        self.boards[id - 1].flash.bytes()
    }

    /// Returns a number that rises with each write and each erase at any board.
    pub(crate) fn flash_steps(&self) -> usize {
        self.boards
            .iter()
            .map(|it| it.flash.0.borrow().steps.len())
            .sum()
    }

    pub(crate) fn write_image(&mut self, id: usize, image: Vec<u8>) {
        self.boards[id - 1].flash = Flash::holding(image);
    }

    /// Flips a bit in the first occurrence of these bytes in the flash of a running board.
    pub(crate) fn damage(&mut self, id: usize, pattern: &[u8]) {
        let bytes = &mut self.boards[id - 1].flash.0.borrow_mut().bytes;
        let at = bytes.windows(pattern.len()).position(|it| it == pattern);
        bytes[at.expect("the flash has these bytes")] ^= 1;
    }

    /// Flips a bit of the byte at this address in the flash of a running board.
    pub(crate) fn flip(&mut self, id: usize, address: usize) {
        self.boards[id - 1].flash.0.borrow_mut().bytes[address] ^= 1 << (address % 8);
    }

    /// Returns the addresses in the flash of a board whose bytes are not erased.
    pub(crate) fn programmed(&self, id: usize) -> Vec<usize> {
        let image = self.image(id);
        (0..image.len())
            .filter(|&address| image[address] != 0xff)
            .collect()
    }

    /// Lets a day pass, of which the boards run only the last `ms` milliseconds.
    pub(crate) fn skip_day(&mut self, ms: u64) {
        self.skip(24 * 3_600_000, ms);
    }

    /// Lets `total_ms` milliseconds pass, of which the boards run only the last `ms`.
    pub(crate) fn skip(&mut self, total_ms: u64, ms: u64) {
        MockDriver::get().advance(Duration::from_millis(total_ms - ms));
        self.run(ms);
    }

    /// Takes the flash out of a board, and puts an empty one in.
    pub(crate) fn replace_flash(&mut self, id: usize) {
        self.boards[id - 1].flash = Flash::erased(LAYOUT.sectors());
    }

    /// The reader and the writer of a port.
    fn port(&self, at: usize, port: usize) -> (Wire, Wire) {
        let find = |cable: &Cable| {
            let end = cable.ends.iter().position(|&end| end == (at, port))?;
            Some((cable.ways[1 - end].clone(), cable.ways[end].clone()))
        };
        self.cables
            .iter()
            .find_map(find)
            .expect("each port has a wire")
    }

    pub(crate) fn set_cut(&mut self, one: usize, other: usize, is_cut: bool) {
        for cable in &mut self.cables {
            let mut ends = cable.ends.map(|(at, _)| at + 1);
            ends.sort_unstable();
            if ends == [one.min(other), one.max(other)] {
                cable.is_cut = is_cut;
            }
        }
    }

    /// Lets a millisecond pass on the wires. [`poll`](Self::poll) each board after that.
    pub(crate) fn advance(&mut self) {
        MockDriver::get().advance(Duration::from_millis(1));
        for cable in &self.cables {
            for way in &cable.ways {
                way.carry(RATE, self.bits_per_error, cable.is_cut, &mut self.random);
            }
        }
    }

    /// Runs a board as long as there is something to do at this moment.
    pub(crate) fn poll(&mut self, id: usize) {
        let board = &mut self.boards[id - 1];
        let waker = Waker::from(board.flag.clone());
        let mut context = Context::from_waker(&waker);
        while board.flag.0.swap(false, Ordering::Relaxed) {
            let Some(program) = &mut board.program else {
                return;
            };
            let _ = program.as_mut().poll(&mut context);
        }
    }

    /// Lets a number of milliseconds pass.
    pub(crate) fn run(&mut self, ms: u64) {
        for _ in 0..ms {
            self.advance();
            (1..=self.len()).for_each(|id| self.poll(id));
        }
    }
}
