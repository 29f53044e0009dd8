//! Asynchronous storage (thesis §10.2.1): votes and acknowledgements are held back until they are stored.
//!
//! Only with [`NodeOptions::asynchronous_storage`](crate::NodeOptions::asynchronous_storage). Without it, everything
//! that was taken from the actions counts as stored. Messages that are held back are not among the actions; they are
//! queued there when the write is reported.

use alloc::boxed::Box;

use super::Node;
use crate::unstored_writes::UnstoredWrites;
use crate::{LogIndex, LogPosition, Message, MessageHeader, MessageSeqNo, NodeId, Term};

impl Node {
    /// Call this when the log is durably stored up to `position`, the last position of an
    /// [`AppendLogEntries`](crate::Action::AppendLogEntries) that you have taken.
    ///
    /// Preconditions: write in the order in which you have taken the actions, and report in the same order. One report
    /// covers all earlier ones, and may be repeated. Does nothing without
    /// [`asynchronous_storage`](crate::NodeOptions::asynchronous_storage).
    ///
    /// Actions: the acknowledgement and the append that waited for this write, and those that follow from a commit.
    ///
    /// ```
    /// # use raftbare::{Action, LogPosition, Node, NodeId, NodeOptions};
    /// let mut options = NodeOptions::default();
    /// options.asynchronous_storage = true;
    /// let mut node = Node::start(NodeId::new(1));
    /// node.set_options(options);
    /// node.create_cluster(&[NodeId::new(1)]);
    /// let term = node.current_term();
    /// let vote = node.voted_for();
    /// let mut end = LogPosition::ZERO;
    /// while let Some(action) = node.actions_mut().next() {
    ///     if let Action::AppendLogEntries(entries) = &action {
    ///         end = entries.last_position();
    ///     }
    ///     // ... execute the action, but do not wait for a write ...
    /// }
    /// assert!(node.role().is_candidate()); // its own vote is not stored yet
    /// node.handle_hard_state_persisted(term, vote);
    /// assert!(node.role().is_leader());
    /// node.handle_log_persisted(end);
    /// assert_eq!(node.durable_index(), end.index);
    /// ```
    pub fn handle_log_persisted(&mut self, position: LogPosition) {
        self.begin_input();
        let is_in_log = self.log.entries().contains(position);
        let Some(unstored) = &mut self.unstored else {
            return;
        };
        unstored.record_log_stored(position, is_in_log);
        self.offer_append();
        self.release_acknowledgement();
        self.advance_commit_index();
    }

    /// Call this when this term and this vote are durably stored. Pass the values that they had when you took
    /// [`SaveCurrentTerm`](crate::Action::SaveCurrentTerm) and [`SaveVotedFor`](crate::Action::SaveVotedFor).
    ///
    /// Preconditions: report both values together, and in the order in which you have taken them. Does nothing without
    /// [`asynchronous_storage`](crate::NodeOptions::asynchronous_storage).
    ///
    /// Actions: the vote, the vote request or the acknowledgement that waited for this write.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId, Term};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.handle_hard_state_persisted(Term::new(0), None); // of no interest by default
    /// assert!(node.actions().is_empty());
    /// ```
    pub fn handle_hard_state_persisted(&mut self, term: Term, voted_for: Option<NodeId>) {
        self.begin_input();
        let Some(unstored) = &mut self.unstored else {
            return;
        };
        unstored.record_hard_state_stored(term, voted_for);
        self.release_vote();
        self.release_acknowledgement();
        self.stand_for_election();
    }

    /// The index up to which the log is stored. Never apply entries beyond it, even if they are committed.
    ///
    /// By default, entries count as stored once you have taken them from the actions; with
    /// [`asynchronous_storage`](crate::NodeOptions::asynchronous_storage), once you have reported them. A leader counts
    /// itself towards a majority only up to here.
    ///
    /// ```
    /// # use raftbare::{LogIndex, Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.create_cluster(&[NodeId::new(1)]);
    /// assert_eq!(node.durable_index(), LogIndex::ZERO);
    /// while let Some(_action) = node.actions_mut().next() { /* execute */ }
    /// assert_eq!(node.durable_index(), LogIndex::new(2));
    /// ```
    #[must_use]
    #[cfg_attr(not(target_os = "none"), inline)]
    pub fn durable_index(&self) -> LogIndex {
        match &self.unstored {
            Some(unstored) => unstored.durable_index(),
            None => self.handed_over_index(),
        }
    }

    /// Enables asynchronous storage if the option is set. All actions taken so far count as stored. It cannot be
    /// disabled again, because writes in progress would then count as stored.
    pub(super) fn follow_options_with_storage(&mut self) {
        self.options.asynchronous_storage |= self.unstored.is_some();
        if !self.options.asynchronous_storage || self.unstored.is_some() {
            return;
        }
        let saves = self.actions.save_current_term || self.actions.save_voted_for;
        let hard_state = (!saves).then_some((self.current_term, self.voted_for));
        let stored = self.position_at(self.handed_over_index());
        let mut unstored = UnstoredWrites::new(stored, hard_state);
        unstored.is_offered = self.actions.append_log_entries.is_some();
        self.unstored = Some(Box::new(unstored));
    }

