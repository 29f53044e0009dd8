//! [`Log`]: a snapshot and the entries after it (§7); [`CommitStatus`].

use crate::entries::EntryRef;
use crate::{ClusterConfig, LogEntries, LogIndex, LogPosition};

/// The log of a node: the position and configuration of its snapshot, and the entries after it (§5.3, §7).
///
/// A node needs this after a restart, together with its term and vote. Store the entries as each
/// [`Action::AppendLogEntries`](crate::Action::AppendLogEntries) says, and store position and configuration of a
/// snapshot with the snapshot.
///
/// ```
/// use raftbare::{ClusterConfig, Log, LogEntries, LogPosition};
///
/// let log = Log::new(ClusterConfig::new(), LogEntries::new(LogPosition::ZERO));
/// assert_eq!(log.last_position(), LogPosition::ZERO);
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Log {
    snapshot_config: ClusterConfig,
    entries: LogEntries,
}

impl Log {
    /// Creates a log with a snapshot's configuration and the entries after the snapshot.
    ///
    /// The snapshot's position is [`LogEntries::prev_position`]. Without a snapshot these are
    /// [`ClusterConfig::new`] and [`LogPosition::ZERO`].
    ///
    /// ```
    /// # use raftbare::{ClusterConfig, Log, LogEntries, LogEntry, LogPosition};
    /// let entries = LogEntries::from_iter(LogPosition::ZERO, [LogEntry::Command]);
    /// assert_eq!(Log::new(ClusterConfig::new(), entries).entries().len(), 1);
    /// ```
    #[must_use]
    pub const fn new(snapshot_config: ClusterConfig, entries: LogEntries) -> Self {
        Self {
            snapshot_config,
            entries,
        }
    }

    /// The entries after the snapshot.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// assert!(Node::start(NodeId::new(1)).log().entries().is_empty());
    /// ```
    #[must_use]
    pub fn entries(&self) -> &LogEntries {
        &self.entries
    }

    /// The position of the last entry, or that of the snapshot if no entry follows it.
    ///
    /// ```
    /// # use raftbare::{LogPosition, Node, NodeId};
    /// assert_eq!(Node::start(NodeId::new(1)).log().last_position(), LogPosition::ZERO);
    /// ```
    #[must_use]
    pub fn last_position(&self) -> LogPosition {
        self.entries.last_position()
    }

    /// The position of the last entry in the snapshot; [`LogPosition::ZERO`] without a snapshot.
    ///
    /// ```
    /// # use raftbare::{LogPosition, Node, NodeId};
    /// assert_eq!(Node::start(NodeId::new(1)).log().snapshot_position(), LogPosition::ZERO);
    /// ```
    #[must_use]
    pub fn snapshot_position(&self) -> LogPosition {
        self.entries.prev_position()
    }

    /// The configuration at the position of the snapshot.
    ///
    /// ```
    /// # use raftbare::{ClusterConfig, Node, NodeId};
    /// assert_eq!(*Node::start(NodeId::new(1)).log().snapshot_config(), ClusterConfig::new());
    /// ```
    #[must_use]
    pub fn snapshot_config(&self) -> &ClusterConfig {
        &self.snapshot_config
    }

    /// §6: the configuration in force: the last one in the log, committed or not.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.create_cluster(&[NodeId::new(1)]);
    /// assert!(node.log().latest_config().voters.contains(&NodeId::new(1)));
    /// ```
    #[must_use]
    #[inline]
    pub fn latest_config(&self) -> &ClusterConfig {
        self.entries
            .last_config()
            .map_or(&self.snapshot_config, |(_, config)| config)
    }

