//! [`Freshness`]: bounds the staleness of this node's state.
//!
//! Once a task has called `watch`, the node starts a linearizable read every 375 ms by default. The state counts as current
//! for the maximum staleness after the *start* of the last confirmed read.

use raftbare_service::engine::RequestId;

/// The maximum staleness of a [current](super::View::current) state, 1,500 milliseconds, unless you raise it with
/// [`Config::max_staleness`](super::Config::max_staleness).
pub const STALE_MS: u64 = crate::watchdog::DEFAULT_STALE_MS;

/// Confirms the state periodically with linearizable reads, each of which needs the leader and a majority.
#[derive(Debug)]
pub(super) struct Freshness {
    /// The maximum staleness.
    pub(super) stale_ms: u32,
    /// The read in flight, and when it began.
    read: Option<(RequestId, u64)>,
    /// When the next read must begin.
    next_ms: u64,
    /// The state has all commands that were committed at this time.
    confirmed_ms: Option<u64>,
}

impl Freshness {
    /// The interval between reads. A few reads can be lost before the state counts as stale.
    const INTERVAL_MS: u64 = STALE_MS / 4;

    pub(super) fn new(stale_ms: u32) -> Self {
        Self {
            stale_ms,
            read: None,
            next_ms: 0,
            confirmed_ms: None,
        }
    }

    /// Forgets the last confirmation, and the read in flight.
    pub(super) fn reset(&mut self) {
        *self = Self::new(self.stale_ms);
    }

    /// Returns when the next read must begin, or the state becomes stale.
    pub(super) fn deadline(&self, has_leader: bool) -> u64 {
        let next_ms = match self.read {
            None if has_leader => self.next_ms,
            _ => u64::MAX,
        };
        next_ms.min(self.end().unwrap_or(u64::MAX))
    }

    pub(super) fn is_due(&self, now_ms: u64) -> bool {
        self.read.is_none() && now_ms >= self.next_ms
    }

    pub(super) fn begin(&mut self, id: RequestId, now_ms: u64) {
        self.read = Some((id, now_ms));
        self.next_ms = now_ms.saturating_add(Self::INTERVAL_MS);
    }

    /// Handles the completion of a request. Returns whether the request was the read in flight.
    pub(super) fn finish(&mut self, id: RequestId, is_confirmed: bool) -> bool {
        let Some((_, began_ms)) = self.read.take_if(|(read, _)| *read == id) else {
            return false;
        };
        if is_confirmed {
            self.confirmed_ms = Some(began_ms);
        }
        true
    }

    /// Returns whether the state is current.
    pub(super) fn is_current(&mut self, now_ms: u64) -> bool {
        if self.end().is_some_and(|end_ms| now_ms >= end_ms) {
            self.confirmed_ms = None;
        }
        self.confirmed_ms.is_some()
    }

    fn end(&self) -> Option<u64> {
        Some(self.confirmed_ms?.saturating_add(self.stale_ms.into()))
    }
}
