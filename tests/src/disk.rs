//! A disk that does what the documentation of the actions says, and nothing else.
//!
//! The entries are in a plain list, so that the disk cannot share a bug with `LogEntries`.

use raftbare::{Action, ClusterConfig, Log, LogEntries, LogEntry, LogPosition, Node, NodeId, Term};

/// The data of one node that survives a crash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disk {
    term: Term,
    voted_for: Option<NodeId>,
    snapshot_position: LogPosition,
    snapshot_config: ClusterConfig,
    entries: Vec<(LogPosition, LogEntry)>,
}

impl Default for Disk {
    fn default() -> Self {
        Self {
            term: Term::ZERO,
            voted_for: None,
            snapshot_position: LogPosition::ZERO,
            snapshot_config: ClusterConfig::new(),
            entries: Vec::new(),
        }
    }
}

impl Disk {
    /// The disk of a node that has executed all its actions.
    pub fn of(node: &Node) -> Self {
        let log = node.log();
        Self {
            term: node.current_term(),
            voted_for: node.voted_for(),
            snapshot_position: log.snapshot_position(),
            snapshot_config: log.snapshot_config().clone(),
            entries: log.entries().iter_with_positions().collect(),
        }
    }

    /// Executes an action that was just taken from `node`; those that store nothing are ignored.
    pub fn execute(&mut self, node: &Node, action: &Action) {
        match action {
            Action::SaveCurrentTerm => self.term = node.current_term(),
            Action::SaveVotedFor => self.voted_for = node.voted_for(),
            Action::AppendLogEntries(entries) => self.append(entries),
            Action::SetElectionTimeout
            | Action::BroadcastMessage(_)
            | Action::SendMessage(..)
            | Action::InstallSnapshot(_) => {}
        }
    }

    /// Stores the term and the vote together.
    pub fn save_hard_state(&mut self, term: Term, voted_for: Option<NodeId>) {
        (self.term, self.voted_for) = (term, voted_for);
    }

    /// The stored term and vote.
    pub fn hard_state(&self) -> (Term, Option<NodeId>) {
        (self.term, self.voted_for)
    }

    /// Executes all pending actions of `node` that store something, and drops the others.
    pub fn execute_all(&mut self, node: &mut Node) {
        while let Some(action) = node.actions_mut().next() {
            self.execute(node, &action);
        }
    }

    /// Truncates the log after the previous position of `entries`, then appends `entries`.
    ///
    /// # Panics
    ///
    /// If the stored log does not contain that previous position.
    pub fn append(&mut self, entries: &LogEntries) {
        let prev = entries.prev_position();
        assert!(
            self.contains(prev),
            "nothing at {prev} to append {entries} to: {self:?}"
        );
        self.entries
            .retain(|(position, _)| position.index <= prev.index);
        self.entries.extend(entries.iter_with_positions());
    }

    /// Stores a snapshot. Keeps the entries after `position` if the log contains it, and otherwise discards all entries.
    pub fn install_snapshot(&mut self, position: LogPosition, config: ClusterConfig) {
        match self.contains(position) {
            true => self
                .entries
                .retain(|(stored, _)| stored.index > position.index),
            false => self.entries.clear(),
        }
        self.snapshot_position = position;
        self.snapshot_config = config;
    }

    /// Whether the entry at `position` is stored, or `position` is the snapshot's.
    pub fn contains(&self, position: LogPosition) -> bool {
        position == self.snapshot_position
            || self.entries.iter().any(|&(stored, _)| stored == position)
    }

    /// Whether the entry at `position` is stored, or covered by the snapshot.
    pub fn covers(&self, position: LogPosition) -> bool {
        position.index < self.snapshot_position.index || self.contains(position)
    }

    /// The stored log, for [`Node::restart`].
    ///
    /// # Panics
    ///
    /// If the entries read back have other positions than those written.
    pub fn log(&self) -> Log {
        let stored = self.entries.iter().map(|(_, entry)| entry.clone());
        let entries = LogEntries::from_iter(self.snapshot_position, stored);
        let positions = self.entries.iter().map(|&(position, _)| position);
        assert!(
            entries
                .iter_with_positions()
                .map(|(position, _)| position)
                .eq(positions)
        );
        Log::new(self.snapshot_config.clone(), entries)
    }

    /// Starts the node again from what is stored.
    pub fn restart(&self, id: NodeId) -> Node {
        Node::restart(id, self.term, self.voted_for, self.log())
    }

    /// Asserts that the stored state equals the in-memory state of `node`, as it must whenever no action is pending.
    ///
    /// # Panics
    ///
    /// If the states differ.
    #[track_caller]
    pub fn assert_equals_memory(&self, node: &Node) {
        assert!(
            node.actions().is_empty(),
            "actions are pending: {}",
            node.actions()
        );
        assert_eq!(
            self.term,
            node.current_term(),
            "the term on disk, and of {node}"
        );
        assert_eq!(
            self.voted_for,
            node.voted_for(),
            "the vote on disk, and of {node}"
        );
        assert_eq!(self.log(), *node.log(), "the log on disk, and of {node}");
    }
}
