//! [`UnstoredWrites`]: writes of an asynchronous storage that are not reported yet (thesis §10.2.1).
//!
//! This module only holds values. The module `node::storage` reads them, and holds back messages until their data is
//! stored.
//!
//! A write is an append that the user has taken from the actions. Writes that only extend the log follow each other at
//! once. A write that overwrites entries waits until all earlier ones are stored, and all later ones wait for it. So
//! the position at its end identifies a write, and a late or repeated report cannot be mistaken for that of another
//! write.

use crate::{LogIndex, LogPosition, MessageSeqNo, NodeId, Term};

/// The reported state of a node's storage. The state of its log follows from the fields:
///
/// | State | Condition | The next write | Ends when |
/// |---|---|---|---|
/// | settled | `is_settled` | is offered at once | the user takes it |
/// | appending | not settled, not `is_rewrite`, not [`overwrites`](Self::overwrites) | is offered at once | the newest write is reported, or a leader replaces its entries |
/// | waiting to overwrite | not settled, and `overwrites` | waits | the newest write is reported |
/// | overwriting | not settled, and `is_rewrite` | waits | the same |
///
/// A stored snapshot that covers the newest write counts as its report. Invariant: `durable` never exceeds `anchor`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct UnstoredWrites {
    /// The log is stored up to here.
    durable: LogIndex,
    /// The log was taken from the actions up to here.
    anchor: LogIndex,
    /// The end of the newest write.
    newest_write: LogPosition,
    /// Whether the newest write, and therefore every write, was reported as stored.
    is_settled: bool,
    /// Whether the newest write overwrites entries.
    is_rewrite: bool,
    /// Stored entries above the anchor must be removed, even if no entries replace them.
    cuts: bool,
    /// Whether an append is pending among the actions.
    pub(crate) is_offered: bool,
    /// The stored term and vote.
    hard_state: Option<(Term, Option<NodeId>)>,
    /// Whether a log write was reported as stored since the last timeout.
    has_reported: bool,
    /// Number of successive timeouts with a write in progress and no report.
    stalled_timeouts: u8,
    /// Pending acknowledgements for this leader, oldest first.
    leader: Option<NodeId>,
    acknowledgements: heapless::Vec<(MessageSeqNo, LogPosition), 8>,
    /// The pending vote: the candidate, and the sequence number of the call.
    vote: Option<(NodeId, MessageSeqNo)>,
}

impl UnstoredWrites {
    /// Starts with the log durable up to `stored`. `hard_state` is the stored term and vote, if known.
    pub(crate) fn new(stored: LogPosition, hard_state: Option<(Term, Option<NodeId>)>) -> Self {
        Self {
            durable: stored.index,
            anchor: stored.index,
            newest_write: stored,
            is_settled: true,
            is_rewrite: false,
            cuts: false,
            is_offered: false,
            hard_state,
            has_reported: false,
            stalled_timeouts: 0,
            leader: None,
            acknowledgements: heapless::Vec::new(),
            vote: None,
        }
    }

    /// The log is stored up to here.
    pub(crate) fn durable_index(&self) -> LogIndex {
        self.durable
    }

    /// Returns whether this term is stored.
    pub(crate) fn has_stored_term(&self, term: Term) -> bool {
        self.hard_state.is_some_and(|(stored, _)| stored >= term)
    }

    /// Returns whether exactly this hard state is stored.
    pub(crate) fn has_stored_vote(&self, term: Term, voted_for: Option<NodeId>) -> bool {
        self.hard_state == Some((term, voted_for))
    }

    /// Records that the pending append was taken, up to this end of the log.
    pub(crate) fn record_taken(&mut self, end: LogPosition) {
        self.is_rewrite = self.overwrites();
        self.is_offered = false;
        self.is_settled = false;
        self.cuts = false;
        self.anchor = end.index;
        self.newest_write = end;
    }

    /// Records that everything in the log above `index` has changed.
    pub(crate) fn record_change_after(&mut self, index: LogIndex) {
        self.anchor = self.anchor.min(index);
        self.durable = self.durable.min(index);
    }

    /// §7: records that a snapshot is stored. If the log did not contain its position, all entries after it are removed.
    pub(crate) fn record_snapshot(&mut self, position: LogPosition, is_in_log: bool) {
        let index = position.index;
        if is_in_log {
            // An overwriting write was not taken yet: the entries that it would have removed must still be removed.
            if self.anchor < index && self.newest_write.index > index {
                self.cuts = true;
            }
            self.anchor = self.anchor.max(index);
            self.durable = self.durable.max(index);
        } else {
            self.anchor = index;
            self.durable = index;
            self.cuts = self.newest_write.index > index;
        }
        self.is_settled |= self.newest_write.index <= index;
    }

