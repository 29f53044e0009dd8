//! [`StoreTimes`]: a latency histogram of the log's writes.

use std::time::Duration;

use crate::util::histogram::Histogram;

/// A histogram of the time to store a batch durably.
#[derive(Debug)]
pub(crate) struct StoreTimes(pub(crate) Histogram);

impl Default for StoreTimes {
    fn default() -> Self {
        Self(Histogram::new(&Self::LIMITS_MS))
    }
}

impl StoreTimes {
    /// The inclusive upper bounds of the buckets.
    pub(crate) const LIMITS_MS: [u16; 10] = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000];

    pub(super) fn record(&self, time: Duration) {
        self.0.record(time);
    }
}
