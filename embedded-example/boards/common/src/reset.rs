//! Resets the board, also after a HardFault, and leaves the reason for the next boot.

use core::arch::naked_asm;
use core::fmt::{self, Write as _};
use core::mem::MaybeUninit;

use cortex_m::peripheral::SCB;
use cortex_m_rt::ExceptionFrame;

/// The reason for the last reset. It survives a reset; after a power cut it contains random bytes.
struct ResetRecord {
    mark: u32,
    len: usize,
    text: [u8; 64],
}

#[unsafe(link_section = ".uninit.note")]
static mut RESET_RECORD: MaybeUninit<ResetRecord> = MaybeUninit::uninit();

/// The value of `mark` while the record is valid.
const VALID: u32 = 0x7061_6e21;

/// Resets the whole chip, which releases its outputs.
static mut RESET_CHIP: fn() -> ! = SCB::sys_reset;

pub(crate) fn set_chip_reset(reset_chip: fn() -> !) {
    // SAFETY: this runs at boot, on one core, and a word is written atomically.
    unsafe { RESET_CHIP = reset_chip };
}

/// Returns the reason that [`restart`] has recorded, or `power`.
pub(crate) fn take_reason() -> &'static str {
    let record: *mut ResetRecord = (&raw mut RESET_RECORD).cast();
    // SAFETY: only this function and the panic handler, which runs alone, use the record. Any bytes are a valid value.
    let record = unsafe { &mut *record };
    if core::mem::take(&mut record.mark) != VALID {
        return "power";
    }
    let text = record.text.get(..record.len).unwrap_or_default();
    str::from_utf8(text).unwrap_or("panic")
}

/// Resets the board. The next boot reports `reason`.
pub fn restart(reason: fmt::Arguments<'_>) -> ! {
    record(reason);
    reset_chip()
}

/// Turns interrupts off for good, and records `reason` for the next boot.
pub(crate) fn record(reason: fmt::Arguments<'_>) {
    cortex_m::interrupt::disable();
    // SAFETY: interrupts are off, so nothing else runs.
    let record = unsafe { &mut *(&raw mut RESET_RECORD).cast::<ResetRecord>() };
    record.mark = VALID;
    record.len = 0;
    // A text that is too long is truncated.
    let _ = record.write_fmt(reason);
}

pub(crate) fn reset_chip() -> ! {
    // SAFETY: the value changes only at boot.
    let reset_chip = unsafe { RESET_CHIP };
    reset_chip()
}

/// The stack that [`report_fault`] needs, in bytes. With less, a fault counts as a stack overflow.
const HANDLER_STACK: usize = 512;

/// `fault.x` installs this, unless the firmware has its own handler. It is assembly because the stack may be unusable.
#[unsafe(naked)]
#[unsafe(no_mangle)]
extern "C" fn board_hard_fault() -> ! {
    naked_asm!(
        "mov r0, sp",
        "ldr r1, =_stack_end + {margin}",
        "cmp r0, r1",
        "bhs 2f",
        "ldr r0, =_stack_start",
        "mov sp, r0",
        "bl {overflow}",
        // Bit 2 of the link register says that the exception frame is on the process stack.
        "2: mov r1, lr",
        "lsls r1, r1, #29",
        "bpl 3f",
        "mrs r0, psp",
        "3: bl {fault}",
        ".ltorg",
        margin = const HANDLER_STACK,
        overflow = sym report_overflow,
        fault = sym report_fault,
    )
}

extern "C" fn report_overflow() -> ! {
    restart(format_args!("stack-overflow"))
}

extern "C" fn report_fault(frame: &ExceptionFrame) -> ! {
    // Armv8-M refuses a frame that would pass the stack limit, so the stack pointer can be far above the limit. Armv6-M,
    // which has no atomics, lacks the status register.
    #[cfg(target_has_atomic = "32")]
    {
        const STKOF: u32 = 1 << 20;
        // SAFETY: reading this register has no side effect.
        if unsafe { (*SCB::PTR).cfsr.read() } & STKOF != 0 {
            report_overflow();
        }
    }
    restart(format_args!("hardfault:{:#010x}", frame.pc()))
}

impl fmt::Write for ResetRecord {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for &byte in text.as_bytes() {
            *self.text.get_mut(self.len).ok_or(fmt::Error)? = byte;
            self.len += 1;
        }
        Ok(())
    }
}
