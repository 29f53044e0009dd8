//! [`Crash`]: a panic, a HardFault or a hang that has restarted the board.

use core::fmt;

use embassy_time::Timer;

use crate::board::Board;

/// Long enough for a computer to enumerate a USB console and read from it.
const BACKOFF_MS: u64 = 3_000;

/// The [start reason](Board::start_reason) after a crash. It displays as an event of the console.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Crash(&'static str);

impl Crash {
    /// Returns the crash that has caused this start, if one has.
    pub(crate) fn of(board: &impl Board) -> Option<Self> {
        let reason = board.start_reason();
        let is_crash =
            reason.starts_with("panic") || matches!(reason, "hardfault" | "lockup" | "watchdog");
        is_crash.then_some(Self(reason))
    }
}

impl fmt::Display for Crash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "* restarted after {}", self.0)
    }
}

/// Delays the opening of the store after a crash. A board that crashes at each boot would otherwise restart before its
/// console can report that.
pub(crate) async fn back_off(crash: Option<Crash>) {
    if crash.is_some() {
        Timer::after_millis(BACKOFF_MS).await;
    }
}
