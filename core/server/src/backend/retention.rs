//! [`Retention`]: a leader postpones log compaction for a lagging member, which would otherwise need a copy of the whole
//! database.

use std::ops::Range;

use raftbare::replica::Replica;
use raftbare::{LogIndex, LogPosition};

use crate::storage::database::wal::Wal;
use crate::storage::log::Payload;

/// The bounds of the retained log, which is in memory. Between them, the log may grow to the size of the database.
const BYTES: (u64, u64) = (64 << 20, 256 << 20);
/// The overhead of an entry beyond its payload, in bytes.
const ENTRY: u64 = 64;

#[derive(Debug, Default)]
pub(super) struct Retention {
    /// The entries since the last snapshot whose sizes are summed up in `bytes`.
    counted: Range<u64>,
    bytes: u64,
}

impl Retention {
    /// Returns whether a snapshot that is due must wait.
    pub(super) fn holds(&mut self, replica: &Replica<Payload>, wal: &Wal) -> bool {
        let (node, applied) = (replica.node(), replica.applied().get());
        let start = node.log().snapshot_position().index.get();
        let slack = replica.options().keep_bytes as u64 / 2;
        let is_behind = |index: u64| match index < node.log_start().index.get() {
            // The member is down, or needs a copy. The log must start where that copy ends.
            true => !wal.has_bulk_copy(),
            false => index < start || sizes(replica, index..applied).any(exceeds(slack)),
        };
        let stored = |id| node.match_index(id).map(LogIndex::get);
        let is_full = applied - start >= replica.options().snapshot_after;
        if is_full || !replica.servers().filter_map(stored).any(is_behind) {
            return false;
        }
        if self.counted.start != start {
            (self.counted, self.bytes) = (start..start, 0);
        }
        self.bytes += sizes(replica, self.counted.end..applied).sum::<u64>();
        self.counted.end = applied;
        self.bytes < wal.database_len().clamp(BYTES.0, BYTES.1)
    }
}

/// Returns the bytes of the entries after the start of the range, up to its end.
fn sizes(replica: &Replica<Payload>, range: Range<u64>) -> impl Iterator<Item = u64> {
    let len = move |before: u64| {
        let index = LogIndex::new(before + 1);
        let term = replica.node().log().entries().get_term(index);
        let payload = term.and_then(|term| replica.payload(LogPosition { term, index }));
        ENTRY + payload.map_or(0, |it| it.len() as u64)
    };
    range.map(len)
}

/// Returns a function that adds up sizes, and returns whether they are above the limit.
fn exceeds(limit: u64) -> impl FnMut(u64) -> bool {
    let mut sum = 0;
    move |size| {
        sum += size;
        sum > limit
    }
}
