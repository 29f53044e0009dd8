//! [`Watchdog`]: a thread that reports in the status when the node's thread is blocked.
//!
//! It never logs, because the log may be what blocks. It counts its own ticks instead of reading a clock, so that a paused
//! process does not look like a blocked thread.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use tokio::sync::watch;

use crate::cluster::problem_table::{HUNG, LONG_WORK};
use crate::util::progress::Progress;
use crate::util::running_command::RunningCommand;
use crate::util::tasks::job;
use crate::{Status, Trouble};

pub(super) const TICK_MS: u64 = 50;
/// A node counts as blocked after this long without a turn. Even an idle node has ten turns a second.
const BLOCKED_MS: u64 = 3_000;

/// A handle to the thread, which ends when the handle is dropped.
pub(crate) struct Watchdog {
    shared: Arc<Shared>,
    end: Sender<()>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    process_ms: AtomicU64,
    has_turned: AtomicBool,
}

impl Watchdog {
    /// Starts watching the calling thread.
    pub(crate) fn start(id: u64, status: watch::Sender<Status>) -> io::Result<Self> {
        let (shared, progress) = (Arc::<Shared>::default(), Progress::of_this_thread());
        let ((end, ended), own) = (channel(), shared.clone());
        let running = RunningCommand::of_this_thread();
        let run = move || {
            let mut idle = Idle::default();
            while ended.recv_timeout(Duration::from_millis(TICK_MS))
                == Err(RecvTimeoutError::Timeout)
            {
                own.process_ms.fetch_add(TICK_MS, Relaxed);
                let trouble = idle.tick(own.has_turned.swap(false, Relaxed), progress.take());
                if trouble.is_some() {
                    let command = running.current().filter(|_| trouble == Some(HUNG));
                    // The node may have resumed and published since the check above.
                    status.send_if_modified(|status| {
                        !own.has_turned.load(Relaxed)
                            && (status.set_blockage(trouble)
                                | status.set_long_command(command.map(|(index, _)| index)))
                    });
                }
            }
            status.send_if_modified(|status| {
                status.set_blockage(None) | status.set_long_command(None)
            });
        };
        let thread = thread::Builder::new().name(format!("raft-watch-{id}"));
        let thread = Some(thread.spawn(job(run))?);
        Ok(Self {
            shared,
            end,
            thread,
        })
    }

    /// Call this in each turn, before the status is published.
    pub(crate) fn on_turn(&self) {
        self.shared.has_turned.store(true, Relaxed);
    }

    /// Returns the time since the start, without the pauses of the process.
    pub(super) fn process_ms(&self) -> u64 {
        self.shared.process_ms.load(Relaxed)
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        let _ = self.end.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// The times since the last turn, and since any progress.
#[derive(Default)]
struct Idle {
    turn_ms: u64,
    progress_ms: u64,
}

impl Idle {
    fn tick(&mut self, has_turned: bool, has_progressed: bool) -> Option<Trouble> {
        let advance = |time_ms, is_reset| if is_reset { 0 } else { time_ms + TICK_MS };
        self.turn_ms = advance(self.turn_ms, has_turned);
        self.progress_ms = advance(self.progress_ms, has_turned || has_progressed);
        match self.progress_ms >= BLOCKED_MS {
            true => Some(HUNG),
            false => (self.turn_ms >= BLOCKED_MS).then_some(LONG_WORK),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::progress::LongWork;

    #[test]
    fn long_work_is_not_reported_as_a_hang() {
        let (mut idle, progress) = (Idle::default(), Progress::of_this_thread());
        let mut after = |time_ms, has_turned| {
            (0..time_ms / TICK_MS).fold(None, |_, _| idle.tick(has_turned, progress.take()))
        };
        assert_eq!(after(BLOCKED_MS - TICK_MS, false), None);
        let work = LongWork::begin();
        assert_eq!(after(100 * BLOCKED_MS, false), Some(LONG_WORK));
        drop(work);
        assert_eq!(after(BLOCKED_MS, false), Some(HUNG));
        assert_eq!(after(TICK_MS, true), None);
    }
}
