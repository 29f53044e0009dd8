//! Resets the chip after a panic, a CPU exception or a stack overflow, and tells the next boot why.

use core::fmt::{self, Write as _};

use esp_hal::rtc_cntl::SocResetReason;
use esp_hal::system::{reset_reason, software_reset};

use crate::stack;

/// The reason for the last reset by this module.
struct Record {
    mark: u32,
    len: usize,
    text: [u8; 64],
}

// SAFETY: any bytes are a valid value.
unsafe impl esp_hal::Persistable for Record {}

#[esp_hal::ram(unstable(rtc_fast, persistent))]
static mut RECORD: Record = Record {
    mark: 0,
    len: 0,
    text: [0; 64],
};

/// The value of `mark` while the record is valid.
const VALID: u32 = 0x7061_6e21;

/// Returns the reason for the last reset. Call this once.
pub(crate) fn take_reason() -> &'static str {
    let record = &raw mut RECORD;
    // SAFETY: only this function and `record`, which runs alone before a reset, use the record.
    let record = unsafe { &mut *record };
    let is_valid = core::mem::take(&mut record.mark) == VALID;
    match reset_reason() {
        Some(SocResetReason::ChipPowerOn | SocResetReason::SysBrownOut) => "power",
        Some(SocResetReason::CoreMwdt0) => "watchdog",
        Some(SocResetReason::CoreSw) if is_valid => {
            let text = record.text.get(..record.len).unwrap_or_default();
            str::from_utf8(text).unwrap_or("panic")
        }
        _ => "reset",
    }
}

/// Resets the chip. The next boot reports `reason`.
fn restart(reason: fmt::Arguments<'_>) -> ! {
    record(reason);
    software_reset()
}

/// Turns interrupts off for good, and records `reason` for the next boot.
fn record(reason: fmt::Arguments<'_>) {
    let record = &raw mut RECORD;
    // SAFETY: the instruction turns interrupts off, so nothing else runs.
    let record = unsafe {
        core::arch::asm!("csrci mstatus, 8");
        &mut *record
    };
    record.mark = VALID;
    record.len = 0;
    // A text that is too long is truncated.
    let _ = record.write_fmt(reason);
}

/// The entry of all CPU exceptions. It replaces that of esp-hal, which panics and so loses the address.
#[unsafe(no_mangle)]
#[unsafe(naked)]
#[unsafe(link_section = ".trap.rust")]
extern "C" fn _start_trap() -> ! {
    // The stack pointer may be the cause, and nothing on the stack is needed again.
    core::arch::naked_asm!("la sp, _stack_start", "csrr a0, mepc", "tail {}", sym on_exception)
}

extern "C" fn on_exception(address: usize) -> ! {
    // In a critical section, an overflow can cause an exception before its interrupt is served.
    if stack::has_overflowed() {
        on_stack_overflow();
    }
    restart(format_args!("hardfault:{address:#010x}"))
}

pub(crate) extern "C" fn on_stack_overflow() {
    restart(format_args!("stack-overflow"))
}

#[cfg(not(feature = "custom-panic-handler"))]
#[panic_handler]
fn panic(info: &core::panic::PanicInfo<'_>) -> ! {
    use core::sync::atomic::{AtomicBool, Ordering::Relaxed};

    static HAS_PANICKED: AtomicBool = AtomicBool::new(false);
    // Logging panics too if the first panic has interrupted the logger. The first reason is the one to keep.
    if !HAS_PANICKED.load(Relaxed) {
        HAS_PANICKED.store(true, Relaxed);
        match info.location() {
            Some(location) => {
                let file = location.file().rsplit(['/', '\\']).next().unwrap_or("");
                record(format_args!("panic:{file}:{}", location.line()));
            }
            None => record(format_args!("panic")),
        }
        raftbare_embedded::log_panic(info);
    }
    software_reset()
}

impl fmt::Write for Record {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for &byte in text.as_bytes() {
            *self.text.get_mut(self.len).ok_or(fmt::Error)? = byte;
            self.len += 1;
        }
        Ok(())
    }
}
