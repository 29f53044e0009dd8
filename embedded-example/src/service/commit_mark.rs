//! [`CommitMark`]: when to store the commit index.
//!
//! Raft learns that index from a leader after each boot. The last survivor has no leader, and could offer its application
//! only the snapshot. Storing each commit would wear the flash, so the stored index may lag.

/// The shortest time between two writes.
const GAP_MS: u64 = 1_000;

/// After `BURST` writes, a node with a leader makes one write per `PERIOD_MS`.
const BURST: u64 = 16;
const PERIOD_MS: u64 = 60_000;

pub(super) struct CommitMark {
    /// The index that is stored, or being stored.
    pub(super) index: u64,
    written_ms: u64,
    /// When the writes so far would have been made, at one per period.
    penalty_end_ms: u64,
}

impl CommitMark {
    pub(super) fn new(index: u64) -> Self {
        Self {
            index,
            written_ms: 0,
            penalty_end_ms: 0,
        }
    }

    /// Raises the mark to `index` if a write is due, and returns whether it is.
    pub(super) fn advance(&mut self, index: u64, has_leader: bool, now_ms: u64) -> bool {
        let has_budget = self.penalty_end_ms < now_ms + BURST * PERIOD_MS;
        let is_due =
            index > self.index && now_ms >= self.written_ms + GAP_MS && (has_budget || !has_leader);
        if is_due {
            self.index = index;
            self.written_ms = now_ms;
            if has_budget {
                self.penalty_end_ms = self.penalty_end_ms.max(now_ms) + PERIOD_MS;
            }
        }
        is_due
    }
}
