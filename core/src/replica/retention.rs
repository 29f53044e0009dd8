//! How much of the committed log stays in memory, for followers that are behind (§7).

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use super::Replica;
use super::payloads::{Payload, PayloadLog};
use crate::{LogIndex, LogPosition, NodeId};

/// Multiplies the timeout of a new member that loads its snapshot, and of a transfer if there is a budget (`catch_up_bytes`).
/// An idle cluster never exhausts the budget. Meanwhile, the transfer blocks compaction, and a new member blocks all other
/// membership changes.
const PATIENCE_DURING_TRANSFER: u32 = 10;

/// # Memory
impl<P: Payload> Replica<P> {
    /// Frees the memory that an idle replica does not need: the spare capacity of its buffers, and the entries that
    /// [`keep_bytes`](super::ReplicaOptions::keep_bytes) keeps from before the snapshot. A few kilobytes remain.
    ///
    /// Entries after the snapshot stay, so first take a snapshot or call [`compact_log`](Self::compact_log). The call is safe at any
    /// time. But the next writes allocate again, and a follower that lacks freed entries needs the snapshot. Entries stay for a
    /// follower that is behind or down, within [`catch_up_bytes`](super::ReplicaOptions::catch_up_bytes).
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
    /// replica.compact_log(replica.state_index());
    /// replica.shrink_to_fit();
    /// assert_eq!(replica.node().log_start().index, replica.state_index());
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
    /// Beyond the budget, it waits only for followers that keep answering. It never waits until proposals are refused because the
    /// log is full.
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
        let is_in_budget = self.has_budget()
            && sending.has_undamaged()
            && self.cost_after_snapshot() <= options.catch_up_bytes;
        let has_room = len < options.max_log.saturating_sub(options.max_uncommitted);
        (waits || is_in_budget) && has_room
    }

    pub(super) fn has_budget(&self) -> bool {
        self.output.options.catch_up_bytes > 0
    }

    /// Returns the cost of the entries that the receiver of the snapshot needs next. Visits only entries that are not applied.
    fn cost_after_snapshot(&self) -> usize {
        let applied = self.output.applied;
        let count = applied.distance_from(self.node.log().snapshot_position().index);
        PayloadLog::<P>::overhead(count)
            .saturating_add(self.output.applied_bytes)
            .saturating_add(self.payloads.cost_after(applied))
    }

    /// §7: gives up the kept entries of followers that exceed the budget, while a transfer delays the compaction that would do so.
    pub(super) fn enforce_budget(&mut self) {
        // A dead follower must leave room in the log for the writes that arrive while the next snapshot is taken.
        if self.log_len() >= self.output.options.max_log / 2 && !self.is_copying() {
            self.end_silent_transfers(self.output.options.transfer_timeouts.max(1));
        }
        let options = &self.output.options;
        let end = self.node.log().snapshot_position().index;
        let is_exceeded = self.has_budget() && self.payloads.cost() > options.catch_up_bytes;
        if is_exceeded && !self.output.sending.is_empty() {
            let start = self.payloads.start_within(end, options.keep_bytes);
            let last = self.node.log().last_position().index;
            self.node.keep_after(self.extend_for_followers(start, last));
        }
    }

    /// Lowers the `start` of the kept entries for each follower whose missing entries up to `end` all fit into the
    /// budget. With only some of those entries, the follower would still need the snapshot.
    pub(super) fn extend_for_followers(&self, start: LogIndex, end: LogIndex) -> LogIndex {
        if !self.node.role().is_leader() {
            return start;
        }
        let budget = self.output.options.catch_up_bytes;
        let lowest = self.payloads.start_within(end, budget);
        let needs = self.servers().map(|id| self.continues_after(id));
        needs
            .filter(|&index| index >= lowest)
            .fold(start, LogIndex::min)
    }

    /// Returns the index after which a follower needs this leader's entries, whether or not it is up.
    fn continues_after(&self, id: NodeId) -> LogIndex {
        let acknowledged = self.output.acknowledged_index(&self.node, id);
        let start = self.node.log_start();
        // A follower that has been down since the election, such as the former leader, can need any entry from before this term.
        let is_unknown = acknowledged == LogIndex::ZERO && self.snapshot_progress(id).is_none();
        match self.snapshot_being_loaded(id) {
            Some(index) => index,
            None if is_unknown && start.term < self.node.current_term() => start.index,
            None => acknowledged,
        }
    }

    /// Returns the index of a snapshot whose last chunk was sent to this follower, while this leader has the entries after it.
    fn snapshot_being_loaded(&self, id: NodeId) -> Option<LogIndex> {
        let sent = self.output.flows.catch_up(id)?.sent_snapshot;
        let is_loading =
            sent > LogIndex::ZERO && sent >= self.output.acknowledged_index(&self.node, id);
        (is_loading && sent >= self.node.log_start().index).then_some(sent)
    }

    /// Returns the number of timeouts for which a transfer waits for a silent follower, if there is a budget.
    pub(super) fn longest_outage(&self) -> u32 {
        let timeouts = self.output.options.transfer_timeouts.max(1);
        timeouts.saturating_mul(PATIENCE_DURING_TRANSFER)
    }

    /// Returns whether a new member has been silent for too long. With a budget, loading a snapshot can take any time.
    pub(super) fn is_joiner_lost(&self, id: NodeId) -> bool {
        let is_loading = self.snapshot_being_loaded(id).is_some();
        let is_slow = match self.has_budget() {
            true if is_loading => return false,
            true => self.snapshot_progress(id).is_some(),
            false => is_loading,
        };
        let limit = match is_slow {
            true => self.longest_outage(),
            false => self.output.options.transfer_timeouts.max(1),
        };
        self.contacts.silent_timeouts(id) >= limit && !self.contacts.has_answered(&self.node, id, 0)
    }

    /// §7: ends the transfers that the budget has kept for followers that have been silent for `limit` timeouts. Otherwise, each
    /// would hold back the next snapshot too, and ask for a copy of it.
    pub(super) fn end_silent_transfers(&mut self, limit: u32) {
        if self.has_budget() {
            let is_up = |id| self.contacts.silent_timeouts(id) < limit;
            self.output.sending.retain(is_up);
        }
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
