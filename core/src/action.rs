//! [`Action`] and [`Actions`]: work that a node leaves to your program.

use alloc::collections::btree_map::Entry;
use alloc::collections::{BTreeMap, BTreeSet};

use crate::entries::EntryRef;
use crate::{ClusterConfig, Log, LogEntries, LogPosition, Message, NodeId};

/// An action that you must execute for a node. See [`Actions`] for the order.
///
/// ```
/// use raftbare::{Action, Node, NodeId};
///
/// let mut node = Node::start(NodeId::new(1));
/// node.create_cluster(&[NodeId::new(1), NodeId::new(2)]);
/// while let Some(action) = node.actions_mut().next() {
///     match action {
///         Action::SetElectionTimeout => { /* (re)start the timer */ }
///         Action::SaveCurrentTerm | Action::SaveVotedFor => { /* write and sync */ }
///         Action::BroadcastMessage(_message) => { /* send to every node of `peers()` */ }
///         Action::AppendLogEntries(_entries) => { /* truncate, write, sync */ }
///         Action::SendMessage(_to, _message) => { /* send */ }
///         Action::InstallSnapshot(_to) => { /* send a snapshot */ }
///     }
/// }
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Action {
    /// Restart the timer. When it fires, call [`Node::handle_election_timeout`](crate::Node::handle_election_timeout).
    ///
    /// The duration depends on the role at the moment when you execute the action: see
    /// [the rules for the timer](crate::guide::timer).
    SetElectionTimeout,
    /// Store [`Node::current_term`](crate::Node::current_term) durably before the next action.
    SaveCurrentTerm,
    /// Store [`Node::voted_for`](crate::Node::voted_for) durably before the next action.
    SaveVotedFor,
    /// Send the message to every node of [`Node::peers`](crate::Node::peers).
    BroadcastMessage(Message),
    /// Store the entries durably before the next action: first remove all stored entries after
    /// [`LogEntries::prev_position`], then append these. There is never a gap. If there are no entries, only remove the
    /// old ones.
    AppendLogEntries(LogEntries),
    /// Send the message to this node. You may shorten the entries of a call with [`LogEntries::truncate`].
    SendMessage(NodeId, Message),
    /// Send a snapshot to this node, because the entries that it needs are no longer in the log (§7). When the other
    /// node has stored the snapshot, call [`Node::handle_snapshot_installed`](crate::Node::handle_snapshot_installed)
    /// there. The action is repeated as long as the node needs the snapshot.
    InstallSnapshot(NodeId),
}

/// The pending actions by kind.
///
/// As an [`Iterator`] it removes and returns them in the safe order:
///
/// 1. `set_election_timeout`, 2. `save_current_term`, 3. `save_voted_for`, 4. `broadcast_message`,
///    5. `append_log_entries`, 6. `send_messages`, 7. `install_snapshots`
///
/// Votes and acknowledgements are in `send_messages`, after everything that must be durable before them. The leader
/// counts itself only for entries that were taken from here. So without asynchronous storage, finish each write before you
/// send a later message or act on the commit index. You may process several inputs before taking the actions.
/// Pending actions are then merged: one timer, one append of all entries that are not stored yet, one message per node.
/// You may also take only some of the actions, if you keep the order.
///
/// ```
/// use raftbare::{Actions, Action};
///
/// let mut actions = Actions::default();
/// actions.save_voted_for = true;
/// actions.save_current_term = true;
/// assert_eq!(actions.next(), Some(Action::SaveCurrentTerm));
/// assert_eq!(actions.next(), Some(Action::SaveVotedFor));
/// assert!(actions.is_empty());
/// ```
#[derive(Debug, Default, Clone, PartialEq, Eq, Hash)]
pub struct Actions {
    /// Pending [`Action::SetElectionTimeout`].
    pub set_election_timeout: bool,
    /// Pending [`Action::SaveCurrentTerm`].
    pub save_current_term: bool,
    /// Pending [`Action::SaveVotedFor`].
    pub save_voted_for: bool,
    /// Pending [`Action::BroadcastMessage`].
    pub broadcast_message: Option<Message>,
    /// Pending [`Action::AppendLogEntries`]: all log entries that were not taken yet.
    pub append_log_entries: Option<LogEntries>,
    /// Pending [`Action::SendMessage`]s.
    pub send_messages: BTreeMap<NodeId, Message>,
    /// Pending [`Action::InstallSnapshot`]s.
    pub install_snapshots: BTreeSet<NodeId>,
}

impl Actions {
    /// Maximum number of pending messages for nodes outside the configuration.
    const MAX_NON_MEMBERS: usize = 16;

    /// Returns whether no action is pending.
    ///
    /// ```
    /// assert!(raftbare::Actions::default().is_empty());
    /// ```
    #[must_use]
    pub fn is_empty(&self) -> bool {
        !self.set_election_timeout
            && !self.save_current_term
            && !self.save_voted_for
            && self.broadcast_message.is_none()
            && self.append_log_entries.is_none()
            && self.send_messages.is_empty()
            && self.install_snapshots.is_empty()
    }

