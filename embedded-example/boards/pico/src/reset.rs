//! Resets the whole chip, and tells a hang from other resets.
//!
//! On these chips, `SCB::sys_reset` resets only the core that calls it. The peripherals go on, and drive their pins.
//! So a crash triggers the watchdog instead. An RP2040 keeps the watchdog's reason over a reset of the core, so a boot
//! reports `watchdog` only if the UARTs were reset too.

use embassy_rp::pac;
use embassy_rp::peripherals::WATCHDOG;
use embassy_rp::watchdog::Watchdog;

/// Marks a watchdog timeout as a hang. It is kept in a scratch register that survives a reset. The boot ROM also lets the
/// watchdog time out, to start new firmware, and clears that register.
const HANG_MARKER: u32 = 0x7261_6674;

pub(crate) fn reset_chip() -> ! {
    // SAFETY: interrupts are off and this function does not return, so the owner of the watchdog does not run again.
    Watchdog::new(unsafe { WATCHDOG::steal() }).trigger_reset();
    loop {
        core::hint::spin_loop();
    }
}

pub(crate) fn set_hang_marker() {
    pac::WATCHDOG.scratch4().write_value(HANG_MARKER);
}

/// Whether the last reset was a timeout of this firmware's watchdog. Call this before `embassy_rp::init` resets the UARTs.
pub(crate) fn has_hung() -> bool {
    let has_timed_out = pac::WATCHDOG.reason().read().timer();
    let is_marked = pac::WATCHDOG.scratch4().read() == HANG_MARKER;
    // An RP2040 keeps the watchdog's reason over a reset of the core, by the application or a debugger.
    has_timed_out && is_marked && !is_link_enabled()
}

/// At boot, link 0 is enabled only if the reset has left the peripherals running.
fn is_link_enabled() -> bool {
    pac::RESETS.reset_done().read().uart0() && pac::UART0.uartcr().read().uarten()
}
