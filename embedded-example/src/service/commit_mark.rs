//! [`CommitMark`]: when to store the commit index.
//!
//! Raft learns that index from a leader after each boot. The last survivor has no leader, and could offer its application
//! only the snapshot. Storing each commit would wear the flash, so the stored index may lag.
//!
//! The check of a new [image](super::images) misses the entries after the mark, and a snapshot hides the mark. So a board with an
//! image ID writes more marks while it is busy.

use alloc::vec::Vec;

use crate::store::Metadata;

/// The shortest time between two writes.
const GAP_MS: u64 = 1_000;

/// After `BURST` writes, a node with a leader makes one write per `PERIOD_MS`.
const BURST: u64 = 16;
const PERIOD_MS: u64 = 60_000;

/// A board with an image ID writes a mark after this many entries, at the latest.
const MAX_LAG: u64 = 8;

pub(super) struct CommitMark {
    /// What is stored, or being stored.
    pub(super) metadata: Metadata,
    /// Whether the stored mark is from another image. It must be replaced before a command is stored, or the next boot could
    /// refuse this firmware.
    pub(super) is_outdated: bool,
    /// A record of the [types](super::types), which is stored with the next mark.
    pub(super) types: Option<Vec<u8>>,
    written_ms: u64,
    /// When the writes so far would have been made, at one per period.
    penalty_end_ms: u64,
}

impl CommitMark {
    pub(super) fn new(metadata: Metadata, types: Option<Vec<u8>>) -> Self {
        Self {
            metadata,
            is_outdated: types.is_some(),
            types,
            written_ms: 0,
            penalty_end_ms: 0,
        }
    }

    /// Returns whether it is time to raise the mark to `index`, and then counts that write.
    pub(super) fn take_turn(&mut self, index: u64, has_leader: bool, now_ms: u64) -> bool {
        let has_budget = self.penalty_end_ms < now_ms + BURST * PERIOD_MS;
        let is_due = index > self.metadata.commit_index
            && now_ms >= self.written_ms + GAP_MS
            && (has_budget || !has_leader);
        if is_due {
            self.written_ms = now_ms;
            if has_budget {
                self.penalty_end_ms = self.penalty_end_ms.max(now_ms) + PERIOD_MS;
            }
        }
        is_due
    }

    /// Returns whether the stored sum is too old for the check of a new image. Its renewal takes nothing from the budget.
    pub(super) fn has_old_sum(&self, index: u64, snapshot_index: u64) -> bool {
        let marked = self.metadata.commit_index;
        index >= marked + MAX_LAG || (marked..index).contains(&snapshot_index)
    }
}
