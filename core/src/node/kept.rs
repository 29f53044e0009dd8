//! Entries that stay in memory after a snapshot, for followers that lack only a few (§7).

use alloc::boxed::Box;

use super::Node;
use crate::{ClusterConfig, LogEntries, LogIndex, LogPosition};

impl Node {
    /// Returns the position after which this node still has all entries.
    ///
    /// A leader sends the snapshot only to followers whose log shares no position at or above this one. For a
    /// `Node` of its own this is [`Log::snapshot_position`](crate::Log::snapshot_position). A
    /// [`Replica`](crate::replica::Replica) also keeps entries from before its snapshot, in memory only: see
    /// [`keep_bytes`](crate::replica::ReplicaOptions::keep_bytes).
    ///
    /// ```
    /// # use raftbare::{LogPosition, Node, NodeId};
    /// assert_eq!(Node::start(NodeId::new(1)).log_start(), LogPosition::ZERO);
    /// ```
    #[must_use]
    pub fn log_start(&self) -> LogPosition {
        match &self.kept {
            Some(kept) => kept.prev_position(),
            None => self.log.snapshot_position(),
        }
    }

    /// Like [`handle_snapshot_installed`](Self::handle_snapshot_installed), but keeps the entries after `start` in
    /// memory. If the log does not contain the snapshot's position, it keeps no entries.
    pub(crate) fn install_snapshot_and_keep(
        &mut self,
        position: LogPosition,
        config: ClusterConfig,
        start: LogIndex,
    ) -> bool {
        let kept = self.entries_between(start, position);
        let is_installed = self.handle_snapshot_installed(position, config);
        if is_installed {
            self.kept = kept.map(Box::new);
        }
        is_installed
    }

    /// Drops the kept entries up to `start`.
    pub(crate) fn keep_after(&mut self, start: LogIndex) {
        let kept = self.entries_between(start, self.log.snapshot_position());
        self.kept = kept.map(Box::new);
    }

    /// Returns whether this node still has the entry at `position`, kept ones included.
    pub(crate) fn has_position(&self, position: LogPosition) -> bool {
        let kept = self.kept.as_ref();
        self.log.entries().contains(position) || kept.is_some_and(|kept| kept.contains(position))
    }

    /// Returns the entries after `start` up to `end`, or `None` if that range is empty or `end` is not in the log.
    fn entries_between(&self, start: LogIndex, end: LogPosition) -> Option<LogEntries> {
        let log = self.log.entries();
        let kept = self.kept.as_ref();
        let mut entries = match kept.and_then(|kept| kept.since(kept.position_at(start)?)) {
            Some(mut entries) => {
                entries.overwrite(log);
                entries
            }
            None => log.since(log.position_at(start)?)?,
        };
        entries.truncate_after(end.index);
        (entries.last_position() == end && !entries.is_empty()).then_some(entries)
    }
}
