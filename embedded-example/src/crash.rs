//! [`Crash`]: a panic, a HardFault, a stack overflow or a hang that has reset the board. Imports only `board`.

use core::fmt;

use embassy_time::Timer;

use crate::board::Board;

/// Long enough for a computer to enumerate a USB console and read from it.
const BACKOFF_MS: u64 = 3_000;

/// The [reset reason](Board::start_reason) after a crash. It displays as a console event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Crash(&'static str);

impl Crash {
    /// Returns the crash that caused the last reset, if any.
    pub(crate) fn of(board: &impl Board) -> Option<Self> {
        let reason = board.start_reason();
        let is_crash = reason.starts_with("panic")
            || reason.starts_with("hardfault")
            || matches!(reason, "lockup" | "stack-overflow" | "watchdog");
        is_crash.then_some(Self(reason))
    }
}

impl fmt::Display for Crash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "* restarted after {}", self.0)
    }
}

/// Delays the opening of the store after a crash. A board that crashes at each boot would otherwise restart before its
/// console can report the crash.
pub(crate) async fn back_off(crash: Option<Crash>) {
    if crash.is_some() {
        Timer::after_millis(BACKOFF_MS).await;
    }
}

/// Logs a panic with `defmt`, and waits until an attached debug probe has read the log. Without the feature `defmt`, this
/// does nothing.
///
/// The panic handlers of the board crates pass their `PanicInfo`. If the probe was unplugged, only the watchdog ends the wait.
#[inline]
pub fn log_panic(message: &impl fmt::Display) {
    #[cfg(feature = "defmt")]
    {
        defmt::error!("{}", defmt::Display2Format(message));
        defmt::flush();
    }
    #[cfg(not(feature = "defmt"))]
    let _ = message;
}
