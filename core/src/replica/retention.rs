//! How much of the committed log stays in memory, for followers that are behind (§7).

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use super::Replica;
use super::payloads::Payload;
use crate::{LogIndex, LogPosition, NodeId};

/// # Memory
impl<P: Payload> Replica<P> {
    /// Frees the memory that an idle replica does not need: the spare capacity of its buffers, and the entries that
    /// [`keep_bytes`](super::ReplicaOptions::keep_bytes) keeps from before the snapshot. A few kilobytes remain.
    ///
    /// Entries after the snapshot stay, so first take a snapshot or call [`compact_log`](Self::compact_log). The call is safe at any
    /// time. But the next writes allocate again, and a follower that lacks freed entries needs the snapshot. Entries stay for a
    /// follower that is catching up within [`catch_up_bytes`](super::ReplicaOptions::catch_up_bytes).
    ///
    /// ```
    /// # use raftbare::replica::{Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// # replica.create_cluster(&[NodeId::new(1)]);
    /// # while let Some(batch) = replica.next_batch() {
    /// #     for _output in replica.persisted(batch) {}
    /// # }
    /// // ... sync the state ...
    /// replica.compact_log(replica.applied());
    /// replica.shrink_to_fit();
    /// assert_eq!(replica.node().log_start().index, replica.applied());
    /// ```
    pub fn shrink_to_fit(&mut self) {
        let end = self.node.log().snapshot_position().index;
        self.node.keep_after(self.extend_for_followers(end, end));
        self.payloads
            .shrink_to_fit(self.node.log(), self.node.log_start().index);
        self.output.proposals.free_if_empty();
        self.output.reads.free_if_empty();
        self.spare_payloads = Vec::new();
        self.spare_given = Vec::new();
        // A B-tree keeps its last node, which has room for eleven messages.
        for sends in [
            &mut self.node.actions_mut().send_messages,
            &mut self.output.outbox.sends,
        ] {
            if sends.is_empty() {
                *sends = BTreeMap::new();
            }
        }
        if self.output.answers.is_empty() {
            self.output.answers = VecDeque::new();
        }
    }

    /// Returns whether a new snapshot should wait until a follower has the present one.
    ///
    /// It waits only for followers that keep answering, and never until proposals are refused because the log is full.
    pub(super) fn waits_for_transfer(&self) -> bool {
        let options = &self.output.options;
        let len = self.log_len();
        let is_overdue = len >= options.snapshot_after.saturating_mul(2)
            || self.output.applied_bytes >= options.snapshot_after_bytes.saturating_mul(2);
        let cost = self.payloads.cost();
        let sending = &self.output.sending;
        let is_short = !is_overdue || cost <= options.keep_bytes.saturating_mul(2);
        let waits = match self.max_log_during_transfer {
            Some(max_bytes) => cost <= max_bytes && sending.is_under_way(),
            None => is_short && sending.makes_progress(),
        };
        let is_in_budget = cost <= options.catch_up_bytes && sending.has_undamaged();
        let has_room = len < options.max_log.saturating_sub(options.max_uncommitted);
        (waits || is_in_budget) && has_room
    }

    /// Lowers the `start` of the entries that are kept before a snapshot at `end`, for each follower whose missing entries fit into
    /// the budget. A part of them would not save it the snapshot.
    pub(super) fn extend_for_followers(&self, mut start: LogIndex, end: LogIndex) -> LogIndex {
        if !self.node.role().is_leader() {
            return start;
        }
        let budget = self.output.options.catch_up_bytes;
        let lowest = self.payloads.start_within(end, budget);
        for id in self.servers() {
            if let Some(index) = self.continues_after(id).filter(|&index| index >= lowest) {
                start = start.min(index);
            }
        }
        start
    }

    /// Returns the index after which a follower needs this leader's entries. `None` if it has been silent for too long.
    ///
    /// Loading a snapshot can take any time. So silence after the last chunk does not count while the budget keeps the next entries.
    pub(super) fn continues_after(&self, id: NodeId) -> Option<LogIndex> {
        let options = &self.output.options;
        let acknowledged = self.output.acknowledged_index(&self.node, id);
        let catch_up = self.output.flows.catch_up(id);
        let sent = catch_up.map_or(LogIndex::ZERO, |catch_up| catch_up.sent_snapshot);
        let is_loading = sent > LogIndex::ZERO && sent >= acknowledged;
        if is_loading && options.catch_up_bytes > 0 && sent >= self.node.log_start().index {
            return Some(sent);
        }
        let is_up = self.contacts.silent_timeouts(id) < options.transfer_timeouts.max(1)
            || self.contacts.has_answered(&self.node, id, 0);
        is_up.then_some(acknowledged)
    }

    /// §7: records the position in a follower's reply. A follower that can go on with entries needs no snapshot.
    pub(super) fn record_position(&mut self, from: NodeId, position: LogPosition) {
        let is_behind = position.index < self.node.log().snapshot_position().index;
        if (is_behind || !self.output.sending.is_empty()) && self.node.has_position(position) {
            self.output.sending.retain(|id| id != from);
            if let Some(catch_up) = self.output.flows.catch_up_mut(from) {
                catch_up.acknowledged = position.index;
            }
        }
    }
}
