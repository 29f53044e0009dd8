//! The parts of QEMU's mps2-an385 for a firmware: [`start`].
#![no_std]

mod clock;
mod executor;
pub mod flash;
mod register;
pub mod uart;
mod watchdog;

use embassy_executor::Spawner;
use raftbare_embedded::Board;
use raftbare_embedded::watchdog::checked_ms;
use static_cell::StaticCell;

use executor::Executor;
use register::Register;

/// The address at which QEMU's loader writes the node ID, a seed and the slowdown. It is above the used memory.
const STRAPS: usize = 0x2010_0000;

/// The watchdog, and the memory figures.
pub struct Machine {
    watchdog_ms: u32,
    start_reason: &'static str,
}

impl Board for Machine {
    fn feed(&self) {
        watchdog::feed();
    }

    fn watchdog_ms(&self) -> Option<u32> {
        Some(self.watchdog_ms)
    }

    fn heap_free(&self) -> usize {
        board_common::heap_free()
    }

    /// This machine runs only the settings firmware and the witness.
    fn image_id(&self) -> Option<u32> {
        None
    }

    fn stack_free(&self) -> usize {
        board_common::stack_free()
    }

    fn start_reason(&self) -> &'static str {
        self.start_reason
    }
}

/// Starts the heap, the clock and the watchdog, then runs the tasks that `spawn` starts. Call this once, before
/// anything else.
pub fn start(spawn: impl FnOnce(Spawner, Machine)) -> ! {
    run(watchdog::DEFAULT_MS, spawn)
}

/// Like [`start`], with a watchdog period of `MS` milliseconds, 1,000 to 8,000, in place of ten seconds.
pub fn start_with_watchdog<const MS: u32>(spawn: impl FnOnce(Spawner, Machine)) -> ! {
    run(checked_ms::<MS>(), spawn)
}

fn run(watchdog_ms: u32, spawn: impl FnOnce(Spawner, Machine)) -> ! {
    let start_reason = board_common::start();
    clock::start();
    watchdog::start(watchdog_ms);
    static EXECUTOR: StaticCell<Executor> = StaticCell::new();
    let executor = EXECUTOR.init(Executor::new());
    let machine = Machine {
        watchdog_ms,
        start_reason,
    };
    executor.run(|spawner| spawn(spawner, machine))
}

/// Returns the node ID and a seed.
pub fn straps() -> [u32; 2] {
    // SAFETY: memory that the loader has written to, and nothing else uses.
    [0, 4].map(|offset| unsafe { Register::at(STRAPS + offset) }.read())
}

/// Returns the factor by which a node should stretch its Raft timers, so that the host keeps up with the whole cluster.
pub fn slowdown() -> u64 {
    // SAFETY: as for the other straps. It is zero unless the loader has written it.
    let strap = unsafe { Register::at(STRAPS + 8) }.read();
    u64::from(strap.max(1))
}

macro_rules! interrupts {
    ($($name:ident = $number:literal,)*) => {
        /// The interrupts that are used.
        #[derive(Clone, Copy)]
        #[allow(
            non_camel_case_types,
            clippy::upper_case_acronyms,
            reason = "the names that the linker knows"
        )]
        pub(crate) enum Interrupt {
            $($name = $number,)*
        }

        unsafe extern "C" {
            $(fn $name();)*
        }

        /// The vector table of the device, behind that of the core.
        #[unsafe(link_section = ".vector_table.interrupts")]
        #[unsafe(no_mangle)]
        static __INTERRUPTS: [Option<unsafe extern "C" fn()>; 22] = {
            let mut table: [Option<unsafe extern "C" fn()>; 22] = [None; 22];
            $(table[$number] = Some($name);)*
            table
        };
    };
}

interrupts! {
    UART0_RX = 0,
    UART0_TX = 1,
    UART1_RX = 2,
    UART1_TX = 3,
    UART2_RX = 4,
    UART2_TX = 5,
    DUALTIMER = 10,
    UART3_RX = 18,
    UART3_TX = 19,
    UART4_RX = 20,
    UART4_TX = 21,
}

// SAFETY: the numbers are those of the machine.
unsafe impl cortex_m::interrupt::InterruptNumber for Interrupt {
    fn number(self) -> u16 {
        self as u16
    }
}

impl Interrupt {
    /// Unmasks the interrupt.
    fn enable(self) {
        // SAFETY: no critical section relies on its mask.
        unsafe { cortex_m::peripheral::NVIC::unmask(self) };
    }
}
