//! Measures the main stack, and guards the statics below it.
//!
//! esp-hal watches a single word, which most stack frames skip, and the boot loader has locked the PMP. So the debug
//! assistant watches the lowest sixteenth of the stack, and raises an interrupt at the first write. Its monitor of the stack
//! pointer would mistake the threads of esp-radio, whose stacks are in the heap, for an overflow.
//!
//! A frame that is larger than the guard can skip it, and within a critical section the overflow is reported only
//! afterwards.

use core::ops::Range;
use core::ptr;

use esp_hal::assist_debug::DebugAssist;
use esp_hal::interrupt::{InterruptHandler, Priority};
use esp_hal::peripherals::ASSIST_DEBUG;

/// The content of the stack words that were never used.
const PAINT: u32 = 0xcccc_cccc;

/// Stays unpainted below the stack pointer, for the functions that an unoptimized build calls while it paints.
const MARGIN: usize = 512;

/// The spare heap takes up to `MAX_SPARE` bytes of what the stack has beyond `KEPT`, as `stack.x` does on a Cortex-M.
const KEPT: usize = 96 * 1024;
const MAX_SPARE: usize = 16 * 1024;

unsafe extern "C" {
    /// The word that esp-hal watches, near the end of the stack.
    static __stack_chk_guard: u32;
    static _stack_end: u32;
    static _stack_start: u32;
}

/// Returns the addresses of the spare heap, below the guard.
pub(crate) fn spare() -> Range<usize> {
    let start = (&raw const __stack_chk_guard).addr() + 4;
    let room = ((&raw const _stack_start).addr() - start).saturating_sub(KEPT);
    start..start + room.min(MAX_SPARE) / 1024 * 1024
}

/// Returns the addresses of the guard, and of the usable stack above it.
fn regions() -> (Range<usize>, Range<usize>) {
    let bottom = match spare() {
        spare if spare.is_empty() => (&raw const _stack_end).addr(),
        spare => spare.end,
    };
    let top = (&raw const _stack_start).addr();
    let limit = (bottom + (top - bottom) / 16).next_multiple_of(4);
    (bottom..limit, limit..top)
}

/// Paints the unused stack, and calls `on_overflow` at a write to the guard.
pub(crate) fn guard(assistant: ASSIST_DEBUG<'static>, on_overflow: extern "C" fn()) {
    let (guard, usable) = regions();
    let pointer: usize;
    // SAFETY: this only copies a register.
    unsafe { core::arch::asm!("mv {}, sp", out(reg) pointer) };
    for address in (usable.start..pointer - MARGIN).step_by(4) {
        // SAFETY: the address is within the stack, below all frames.
        unsafe { ptr::with_exposed_provenance_mut::<u32>(address).write_volatile(PAINT) };
    }
    let mut assistant = DebugAssist::new(assistant);
    assistant.enable_region0_monitor(guard.start as u32, guard.end as u32 - 1, false, true);
    assistant.set_interrupt_handler(InterruptHandler::new(on_overflow, Priority::max()));
}

/// Returns whether anything has written to the guard.
pub(crate) fn has_overflowed() -> bool {
    // SAFETY: this only reads a flag.
    DebugAssist::new(unsafe { ASSIST_DEBUG::steal() }).is_region0_monitor_interrupt_set()
}

/// Returns the number of bytes above the guard that were never used.
pub(crate) fn free() -> usize {
    let is_painted = |&address: &usize| {
        // SAFETY: the address is within the stack, which is readable memory.
        unsafe { ptr::with_exposed_provenance::<u32>(address).read_volatile() == PAINT }
    };
    let (_, usable) = regions();
    usable.step_by(4).take_while(is_painted).count() * 4
}
