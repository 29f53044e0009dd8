//! The watchdog period, and the takeover delay that follows from it.
//!
//! A board that hangs keeps its outputs until its watchdog resets it. If two boards must never drive an output at the same
//! time, the second must wait for [`min_takeover_ms`] after it has seen that its turn has begun.
//! [`Service::drive_exclusive`](crate::service::Service::drive_exclusive) does that, and checks your delay at run time. The
//! compiler can check it too:
//!
//! ```
//! use raftbare_embedded::watchdog::min_takeover_ms;
//!
//! /// For `take_with_watchdog` of the board.
//! const WATCHDOG_MS: u32 = 1_500;
//! const TAKEOVER_MS: u64 = 4_000;
//! const _: () = assert!(TAKEOVER_MS >= min_takeover_ms(WATCHDOG_MS));
//! ```
//!
//! The default period needs a much longer delay:
//!
//! ```compile_fail,E0080
//! # use raftbare_embedded::watchdog::{DEFAULT_MS, min_takeover_ms};
//! const _: () = assert!(4_000 >= min_takeover_ms(DEFAULT_MS));
//! ```
//!
//! # The rule
//!
//! **Takeover delay ≥ (staleness + 0.5 s + watchdog period) × 9/8.** A partitioned board treats its state as current for
//! the maximum staleness, by default 1.5 s. A flash erase can then block it for 0.5 s, and it can hang before it switches
//! the output off. The factor allows for clock drift.
//!
//! The period can be 1 to 8 s. `take` and `take_all` use 8 s, which needs a delay of 11.25 s. The node feeds the watchdog
//! within 300 ms, once you poll `run`. With the shortest period, your code must not block the executor for more than 0.5 s,
//! and `apply` for a quarter of that, because a board replays four commands between two feeds.
//!
//! # What the rule assumes
//!
//! The rule is tested only on emulated Picos, with hangs and `HardFault`s but without clock drift. **It does not replace a
//! hardware interlock where people can be hurt.**
//!
//! - **Clocks.** The boards need no common time. But the timer of the next board must not run more than 12.5 % faster than
//!   the timer and the watchdog of the previous one. The Nucleo's watchdog runs on an RC oscillator: check its tolerance at
//!   your temperatures.
//! - **Blocking.** An erase takes up to 400 ms on a Pico and 85 ms on an nRF52840. If your flash or your code blocks for
//!   more than 0.5 s without a reset, add the difference to the delay.
//! - **Hung tasks.** The watchdog detects only a hang of the node's executor. It misses a task that awaits something
//!   forever, or that hangs on another core or a lower-priority executor. So poll `drive_exclusive` in the node's executor.
//!   A loop of your own must await only its `Watcher` and, concurrently, timers.
//! - **Timers.** Before each feed, the node makes the time driver fire all overdue timers. So a lost alarm is repaired, or
//!   ends in a reset.
//! - **Resets.** A panic or a `HardFault` resets the board at once. A `HardFault` handler of your own must reset the board,
//!   or leave that to the watchdog. On a Pico or Pico 2, `SCB::sys_reset` resets only the core, and pins stay driven until
//!   the next boot releases them. A reset of the chip turns pins into inputs, so add a resistor that holds each output in
//!   its safe state, and allow for the time that a relay needs to open. A reset does not clear a latching relay, a port
//!   expander or a drive on a bus.
//! - **Mixed firmware.** Every board's delay must cover the longest watchdog period and staleness in the cluster, or two
//!   outputs can overlap. The boards do not compare these values. Install a longer delay on all boards before you raise
//!   either of them, and lower them on all boards before you shorten the delay.
//! - **Versions.** If `apply` computes a lease or a delay, raise `VERSION` when you change its length.
//! - **Debuggers.** A debugger that halts the processor can pause the watchdog too, while the outputs stay on. With
//!   `defmt`, the reset after a panic waits for the probe.
//!
//! This module imports only constants, from `board`.

use crate::board::{FEED_GAP_MS, FEED_MS};

/// The value of [`STALE_MS`](crate::service::STALE_MS).
pub(crate) const DEFAULT_STALE_MS: u64 = 1_500;

/// The period that `take` and `take_all` of the boards use. It is also the longest: an RP2040 cannot count much further.
pub const DEFAULT_MS: u32 = 8_000;

/// The shortest period. A board whose executor is blocked for [`MAX_BLOCKING_MS`] still feeds the watchdog in time.
pub const MIN_MS: u32 = 1_000;

/// The longest time for which a working board may block its executor. A sector erase takes up to 400 ms on a Pico.
pub const MAX_BLOCKING_MS: u64 = 500;

const _: () = assert!(with_drift(FEED_GAP_MS + FEED_MS + MAX_BLOCKING_MS) < MIN_MS as u64);

/// Returns the time after a commit by which every other board has either acted on it, found its state stale, or been reset.
///
/// This is the sum of [`STALE_MS`](crate::service::STALE_MS), [`MAX_BLOCKING_MS`] and the longest watchdog period in the cluster,
/// plus an eighth for clocks that run at different rates. It holds only if the task that drives the output awaits nothing but its
/// [`Watcher`](crate::service::Watcher) and timers beside it, because the node keeps feeding the watchdog while that task waits.
///
/// With [`Config::max_staleness`](crate::service::Config::max_staleness), use [`min_takeover_ms_with_staleness`] instead.
#[must_use]
pub const fn min_takeover_ms(watchdog_ms: u32) -> u64 {
    min_takeover_ms_with_staleness(watchdog_ms, DEFAULT_STALE_MS)
}

/// Like [`min_takeover_ms`], for a cluster in which any board has a longer
/// [`max_staleness`](crate::service::Config::max_staleness). Pass the longest in the cluster.
///
/// ```
/// use raftbare_embedded::service::Config;
/// use raftbare_embedded::watchdog::min_takeover_ms_with_staleness;
///
/// const WATCHDOG_MS: u32 = 1_500;
/// const STALENESS_MS: u64 = 5_000;
/// const TAKEOVER_MS: u64 = 8_000;
/// const _: () = assert!(TAKEOVER_MS >= min_takeover_ms_with_staleness(WATCHDOG_MS, STALENESS_MS));
///
/// # let id = 1;
/// # let seed = 0;
/// let config = Config::new(id, seed).timing(200, 1_000).max_staleness::<STALENESS_MS>();
/// ```
#[must_use]
pub const fn min_takeover_ms_with_staleness(watchdog_ms: u32, max_staleness_ms: u64) -> u64 {
    with_drift(max_staleness_ms + MAX_BLOCKING_MS + watchdog_ms as u64)
}

/// Returns `MS`, and fails to compile unless it is from [`MIN_MS`] to [`DEFAULT_MS`]. For board crates.
#[must_use]
pub const fn checked_ms<const MS: u32>() -> u32 {
    const {
        assert!(
            MIN_MS <= MS && MS <= DEFAULT_MS,
            "the watchdog period must be from 1,000 to 8,000 ms"
        );
    }
    MS
}

const fn with_drift(ms: u64) -> u64 {
    ms + ms.div_ceil(8)
}