    /// The position at `index` and the configuration in force there; `None` outside the log.
    ///
    /// The log starts with the position of the snapshot. To take a snapshot of the state at `index`, store these two
    /// values with it, and pass them to [`Node::handle_snapshot_installed`](crate::Node::handle_snapshot_installed).
    ///
    /// ```
    /// # use raftbare::{LogIndex, Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// let position = node.create_cluster(&[NodeId::new(1)]);
    /// let (at, config) = node.log().get_position_and_config(position.index).expect("it is in the log");
    /// assert_eq!(at, position);
    /// assert_eq!(config.voters.len(), 1);
    /// assert_eq!(node.log().get_position_and_config(LogIndex::new(99)), None);
    /// ```
    #[must_use]
    pub fn get_position_and_config(
        &self,
        index: LogIndex,
    ) -> Option<(LogPosition, &ClusterConfig)> {
        let position = self.entries.position_at(index)?;
        Some((position, self.config_at(index)))
    }

    /// The index of the configuration in force.
    pub(crate) fn latest_config_index(&self) -> LogIndex {
        self.entries
            .last_config()
            .map_or(self.snapshot_position().index, |&(index, _)| index)
    }

    /// §6: the configuration in force at `index` and all later ones in the log, oldest first.
    pub(crate) fn configs_from(&self, index: LogIndex) -> impl Iterator<Item = &ClusterConfig> {
        let later = self.entries.configs_after(index);
        core::iter::once(self.config_at(index)).chain(later.iter().map(|(_, config)| config))
    }

    /// Appends one entry.
    pub(crate) fn push(&mut self, entry: EntryRef<'_>) {
        self.entries.push_ref(entry);
    }

    /// §5.3: replaces everything after the start of `entries`, which is a position of this log, by `entries`.
    pub(crate) fn overwrite(&mut self, entries: &LogEntries) {
        self.entries.overwrite(entries);
    }

    /// §7: replaces everything up to `position` by a snapshot. The entries after it stay if this log contains the
    /// position.
    pub(crate) fn compact(&mut self, position: LogPosition, config: ClusterConfig) {
        self.entries = self
            .entries
            .since(position)
            .unwrap_or(LogEntries::new(position));
        self.snapshot_config = config;
    }

    /// The configuration in force at `index`.
    pub(crate) fn config_at(&self, index: LogIndex) -> &ClusterConfig {
        self.entries
            .config_at(index)
            .map_or(&self.snapshot_config, |(_, config)| config)
    }
}

/// The outcome of a proposed entry, returned by
/// [`Node::get_commit_status`](crate::Node::get_commit_status).
///
/// ```
/// use raftbare::{CommitStatus, LogPosition, Node, NodeId};
///
/// let node = Node::start(NodeId::new(1));
/// assert_eq!(node.get_commit_status(LogPosition::INVALID), CommitStatus::Rejected);
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum CommitStatus {
    /// Not decided yet: the entry can still be committed or overwritten.
    InProgress,
    /// The entry is committed and will never change or be lost.
    Committed,
    /// Another entry was committed at its index, so this one never will be.
    Rejected,
    /// A snapshot has replaced this part of the log. This status is final: the node will never know the outcome.
    Unknown,
}

impl CommitStatus {
    /// Returns whether this is [`CommitStatus::InProgress`].
    ///
    /// ```
    /// assert!(raftbare::CommitStatus::InProgress.is_in_progress());
    /// ```
    #[must_use]
    pub const fn is_in_progress(self) -> bool {
        matches!(self, Self::InProgress)
    }

    /// Returns whether this is [`CommitStatus::Committed`].
    ///
    /// ```
    /// assert!(raftbare::CommitStatus::Committed.is_committed());
    /// ```
    #[must_use]
    pub const fn is_committed(self) -> bool {
        matches!(self, Self::Committed)
    }

    /// Returns whether this is [`CommitStatus::Rejected`].
    ///
    /// ```
    /// assert!(raftbare::CommitStatus::Rejected.is_rejected());
    /// ```
    #[must_use]
    pub const fn is_rejected(self) -> bool {
        matches!(self, Self::Rejected)
    }

    /// Returns whether this is [`CommitStatus::Unknown`].
    ///
    /// ```
    /// assert!(raftbare::CommitStatus::Unknown.is_unknown());
    /// ```
    #[must_use]
    pub const fn is_unknown(self) -> bool {
        matches!(self, Self::Unknown)
    }
}
