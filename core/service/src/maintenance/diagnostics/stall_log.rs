//! [`StallLog`]: the recent stalls of this process's thread, and the slow writes of its disk.
//!
//! The stall log has its own clock, which stops while the thread is stalled. So a node that was paused does not blame
//! its disk or its links.

use super::leader_change::Cause;

/// Cumulative times that a runtime measures from the start of the process. The measurements must be at most 50 ms old.
#[derive(Debug, Clone, Copy, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Times {
    /// How long the node's thread was runnable but waiting for a CPU. 0 if the operating system does not tell.
    pub queued_ms: u64,
    /// The elapsed time as another thread of the process has observed it, without the gaps in which that thread was
    /// paused.
    pub process_ms: u64,
}

/// The last occurrence of a stall, a slow write or a silence.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Episode {
    len_ms: u64,
    end_ms: u64,
}

impl Episode {
    pub(super) fn until(end_ms: u64, len_ms: u64) -> Self {
        Self { len_ms, end_ms }
    }

    /// Returns the length of the episode if it has ended within the last `window_ms`, and otherwise 0.
    pub(super) fn within(self, window_ms: u64, now_ms: u64) -> u64 {
        match now_ms.saturating_sub(self.end_ms) <= window_ms {
            true => self.len_ms,
            false => 0,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct StallLog {
    /// The stall log's clock: the total time for which the thread was running normally.
    pub(super) now_ms: u64,
    /// The process time and the cumulative times at the last step.
    last: (u64, Times),
    /// The last stall for each of [`Self::STALL_CAUSES`]. Stalls in close succession are added up.
    stalls: [Episode; 3],
    /// When the disk began its current batch, in process time and on the stall log's clock.
    batch: Option<(u64, u64)>,
    slow_batch: Episode,
}

impl StallLog {
    /// A node takes a step at least this often.
    const STEP_MS: u64 = 100;
    const STALL_CAUSES: [Cause; 3] = [Cause::Starvation, Cause::Busy, Cause::Pause];
    const SLOW_BATCH_MS: u64 = 500;

    pub(super) fn new(now_ms: u64) -> Self {
        Self {
            last: (now_ms, Times::default()),
            ..Self::default()
        }
    }

    /// Returns the process time of the last step.
    pub(super) fn process_ms(&self) -> u64 {
        self.last.0
    }

    /// Returns the process time of the next step, which is at most `wait_ms` after the last step.
    pub(super) fn deadline(&self, wait_ms: u64) -> u64 {
        self.last.0.saturating_add(wait_ms.min(Self::STEP_MS))
    }

    /// Advances the clock, and records a stall if the step is late. `batch_ms` is when the disk began its current
    /// batch.
    pub(super) fn step(&mut self, now_ms: u64, times: Times, batch_ms: Option<u64>) {
        let (last_ms, before) = core::mem::replace(&mut self.last, (now_ms, times));
        let gap_ms = now_ms.saturating_sub(last_ms);
        self.batch = batch_ms.map(|began_ms| {
            let same = self.batch.filter(|&(known_ms, _)| known_ms == began_ms);
            same.unwrap_or((began_ms, self.now_ms))
        });
        if gap_ms <= 2 * Self::STEP_MS {
            self.now_ms = self.now_ms.saturating_add(gap_ms);
        } else {
            self.now_ms = self.now_ms.saturating_add(Self::STEP_MS / 2);
            let fills = |new: u64, old| new.saturating_sub(old) >= gap_ms / 2;
            let [starved, busy, paused] = &mut self.stalls;
            let episode = match fills(times.queued_ms, before.queued_ms) {
                true => starved,
                false if fills(times.process_ms, before.process_ms) => busy,
                false => paused,
            };
            let earlier_ms = episode.within(2 * Self::STEP_MS, self.now_ms);
            *episode = Episode::until(self.now_ms, earlier_ms.saturating_add(gap_ms));
        }
        if self.writing_ms() >= Self::SLOW_BATCH_MS {
            self.slow_batch = Episode::until(self.now_ms, self.writing_ms());
        }
    }

    /// Returns how long the disk has been writing its current batch.
    pub(super) fn writing_ms(&self) -> u64 {
        self.batch.map_or(0, |it| self.now_ms.saturating_sub(it.1))
    }

    /// Returns the duration of the last slow batch within this window, or 0.
    pub(super) fn slow_batch_ms(&self, window_ms: u64) -> u64 {
        self.slow_batch.within(window_ms, self.now_ms)
    }

    /// Returns the length and the cause of the longest stall within this window. The length is 0 if there was no stall.
    pub(super) fn longest_stall(&self, window_ms: u64) -> (u64, Cause) {
        let lens = self.stalls.map(|it| it.within(window_ms, self.now_ms));
        let longest = lens.into_iter().zip(Self::STALL_CAUSES).max();
        longest.unwrap_or((0, Cause::Pause))
    }
}
