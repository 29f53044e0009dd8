//! Snapshots, in every role (§7).

use super::Node;
use crate::{ClusterConfig, LogEntries, LogIndex, LogPosition, Message, NodeId, Term};

impl Node {
    /// Call this when a snapshot is stored: one of your own, or one from another node (§7).
    ///
    /// First store the snapshot with its position and configuration. It replaces all log entries up to
    /// `last_included_position`. If the log contains this position, the entries after it are kept; otherwise all
    /// entries are dropped, and a candidate becomes a follower. The commit index rises at least to the index of the
    /// snapshot.
    ///
    /// Preconditions, otherwise `false` is returned and nothing changes:
    /// - the position is not below that of the current snapshot;
    /// - the log contains it, or it is above the commit index and this node is not the leader;
    /// - at a leader, an entry of its own term is committed: its index is at most [`commit_index`](Self::commit_index);
    /// - `last_included_config` is the configuration at this position, if this node knows it.
    ///
    /// Everything up to the position must be committed. Only a leader can check this, and only for entries of its own
    /// term; otherwise the node relies on you. If it is wrong, two nodes can commit different entries at the same
    /// index. It does not matter which node sent the snapshot, or when. But never store a snapshot in place of a newer one.
    ///
    /// Actions: [`SaveCurrentTerm`](crate::Action::SaveCurrentTerm) and [`SaveVotedFor`](crate::Action::SaveVotedFor)
    /// if the snapshot has a higher term. A pending append keeps its entries above the snapshot. If stored entries
    /// above the snapshot were dropped, there is an append without entries, which removes them.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.create_cluster(&[NodeId::new(1)]);
    /// while let Some(_action) = node.actions_mut().next() { /* execute */ }
    /// let (position, config) = node.log().get_position_and_config(node.commit_index()).expect("in the log");
    /// let config = config.clone();
    /// // ... store the state of the application, `position` and `config` ...
    /// assert!(node.handle_snapshot_installed(position, config));
    /// assert_eq!(node.log().snapshot_position(), position);
    /// ```
    pub fn handle_snapshot_installed(
        &mut self,
        last_included_position: LogPosition,
        last_included_config: ClusterConfig,
    ) -> bool {
        let position = last_included_position;
        if self.is_uncommitted_here(position) {
            return false;
        }
        self.begin_input();
        if !self.accepts_snapshot(position, &last_included_config) {
            return false;
        }
        let is_in_log = self.log.entries().contains(position);
        if !is_in_log {
            // §5.2, §6: a candidate gives up, also in its own term. It has asked for votes with the old log, and would
            // count them by the snapshot's configuration, whose majority can miss the one that has elected a leader.
            self.become_follower(position.term);
        }
        let drops_entries = !is_in_log && position.index < self.log.last_position().index;
        self.emit_configs_of_snapshot(position, is_in_log, &last_included_config);
        self.log.compact(position, last_included_config);
        self.kept = None;
        self.commit_index = self.commit_index.max(position.index);
        self.renew_acknowledgements(position);
        if self.unstored.is_some() {
            self.record_snapshot_stored(position, is_in_log);
        } else {
            self.follow_snapshot_with_append(position, drops_entries);
        }
        true
    }

    /// Figure 2, "lastApplied": applied entries are committed. So after a restart, a stored state proves more than the
    /// snapshot does, and an older snapshot is ignored. Precondition: the log reaches `index`.
    pub(crate) fn record_applied(&mut self, index: LogIndex) {
        self.commit_index = self.commit_index.max(index);
    }

    /// §7: returns whether a snapshot at `position` is consistent with this node's log.
    pub(crate) fn accepts_snapshot(&self, position: LogPosition, config: &ClusterConfig) -> bool {
        if self.log.entries().contains(position) {
            let known = self.log.get_position_and_config(position.index);
            return known.is_some_and(|(_, known)| known == config);
        }
        // The log lacks `position`, so it must follow this node's commit index and current snapshot. An entry with
        // another term at that index was never committed (figure 8).
        !self.role().is_leader()
            && position.index > self.commit_index
            && position.term >= self.position_at(self.commit_index).term
    }

    /// §5.3: returns whether this node is the leader that proposed the entry at `position`, and has not counted a
    /// majority for it. Followers cannot know this, because they learn of a commit later.
    fn is_uncommitted_here(&self, position: LogPosition) -> bool {
        self.role().is_leader()
            && position.term == self.current_term
            && position.index > self.commit_index()
    }

    /// Lets the pending append start at the snapshot or later. If stored entries after the snapshot are no longer in
    /// the log, there must be an append, to remove them.
    fn follow_snapshot_with_append(&mut self, snapshot: LogPosition, drops_entries: bool) {
        let pending = self.actions.append_log_entries.as_ref();
        let pending_prev = pending.map(LogEntries::prev_position);
        if drops_entries || pending_prev.is_some_and(|prev| prev.index < snapshot.index) {
            self.actions.append_log_entries = self.log.entries().since(snapshot);
        }
    }

    /// Moves pending acknowledgements to the snapshot's position if their own position is no longer in the log.
    fn renew_acknowledgements(&mut self, snapshot: LogPosition) {
        for message in self.actions.send_messages.values_mut() {
            let Message::AppendEntriesReply { last_position, .. } = message else {
                continue;
            };
            if !self.log.entries().contains(*last_position) {
                *last_position = snapshot;
            }
        }
    }

    /// §5.2, §7: resets the timer on a part of a snapshot from the leader of this term, as on a heartbeat.
    pub(crate) fn record_chunk(&mut self, from: NodeId, term: Term) {
        if term == self.current_term && self.keep_following(from) {
            self.has_contact = true;
        }
    }
}
