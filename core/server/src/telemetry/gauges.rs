//! [`Gauges`]: measurements that distinguish a paused process, an overloaded machine and a busy thread.

use std::fs::File;
use std::io::{Read as _, Seek as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use raftbare_service::engine::Times;
use tokio::runtime::Handle;
use tokio::time::sleep;

const TICK_MS: u64 = 50;

pub(crate) struct Gauges {
    /// The scheduler's statistics for the node thread. Only Linux has them.
    statistics: Option<File>,
    /// The ticks that the network thread has counted. No ticks are counted while the process is paused.
    ticks: Arc<AtomicU64>,
    /// The latest sample.
    times: Times,
    /// When the next sample is due.
    next_ms: u64,
}

impl Gauges {
    /// Starts measuring. Call this on the node thread.
    pub(crate) fn start(network: &Handle) -> Self {
        let ticks = Arc::new(AtomicU64::new(0));
        let counter = ticks.clone();
        network.spawn(async move {
            loop {
                sleep(Duration::from_millis(TICK_MS)).await;
                counter.fetch_add(1, Relaxed);
            }
        });
        Self {
            statistics: File::open("/proc/thread-self/schedstat").ok(),
            ticks,
            times: Times::default(),
            next_ms: 0,
        }
    }

    /// Returns the totals. They are sampled at most once per tick, because a busy node calls this often.
    pub(crate) fn read(&mut self, now_ms: u64) -> Times {
        if now_ms >= self.next_ms {
            self.next_ms = now_ms + TICK_MS;
            self.times = Times {
                queued_ms: self.queued_ms().unwrap_or(self.times.queued_ms),
                process_ms: self.ticks.load(Relaxed) * TICK_MS,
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
