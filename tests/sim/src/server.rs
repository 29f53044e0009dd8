//! One server: a node, its disk, and a runtime that follows the crate's documentation.

use alloc::vec::Vec;

use raftbare::{
    Action, LogEntries, LogEntry, LogIndex, LogPosition, Message, MessageSeqNo, Node, NodeId,
    ReadStatus,
};

use crate::disk::{Commands, Disk, Snapshot};
use crate::flaw::Flaw;
use crate::integration::Read;
use crate::state::State;

mod crashes;
mod effects;
mod payload;
mod writes;

pub use payload::Payload;
pub use writes::AsyncStorageFlaw;
use writes::Writes;

/// A server of the simulated cluster.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Server {
    /// The node ID.
    pub id: NodeId,
    /// The running node; `None` while the server is down.
    pub node: Option<Node>,
    /// The data that survives a crash.
    pub disk: Disk,
    /// The commands of the node's log, in memory.
    pub commands: Commands,
    /// The state machine, in memory.
    pub state: State,
    /// The sequence number of the newest call that was sent.
    pub newest_seqno: MessageSeqNo,
    /// The injected bug of this server.
    pub flaw: Option<Flaw>,
    /// The entries that are being appended.
    appending: Option<LogEntries>,
    /// The disk before the last append, while that may not be synced.
    before_last_append: Option<Disk>,
    /// Pending writes of an asynchronous disk.
    writes: Writes,
}

impl Server {
    /// A server that was never started before.
    #[must_use]
    pub fn new(id: NodeId, flaw: Option<Flaw>) -> Self {
        Self {
            id,
            node: Some(Node::start(id)),
            disk: Disk::default(),
            commands: Commands::default(),
            state: State::default(),
            newest_seqno: MessageSeqNo::new(0),
            flaw,
            appending: None,
            before_last_append: None,
            writes: Writes::default(),
        }
    }

    /// Loses everything but the disk.
    pub fn crash(&mut self) {
        self.node = None;
        self.commands = Commands::default();
        self.state = State::default();
        self.appending = None;
        self.writes.crash();
        let before_last_append = self.before_last_append.take();
        if let Some(flaw) = self.flaw {
            flaw.damage(&mut self.disk, before_last_append);
        }
    }

    /// Restarts from the disk alone.
    pub fn restart(&mut self) {
        let disk = &self.disk;
        self.node = Some(Node::restart(
            self.id,
            disk.current_term,
            disk.voted_for,
            disk.log(),
        ));
        self.commands = disk.commands.clone();
        self.state = disk.snapshot.state;
    }