    /// Records that an append was taken since the last input.
    pub(super) fn record_taken_append(&mut self) {
        let Some(unstored) = &mut self.unstored else {
            return;
        };
        if unstored.is_offered && self.actions.append_log_entries.is_none() {
            unstored.record_taken(self.log.last_position());
        }
    }

    /// Queues an append with all entries that were not taken yet, unless it must wait for earlier writes.
    pub(super) fn offer_append(&mut self) {
        let last_index = self.log.last_position().index;
        let Some(unstored) = &self.unstored else {
            return;
        };
        let start = unstored.next_write(last_index);
        let entries = start.and_then(|index| self.log.entries().since(self.position_at(index)));
        if let Some(unstored) = &mut self.unstored {
            unstored.is_offered = entries.is_some();
        }
        self.actions.append_log_entries = entries;
    }

    /// §7: records a stored snapshot. Earlier writes can still be in progress.
    pub(super) fn record_snapshot_stored(&mut self, position: LogPosition, is_in_log: bool) {
        let entries = self.log.entries();
        if let Some(unstored) = &mut self.unstored {
            unstored.record_snapshot(position, is_in_log);
            unstored.renew_acknowledgements(position, |position| entries.contains(position));
        }
        self.offer_append();
        self.release_acknowledgement();
    }

    /// Returns whether the term or the vote is not stored yet.
    pub(super) fn waits_for_hard_state(&self) -> bool {
        let unstored = self.unstored.as_ref();
        unstored.is_some_and(|writes| !writes.has_stored_vote(self.current_term, self.voted_for))
    }

    /// Returns whether the storage of this node has stalled. Then it starts no election: it could not promise anything,
    /// and after a restart it would return with a term that no other node knows.
    pub(super) fn waits_for_storage(&self) -> bool {
        self.waits_for_hard_state()
            || self
                .unstored
                .as_ref()
                .is_some_and(|writes| writes.is_stalled())
    }

    /// Records a timeout of a node that is not the leader. Returns whether it may start an election.
    pub(super) fn tick_campaign_storage(&mut self) -> bool {
        let waits = self.waits_for_storage();
        self.unstored.as_mut().map(|writes| writes.take_stall());
        !waits
    }

    /// Records a timeout of the leader. Returns whether its own storage makes progress. With stable leadership, the
    /// storage may not stall for longer than a majority may be silent.
    pub(super) fn tick_leader_storage(&mut self) -> bool {
        let (Some(stable), Some(unstored)) = (self.options.stable_leadership, &mut self.unstored)
        else {
            return true;
        };
        unstored.on_leader_timeout() < stable.most_silent_timeouts()
    }

    /// §5.3: replies to a call of the leader, now or when the position is stored.
    pub(super) fn acknowledge(&mut self, call: MessageHeader, last_position: LogPosition) {
        match &mut self.unstored {
            None => self.send_acknowledgement(call.from, call.seqno, last_position),
            Some(unstored) => {
                unstored.forget_vote();
                unstored.hold_acknowledgement(call.from, call.seqno, last_position);
                self.release_acknowledgement();
            }
        }
    }

    /// §5.2: gives the vote of this term, now or when it is stored.
    pub(super) fn grant_vote(&mut self, call: MessageHeader) {
        match &mut self.unstored {
            None => self.send_vote(call.from, call.seqno),
            Some(unstored) => {
                unstored.hold_vote(call.from, call.seqno);
                self.release_vote();
            }
        }
    }

    fn release_acknowledgement(&mut self) {
        let Some(unstored) = &mut self.unstored else {
            return;
        };
        if !unstored.has_stored_term(self.current_term) {
            return;
        }
        let entries = self.log.entries();
        let released = unstored.take_acknowledgement(|position| entries.contains(position));
        if let Some((leader, seqno, position)) = released {
            self.send_acknowledgement(leader, seqno, position);
        }
    }

    fn release_vote(&mut self) {
        let unstored = self.unstored.as_mut();
        let released = unstored.and_then(|writes| writes.take_vote(self.current_term));
        if let Some((candidate, seqno)) = released {
            self.send_vote(candidate, seqno);
        }
    }

    pub(super) fn send_acknowledgement(
        &mut self,
        leader: NodeId,
        seqno: MessageSeqNo,
        last_position: LogPosition,
    ) {
        let header = self.header(seqno);
        self.send(
            leader,
            Message::AppendEntriesReply {
                header,
                last_position,
            },
        );
    }

    fn send_vote(&mut self, candidate: NodeId, seqno: MessageSeqNo) {
        let header = self.header(seqno);
        self.send(
            candidate,
            Message::RequestVoteReply {
                header,
                vote_granted: true,
            },
        );
    }
}
