//! [`Gauges`]: measurements that distinguish a paused process, an overloaded machine and a busy thread.

use std::fs::File;
use std::io::{Read as _, Seek as _};

use raftbare_service::engine::Times;

use super::watchdog::{TICK_MS, Watchdog};

pub(crate) struct Gauges {
    /// The scheduler's statistics for the node thread. Only Linux has them.
    statistics: Option<File>,
    /// The latest sample.
    times: Times,
    /// When the next sample is due.
    next_ms: u64,
}

impl Gauges {
    /// Starts measuring. Call this on the node thread.
    pub(crate) fn start() -> Self {
        Self {
            statistics: File::open("/proc/thread-self/schedstat").ok(),
            times: Times::default(),
            next_ms: 0,
        }
    }

    /// Returns the totals. They are sampled at most once per tick, because a busy node calls this often.
    pub(crate) fn read(&mut self, now_ms: u64, watchdog: &Watchdog) -> Times {
        if now_ms >= self.next_ms {
            self.next_ms = now_ms + TICK_MS;
            self.times = Times {
                queued_ms: self.queued_ms().unwrap_or(self.times.queued_ms),
                process_ms: watchdog.process_ms(),
            };
        }
        self.times
    }

    /// Returns the time that the thread has spent in the run queue. That is the second number in the file, in nanoseconds.
    fn queued_ms(&mut self) -> Option<u64> {
        let (file, mut bytes) = (self.statistics.as_mut()?, [0; 64]);
        file.rewind().ok()?;
        let len = file.read(&mut bytes).ok()?;
        let queued = str::from_utf8(&bytes[..len]).ok()?.split(' ').nth(1)?;
        Some(queued.parse::<u64>().ok()? / 1_000_000)
    }
}
