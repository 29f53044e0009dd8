//! [`Positions`]: the part of a log that the rules look at.

use raftbare::{LogEntries, LogPosition};

/// The positions of a log, from its snapshot on.
pub trait Positions {
    /// The position of the snapshot.
    fn first(&self) -> LogPosition;

    /// The position of the last entry.
    fn last(&self) -> LogPosition;

    /// Returns whether this is the position of an entry or of the snapshot.
    fn contains(&self, position: LogPosition) -> bool;

    /// Returns whether the log has the entry at this position, or a snapshot beyond its index (§7).
    fn covers(&self, position: LogPosition) -> bool {
        self.contains(position) || position.index < self.first().index
    }
}

impl Positions for LogEntries {
    #[inline]
    fn first(&self) -> LogPosition {
        self.prev_position()
    }

    #[inline]
    fn last(&self) -> LogPosition {
        self.last_position()
    }

    #[inline]
    fn contains(&self, position: LogPosition) -> bool {
        Self::contains(self, position)
    }
}

/// A log of which only the last position is known.
impl Positions for LogPosition {
    fn first(&self) -> LogPosition {
        *self
    }

    fn last(&self) -> LogPosition {
        *self
    }

    fn contains(&self, position: LogPosition) -> bool {
        *self == position
    }
}
