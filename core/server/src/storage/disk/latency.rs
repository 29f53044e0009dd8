//! [`StoreTimes`]: how long the store took for each batch.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// How long the store took for each batch.
#[derive(Debug, Default)]
pub struct StoreTimes {
    /// Numbers of batches up to each limit, and above all of them.
    counts: [AtomicU64; Self::LIMITS_MS.len() + 1],
    nanoseconds: AtomicU64,
}

impl StoreTimes {
    pub const LIMITS_MS: [u16; 10] = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000];

    pub(super) fn note(&self, time: Duration) {
        let is_below = |limit: &u16| Duration::from_millis((*limit).into()) < time;
        let place = Self::LIMITS_MS.partition_point(is_below);
        self.counts[place].fetch_add(1, Ordering::Relaxed);
        let nanoseconds = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        self.nanoseconds.fetch_add(nanoseconds, Ordering::Relaxed);
    }

    /// Returns the numbers of batches: those up to each of the limits that took longer than the one before, and then those
    /// above all limits.
    pub fn counts(&self) -> impl Iterator<Item = u64> {
        self.counts.iter().map(|it| it.load(Ordering::Relaxed))
    }

    /// Returns the time for all batches together.
    pub fn sum(&self) -> Duration {
        Duration::from_nanos(self.nanoseconds.load(Ordering::Relaxed))
    }
}
