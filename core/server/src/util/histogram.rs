//! [`Histogram`]: counts durations in buckets, without a lock.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

#[derive(Debug)]
pub(crate) struct Histogram {
    /// The inclusive upper bounds of the buckets. One more bucket has no bound.
    pub(crate) limits_ms: &'static [u16],
    counts: Box<[AtomicU64]>,
    sum_us: AtomicU64,
}

impl Histogram {
    pub(crate) fn new(limits_ms: &'static [u16]) -> Self {
        Self {
            limits_ms,
            counts: (0..=limits_ms.len()).map(|_| AtomicU64::new(0)).collect(),
            sum_us: AtomicU64::new(0),
        }
    }

    pub(crate) fn record(&self, time: Duration) {
        let is_below = |limit: &u16| Duration::from_millis((*limit).into()) < time;
        self.counts[self.limits_ms.partition_point(is_below)].fetch_add(1, Relaxed);
        let time_us = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        self.sum_us.fetch_add(time_us, Relaxed);
    }

    /// Returns the count of each bucket, not cumulative.
    pub(crate) fn counts(&self) -> impl Iterator<Item = u64> {
        self.counts.iter().map(|it| it.load(Relaxed))
    }

    pub(crate) fn sum(&self) -> Duration {
        Duration::from_micros(self.sum_us.load(Relaxed))
    }
}
