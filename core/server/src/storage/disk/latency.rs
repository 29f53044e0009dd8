//! [`StoreTimes`]: a latency histogram of the log's writes.

use std::time::Duration;

use crate::util::histogram::Histogram;

/// A histogram of the time to store a batch durably.
#[derive(Debug)]
pub struct StoreTimes(pub(crate) Histogram);

impl Default for StoreTimes {
    fn default() -> Self {
        Self(Histogram::new(&Self::LIMITS_MS))
    }
}

impl StoreTimes {
    /// The inclusive upper bounds of the buckets.
    pub const LIMITS_MS: [u16; 10] = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000];

    pub(super) fn record(&self, time: Duration) {
        self.0.record(time);
    }

    /// Returns the count of each bucket, not cumulative: one for each limit, then one for the batches above all limits.
    pub fn counts(&self) -> impl Iterator<Item = u64> {
        self.0.counts()
    }

    /// Returns the total time of all batches.
    pub fn sum(&self) -> Duration {
        self.0.sum()
    }
}
