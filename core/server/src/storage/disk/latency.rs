//! [`StoreTimes`]: a latency histogram of the log's writes.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A histogram of the time to store a batch durably.
#[derive(Debug, Default)]
pub struct StoreTimes {
    /// The number of batches in each bucket. The last bucket has no upper bound.
    counts: [AtomicU64; Self::LIMITS_MS.len() + 1],
    /// The sum of all latencies.
    nanoseconds: AtomicU64,
}

impl StoreTimes {
    /// The inclusive upper bounds of the buckets.
    pub const LIMITS_MS: [u16; 10] = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000];

    pub(super) fn record(&self, time: Duration) {
        let is_below = |limit: &u16| Duration::from_millis((*limit).into()) < time;
        let bucket = Self::LIMITS_MS.partition_point(is_below);
        self.counts[bucket].fetch_add(1, Ordering::Relaxed);
        let nanoseconds = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        self.nanoseconds.fetch_add(nanoseconds, Ordering::Relaxed);
    }

    /// Returns the count of each bucket, not cumulative: one for each limit, then one for the batches above all limits.
    pub fn counts(&self) -> impl Iterator<Item = u64> {
        self.counts.iter().map(|it| it.load(Ordering::Relaxed))
    }

    /// Returns the total time of all batches.
    pub fn sum(&self) -> Duration {
        Duration::from_nanos(self.nanoseconds.load(Ordering::Relaxed))
    }
}