    /// Queues a message to one node, merged with any message that is pending for that node.
    ///
    /// At most 16 messages wait for nodes outside the configuration. When the queue is full, a rejection or the message
    /// of the oldest term makes room for the next one, and new rejections are dropped.
    pub(crate) fn send(&mut self, to: NodeId, message: Message, log: &Log) {
        // There cannot be too many if there are fewer messages in total.
        let has_room =
            self.send_messages.len() < Self::MAX_NON_MEMBERS || self.make_room(to, &message, log);
        if !has_room {
            return;
        }
        match self.send_messages.entry(to) {
            Entry::Vacant(place) => {
                place.insert(message);
            }
            Entry::Occupied(mut place) => place.get_mut().replace_by(message, log),
        }
    }

    /// Drops messages to non-members until one more fits. Returns `false` if `message` itself should be dropped.
    #[cold]
    fn make_room(&mut self, to: NodeId, message: &Message, log: &Log) -> bool {
        let config = log.latest_config();
        let is_non_member = !config.contains(to);
        // Members may have left the configuration while their messages were pending.
        let capacity = Self::MAX_NON_MEMBERS.saturating_add(config.most_nodes());
        if !is_non_member && self.send_messages.len() < capacity {
            return true;
        }
        while self.non_member_messages(to, config).count() >= Self::MAX_NON_MEMBERS {
            if is_non_member && message.is_refusal() {
                return false;
            }
            let least = self
                .non_member_messages(to, config)
                .min_by_key(|(_, message)| (!message.is_refusal(), message.term()));
            least
                .map(|(id, _)| id)
                .map(|id| self.send_messages.remove(&id));
        }
        true
    }

    /// The pending messages for nodes outside the configuration, except for `to`.
    fn non_member_messages<'a>(
        &'a self,
        to: NodeId,
        config: &'a ClusterConfig,
    ) -> impl Iterator<Item = (NodeId, &'a Message)> {
        let others = self
            .send_messages
            .iter()
            .map(|(&id, message)| (id, message));
        others.filter(move |&(id, _)| id != to && !config.contains(id))
    }

    /// Drops the pending calls of a node that is no longer candidate or leader. They count as lost: their entries may
    /// be gone from the log before the user gets to send them.
    pub(crate) fn withdraw_calls(&mut self) {
        self.broadcast_message = None;
        self.withdraw(Message::is_call);
        self.install_snapshots.clear();
    }

    /// Drops the pending acknowledgements of a past term. Its leader has been replaced, and the acknowledged entries
    /// may be overwritten before the user gets to send them.
    pub(crate) fn withdraw_acknowledgements(&mut self) {
        self.withdraw(|message| matches!(message, Message::AppendEntriesReply { .. }));
    }

    /// Drops the matching messages. Avoids `retain` to reduce code size, because there are few messages.
    fn withdraw(&mut self, is_withdrawn: fn(&Message) -> bool) {
        let next = |messages: &BTreeMap<NodeId, Message>| {
            let mut messages = messages.iter();
            let withdrawn = messages.find(|(_, message)| is_withdrawn(message));
            withdrawn.map(|(&id, _)| id)
        };
        while let Some(id) = next(&self.send_messages) {
            self.send_messages.remove(&id);
        }
    }

    /// Takes the first node that waits for a snapshot.
    ///
    /// Rebuilds the set to reduce code size: this path is rare, and nothing else removes elements from a `BTreeSet`.
    #[cold]
    fn next_snapshot(&mut self) -> Option<NodeId> {
        let nodes = core::mem::take(&mut self.install_snapshots);
        self.install_snapshots.extend(nodes.iter().skip(1));
        nodes.first().copied()
    }

    /// Adds an entry to the pending append if that ends at `prev`. Otherwise returns `false`.
    pub(crate) fn extend_append(&mut self, prev: LogPosition, entry: EntryRef<'_>) -> bool {
        let pending = self
            .append_log_entries
            .get_or_insert_with(|| LogEntries::new(prev));
        let extends = pending.last_index() == prev.index;
        if extends {
            pending.push_ref(entry);
        }
        extends
    }
}

impl Iterator for Actions {
    type Item = Action;

    /// Takes the pending action of the highest priority.
    fn next(&mut self) -> Option<Action> {
        // Most actions are not pending, so testing a field before clearing it saves a memory write.
        if self.set_election_timeout {
            self.set_election_timeout = false;
            return Some(Action::SetElectionTimeout);
        }
        if self.save_current_term {
            self.save_current_term = false;
            return Some(Action::SaveCurrentTerm);
        }
        if self.save_voted_for {
            self.save_voted_for = false;
            return Some(Action::SaveVotedFor);
        }
        if self.broadcast_message.is_some() {
            return self.broadcast_message.take().map(Action::BroadcastMessage);
        }
        if self.append_log_entries.is_some() {
            return self.append_log_entries.take().map(Action::AppendLogEntries);
        }
        if let Some((to, message)) = self.send_messages.pop_first() {
            return Some(Action::SendMessage(to, message));
        }
        if self.install_snapshots.is_empty() {
            return None;
        }
        self.next_snapshot().map(Action::InstallSnapshot)
    }
}
