//! A chip with little RAM, in QEMU: its memory ends where that of such a chip does.
//!
//! The other nodes of its cluster run on the same machine, with a heap and a stack of their own.
#![no_std]

extern crate alloc;

mod flash;
mod memory;

pub use flash::Flash;
pub use memory::{Limits, elsewhere, heap_free, set_spare_heap, spare_heap_free, take_heap_peak};

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem::MaybeUninit;
use core::pin::Pin;
use core::task::{Context, Poll, Waker};

use embassy_executor::Spawner;
use embassy_executor::raw::Executor;
use embassy_futures::poll_once;
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_sync::pipe::Pipe;
use embassy_time::{Duration, MockDriver};
use static_cell::StaticCell;

/// One direction of a wire, with the buffer of a UART.
pub type Wire = Pipe<CriticalSectionRawMutex, 64>;

/// The firmware of another node.
pub type Program = Pin<Box<dyn Future<Output = ()>>>;

/// All nodes, in simulated time.
pub struct Machine {
    executor: &'static Executor,
    others: Vec<Program>,
}

/// All tasks are polled anyway.
#[unsafe(export_name = "__pender")]
fn pend(_: *mut ()) {}

impl Machine {
    /// Gives the small chip its heap, and starts the other nodes.
    ///
    /// # Panics
    ///
    /// If it is called again.
    pub fn start<const HEAP_LEN: usize>(
        heap: &'static mut [MaybeUninit<u8>; HEAP_LEN],
        others: impl FnOnce() -> Vec<Program>,
    ) -> Self {
        static EXECUTOR: StaticCell<Executor> = StaticCell::new();
        memory::start(heap);
        Flash::erase_all();
        Self {
            executor: EXECUTOR.init(Executor::new(core::ptr::null_mut())),
            others: elsewhere(others),
        }
    }

    /// Switches the other nodes off, and starts these.
    pub fn replace_others(&mut self, others: impl FnOnce() -> Vec<Program>) {
        elsewhere(|| self.others = others());
    }

    /// Starts tasks on the small chip.
    pub fn spawner(&self) -> Spawner {
        self.executor.spawner()
    }

    /// Lets a number of milliseconds pass.
    pub fn run(&mut self, ms: u32) {
        for _ in 0..ms {
            MockDriver::get().advance(Duration::from_millis(1));
            // Several rounds, so that requests and their responses can cross the wires.
            for _ in 0..8 {
                // SAFETY: the executor is polled only here, and never reentrantly.
                unsafe { self.executor.poll() };
                elsewhere(|| {
                    let mut context = Context::from_waker(Waker::noop());
                    for other in &mut self.others {
                        let _ = other.as_mut().poll(&mut context);
                    }
                });
            }
        }
    }

    /// Advances the time until a future completes.
    pub fn wait<T>(&mut self, mut future: Pin<&mut impl Future<Output = T>>) -> T {
        loop {
            if let Poll::Ready(value) = poll_once(future.as_mut()) {
                return value;
            }
            self.run(1);
        }
    }
}
