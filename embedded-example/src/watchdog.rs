//! The watchdog period, and the takeover delay that follows from it.
//!
//! A board that hangs keeps its outputs until its watchdog resets it. If two boards must never drive an output at the same
//! time, the second must wait for [`min_takeover_ms`] after it has seen that its turn has begun:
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
//! This module imports only constants, from `board` and `service`.

use crate::board::FEED_MS;
use crate::service::STALE_MS;

/// The period that `take` and `take_all` of the boards use. It is also the longest: an RP2040 cannot count much further.
pub const DEFAULT_MS: u32 = 8_000;

/// The shortest period. A board whose executor is blocked for [`MAX_BLOCKING_MS`] still feeds the watchdog in time.
pub const MIN_MS: u32 = 1_000;

/// The longest time for which a working board may block its executor. A sector erase takes up to 400 ms on a Pico.
pub const MAX_BLOCKING_MS: u64 = 500;

const _: () = assert!(with_drift(FEED_MS + MAX_BLOCKING_MS) < MIN_MS as u64);

/// Returns the time after a commit by which every other board has either acted on it, found its state stale, or been reset.
///
/// This is the sum of [`STALE_MS`], [`MAX_BLOCKING_MS`] and the longest watchdog period in the cluster, plus an eighth for
/// clocks that run at different rates. It holds only if the task that drives the output awaits nothing but its
/// [`Watcher`](crate::service::Watcher) and timers beside it, because the node keeps feeding the watchdog while that task waits.
///
/// With [`Config::max_staleness`](crate::service::Config::max_staleness), use [`min_takeover_ms_with_staleness`] instead.
#[must_use]
pub const fn min_takeover_ms(watchdog_ms: u32) -> u64 {
    min_takeover_ms_with_staleness(watchdog_ms, STALE_MS)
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
/// # let (id, seed) = (1, 0);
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