    /// The index at which the next write begins, if the log, which ends at `last_index`, has entries to write, and the
    /// write need not wait.
    pub(crate) fn next_write(&self, last_index: LogIndex) -> Option<LogIndex> {
        let is_wanted = self.anchor < last_index || self.cuts;
        let waits = !self.is_settled && (self.is_rewrite || self.overwrites());
        (is_wanted && !waits).then_some(self.anchor)
    }

    /// Returns whether a write from the anchor on replaces entries of an earlier one.
    fn overwrites(&self) -> bool {
        self.cuts || self.anchor < self.newest_write.index
    }

    /// Handles the report that the log is stored up to `position`, which may no longer be in the log.
    pub(crate) fn record_log_stored(&mut self, position: LogPosition, is_in_log: bool) {
        self.has_reported = true;
        self.is_settled |= position == self.newest_write;
        if is_in_log && position.index <= self.anchor {
            self.durable = self.durable.max(position.index);
        }
    }

    /// Handles the report that the hard state is stored.
    pub(crate) fn record_hard_state_stored(&mut self, term: Term, voted_for: Option<NodeId>) {
        if self.hard_state.is_none_or(|(stored, _)| stored <= term) {
            self.hard_state = Some((term, voted_for));
        }
    }

    /// Records a timeout. Returns whether the storage has [stalled](Self::is_stalled) since the one before.
    pub(crate) fn take_stall(&mut self) -> bool {
        let is_stalled = self.is_stalled();
        self.has_reported = false;
        is_stalled
    }

    /// Returns whether a write of the log is in progress, without a report since the last timeout.
    pub(crate) fn is_stalled(&self) -> bool {
        !self.is_settled && !self.has_reported
    }

    /// Records a timeout of a leader. Returns the number of successive timeouts with a write in progress and no report.
    pub(crate) fn on_leader_timeout(&mut self) -> u8 {
        self.stalled_timeouts = match self.take_stall() {
            true => self.stalled_timeouts.saturating_add(1),
            false => 0,
        };
        self.stalled_timeouts
    }

    /// Holds an acknowledgement to the leader until its position is stored.
    pub(crate) fn hold_acknowledgement(
        &mut self,
        leader: NodeId,
        seqno: MessageSeqNo,
        position: LogPosition,
    ) {
        if self.leader.replace(leader) != Some(leader) {
            self.acknowledgements.clear();
        }
        let Err(newest) = self.acknowledgements.push((seqno, position)) else {
            return;
        };
        if let Some(last) = self
            .acknowledgements
            .last_mut()
            .filter(|(last_seqno, _)| *last_seqno <= seqno)
        {
            *last = newest;
        }
    }

    /// The newest acknowledgement whose position is stored. It covers the older ones. Positions that are no longer in
    /// the log are ignored.
    pub(crate) fn take_acknowledgement(
        &mut self,
        is_in_log: impl Fn(LogPosition) -> bool,
    ) -> Option<(NodeId, MessageSeqNo, LogPosition)> {
        let mut newest: Option<(MessageSeqNo, LogPosition)> = None;
        self.acknowledgements.retain(|&(seqno, position)| {
            let is_in_log = is_in_log(position);
            let is_stored = position.index <= self.durable;
            if is_in_log && is_stored && newest.is_none_or(|(other, _)| other < seqno) {
                newest = Some((seqno, position));
            }
            is_in_log && !is_stored
        });
        let (seqno, position) = newest?;
        Some((self.leader?, seqno, position))
    }

    /// §7: moves pending acknowledgements to the snapshot's position if their own position is no longer in the log.
    pub(crate) fn renew_acknowledgements(
        &mut self,
        snapshot: LogPosition,
        is_in_log: impl Fn(LogPosition) -> bool,
    ) {
        for (_, position) in &mut self.acknowledgements {
            if !is_in_log(*position) {
                *position = snapshot;
            }
        }
    }

    /// Holds a vote until it is stored.
    pub(crate) fn hold_vote(&mut self, candidate: NodeId, seqno: MessageSeqNo) {
        self.vote = Some((candidate, seqno));
    }

    /// The pending vote of this term, if it is stored.
    pub(crate) fn take_vote(&mut self, term: Term) -> Option<(NodeId, MessageSeqNo)> {
        let (candidate, _) = self.vote?;
        match self.has_stored_vote(term, Some(candidate)) {
            true => self.vote.take(),
            false => None,
        }
    }

    /// Drops the pending vote, because the leader of the term is known.
    pub(crate) fn forget_vote(&mut self) {
        self.vote = None;
    }

    /// Drops pending votes and acknowledgements, because the term is over.
    pub(crate) fn forget_promises(&mut self) {
        self.vote = None;
        self.acknowledgements.clear();
    }
}
