//! [`CatchUp`]: a follower's race against log compaction (§7).
//!
//! It decides only which committed entries stay in memory, and which problems are reported. Safety does not depend on it.

use crate::LogIndex;

/// The progress of a follower that is behind the leader's snapshot, where its match index cannot advance. Zero means none.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CatchUp {
    /// The last entry that the follower has acknowledged while it was behind.
    pub(crate) acknowledged: LogIndex,
    /// The index of the newest snapshot whose last chunk was sent. The reply can wait until the follower has loaded it.
    pub(crate) sent_snapshot: LogIndex,
    /// The index of the newest snapshot of which the follower has answered a chunk.
    answered_snapshot: LogIndex,
    /// Number of snapshots that the follower has begun to receive since it was last up to date.
    attempts: u8,
}

impl CatchUp {
    pub(crate) const NEW: Self = Self {
        acknowledged: LogIndex::ZERO,
        sent_snapshot: LogIndex::ZERO,
        answered_snapshot: LogIndex::ZERO,
        attempts: 0,
    };

    /// One lost attempt is normal: the next snapshot can be under way when a transfer begins.
    const MAX_ATTEMPTS: u8 = 2;

    /// Records a reply to a chunk of the snapshot at this index.
    pub(crate) fn record_chunk_reply(&mut self, index: LogIndex) {
        if index > self.answered_snapshot {
            self.answered_snapshot = index;
            self.attempts = self.attempts.saturating_add(1);
        }
    }

    /// Records that all committed entries were sent to the follower.
    pub(crate) fn record_up_to_date(&mut self) {
        self.attempts = 0;
    }

    /// Returns whether the follower needs one snapshot after another.
    pub(crate) fn is_outpaced(&self) -> bool {
        self.attempts > Self::MAX_ATTEMPTS
    }
}