    /// Executes `AppendLogEntries`; see [`Disk::append`].
    pub fn append(&mut self, entries: &LogEntries, keep: usize) -> Result<(), &'static str> {
        match self.flaw {
            Some(Flaw::AppendNotSynced) => self.before_last_append = Some(self.disk.clone()),
            Some(Flaw::AppendKeepsTail) => {
                return self.disk.append_keeping_tail(entries, &self.commands);
            }
            _ => {}
        }
        self.disk.append(entries, &self.commands, keep)
    }

    /// The action that [`next_effect`](crate::integration::Integration::next_effect) will execute or skip next.
    #[must_use]
    pub fn next_action(&self) -> Option<Action> {
        let mut actions = self.node.as_ref()?.actions().clone();
        match self.flaw {
            Some(flaw) => flaw.next_action(&mut actions),
            None => actions.next(),
        }
    }

    /// The power fails in the middle of an append: the first `keep` entries are stored.
    pub fn tear_append(&mut self, entries: &LogEntries, keep: usize) -> Result<(), &'static str> {
        self.disk.append(entries, &self.commands, keep)
    }

    /// The commit index, as far as this server knows.
    #[must_use]
    pub fn commit_index(&self) -> LogIndex {
        match (&self.node, self.flaw) {
            (None, _) => LogIndex::ZERO,
            (Some(node), None) => node.commit_index(),
            // An entry that was once considered committed is applied, and stays applied.
            (Some(node), Some(flaw)) => flaw.commit_index(node).max(self.state.applied),
        }
    }

    /// The status of a read.
    #[must_use]
    pub fn read_status(&self, read: &Read) -> ReadStatus {
        let Some(node) = &self.node else {
            return ReadStatus::Lost;
        };
        self.flaw.map_or_else(
            || node.read_status(read.token),
            |flaw| flaw.read_status(node, read),
        )
    }

    /// The command of the entry at `position`.
    fn command(&self, position: LogPosition) -> Option<u64> {
        match self.flaw {
            Some(Flaw::CommandsByIndex) => self.commands.get_by_index(position.index),
            _ => self.commands.get(position),
        }
    }

    /// The commands of the `Command` entries among `entries`, in order; `None` if one is missing.
    #[must_use]
    pub fn commands_of(&self, entries: &LogEntries) -> Option<Vec<u64>> {
        let commands = entries
            .iter_with_positions()
            .filter(|(_, entry)| *entry == LogEntry::Command);
        commands
            .map(|(position, _)| self.command(position))
            .collect()
    }

    /// Passes a message to the node. Keeps the commands of the entries that the node has appended to its log, by position.
    pub fn receive(&mut self, mut message: Message, commands: &[u64]) {
        let Some(node) = &mut self.node else { return };
        if let Some(flaw) = self.flaw {
            flaw.alter_message(node, self.newest_seqno, &mut message);
            for vote in flaw.further_votes(node, &message) {
                node.handle_message(vote);
            }
        }
        let entries = match &message {
            Message::AppendEntriesCall { entries, .. } => Some(entries.clone()),
            _ => None,
        };
        node.handle_message(message);
        self.commands
            .truncate_after(node.log().last_position().index);
        if let Some(entries) = entries {
            self.keep_commands(&entries, commands);
        }
    }

    fn keep_commands(&mut self, entries: &LogEntries, commands: &[u64]) {
        let Some(node) = &self.node else { return };
        let command_entries = entries
            .iter_with_positions()
            .filter(|(_, entry)| *entry == LogEntry::Command);
        for ((position, _), &command) in command_entries.zip(commands) {
            // A runtime that stores commands by index alone keeps the first one.
            let is_kept_by_index = self.flaw == Some(Flaw::CommandsByIndex)
                && self.commands.get_by_index(position.index).is_some();
            let is_appended = position.index > node.log().snapshot_position().index
                && node.log().entries().contains(position)
                && !is_kept_by_index;
            if is_appended {
                self.commands.insert(position, command);
            }
        }
    }

    /// Receives a snapshot from the leader.
    pub fn receive_snapshot(&mut self, snapshot: Snapshot) {
        if self.has_async_storage() {
            self.begin_snapshot(snapshot);
        } else {
            self.install(snapshot);
        }
    }

    /// Writes a snapshot to the disk. It counts as stored when the node has accepted it.
    pub(crate) fn install(&mut self, snapshot: Snapshot) {
        let Some(node) = &mut self.node else { return };
        if !node.handle_snapshot_installed(snapshot.position, snapshot.config.clone()) {
            if self.flaw == Some(Flaw::TakesOlderSnapshots) {
                self.state = snapshot.state;
            }
            return;
        }
        self.commands
            .truncate_after(node.log().last_position().index);
        if self.state.applied < snapshot.state.applied {
            self.state = snapshot.state;
        }
        self.disk.install(snapshot);
    }

    /// The present state with its position and configuration.
    fn snapshot_of_state(&self) -> Option<Snapshot> {
        let log = self.node.as_ref()?.log();
        let (position, config) = log.get_position_and_config(self.state.applied)?;
        Some(Snapshot {
            position,
            config: config.clone(),
            state: self.state,
        })
    }

    /// Takes a snapshot of the present state.
    pub fn take_snapshot(&mut self) {
        let Some(mut snapshot) = self.snapshot_of_state() else {
            return;
        };
        if self.has_async_storage() {
            return self.begin_snapshot(snapshot);
        }
        let Some(node) = &mut self.node else { return };
        if node.handle_snapshot_installed(snapshot.position, snapshot.config.clone()) {
            if self.flaw == Some(Flaw::SnapshotWithLatestConfig) {
                snapshot.config = node.config().clone();
            }
            self.disk.install(snapshot);
        }
    }

    /// Drops the commands that the snapshot covers, once no pending message needs them.
    pub fn drop_compacted_commands(&mut self) {
        if let Some(node) = &self.node
            && node.actions().is_empty()
        {
            self.commands
                .drop_through(node.log().snapshot_position().index);
        }
    }

    /// Applies the next committed entry. Returns whether there was one, or an error if the entry or its command is missing.
    pub fn apply_next(&mut self) -> Result<bool, &'static str> {
        let Some(node) = &self.node else {
            return Ok(false);
        };
        let is_stored = !self.has_async_storage() || self.state.applied < node.durable_index();
        if self.state.applied >= self.commit_index() || !is_stored {
            return Ok(false);
        }
        let index = self.state.applied + LogIndex::new(1);
        let entries = node.log().entries();
        let term = entries
            .get_term(index)
            .ok_or("a committed entry is not in the log")?;
        let command = match entries.get_entry(index) {
            Some(LogEntry::Command) => {
                let command = self.command(LogPosition { term, index });
                Some(command.ok_or("the command of a committed entry is gone")?)
            }
            _ => None,
        };
        self.state.apply(index, command);
        Ok(true)
    }
}
