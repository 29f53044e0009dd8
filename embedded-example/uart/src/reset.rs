//! Resets the chip after a panic or a HardFault, and tells the next boot why it has started.
//!
//! `probe-rs run` halts at a HardFault with the outputs on, unless you pass `--no-catch-hardfault`.

use core::fmt::Display;
use core::mem::MaybeUninit;
use core::panic::PanicInfo;

use cortex_m_rt::{ExceptionFrame, exception};
use embassy_rp::pac;
use embassy_rp::peripherals::WATCHDOG;
use embassy_rp::watchdog::Watchdog;
use raftbare_embedded::Note;

// Markers in the watchdog's scratch register 4, which survives a reset. A power cycle clears that register. So does the
// boot ROM, when it lets the watchdog time out to start new firmware.
const RUNNING: u32 = u32::from_be_bytes(*b"runs");
const PANICKED: u32 = u32::from_be_bytes(*b"pani");
const FAULTED: u32 = u32::from_be_bytes(*b"faul");

/// What the node was doing with the application's code. A reset does not clear this section.
#[unsafe(link_section = ".uninit.note")]
static mut NOTE: MaybeUninit<Note> = MaybeUninit::uninit();

pub fn leave_note(note: &Note) {
    // SAFETY: only the node's task uses this memory.
    unsafe { (&raw mut NOTE).cast::<Note>().write_volatile(*note) };
}

pub fn last_note() -> Note {
    // SAFETY: as above, and any bytes are a `Note`.
    unsafe { (&raw const NOTE).cast::<Note>().read_volatile() }
}

/// Returns the reason for this start. Call this once, before `embassy_rp::init` resets the UARTs.
pub fn take_reason() -> &'static str {
    let marker = pac::WATCHDOG.scratch4().read();
    pac::WATCHDOG.scratch4().write_value(RUNNING);
    let has_timed_out = pac::WATCHDOG.reason().read().timer();
    // A reset of the core alone, as by a debugger, keeps the watchdog's old reason, and leaves the UARTs running.
    let is_core_reset =
        pac::RESETS.reset_done().read().uart0() && pac::UART0.uartcr().read().uarten();
    match marker {
        PANICKED => "panic",
        FAULTED => "hardfault",
        RUNNING if has_timed_out && !is_core_reset => "watchdog",
        _ => "power",
    }
}

#[panic_handler]
fn panic(info: &PanicInfo<'_>) -> ! {
    crash(PANICKED, info)
}

#[exception]
unsafe fn HardFault(frame: &ExceptionFrame) -> ! {
    crash(FAULTED, &format_args!("HardFault at {:#010x}", frame.pc()))
}

/// Releases the outputs, logs the message, and resets the whole chip.
///
/// The outputs come first: if you have unplugged the probe since the boot, logging waits until the watchdog times out.
fn crash(marker: u32, message: &impl Display) -> ! {
    cortex_m::interrupt::disable();
    // This returns every pin to its reset state, an input with a pull-down, whichever peripheral has driven it.
    pac::RESETS.reset().modify(|held| {
        held.set_io_bank0(true);
        held.set_pads_bank0(true);
    });
    // Logging panics if the crash has interrupted the logger. Then the first marker stays, and nothing more is logged.
    if pac::WATCHDOG.scratch4().read() == RUNNING {
        pac::WATCHDOG.scratch4().write_value(marker);
        raftbare_embedded::log_panic(message);
    }
    // SAFETY: interrupts are off and this function does not return, so the owner of the watchdog does not run again.
    Watchdog::new(unsafe { WATCHDOG::steal() }).trigger_reset();
    loop {
        core::hint::spin_loop();
    }
}
