//! [`Follower`]: a leader's knowledge of one other member, and the repair that it needs (§5.3).

use super::calls::Calls;
use crate::{LogEntries, LogIndex, LogPosition, MessageSeqNo, NodeId};

/// One row of a leader's table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Follower {
    pub(super) id: NodeId,
    pub(super) is_voter: bool,
    pub(super) is_new_voter: bool,
    /// The highest index known to be the same in the follower's log.
    pub(super) match_index: LogIndex,
    /// The highest number that it has answered; at first the newest number when this row was created.
    pub(super) answered: MessageSeqNo,
    /// Whether it has answered since this row was created.
    pub(super) has_answered: bool,
    /// The newest number when `match_index` was learned.
    pub(super) matched_at: MessageSeqNo,
    /// It has lost entries that it had acknowledged, and is excluded.
    pub(super) has_lost_data: bool,
    /// The newest call that was sent to it alone.
    pub(super) repair: Option<(MessageSeqNo, Repair)>,
}

/// Entries or snapshot that a follower needs and that the calls in flight do not contain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Repair {
    /// All entries after this position.
    Entries(LogPosition),
    /// An empty call at this position, to find the last common position.
    Probe(LogPosition),
    /// A snapshot, because the entries that it needs are no longer in the log.
    Snapshot,
}

impl Repair {
    /// The index at which the repair begins; `None` for a snapshot.
    fn start(self) -> Option<LogIndex> {
        match self {
            Self::Entries(position) | Self::Probe(position) => Some(position.index),
            Self::Snapshot => None,
        }
    }
}

impl Follower {
    pub(super) fn new(id: NodeId, last_seqno: MessageSeqNo) -> Self {
        Self {
            id,
            is_voter: false,
            is_new_voter: false,
            match_index: LogIndex::ZERO,
            answered: last_seqno,
            has_answered: false,
            matched_at: last_seqno,
            has_lost_data: false,
            repair: None,
        }
    }

    /// thesis §3.8: returns whether this reply proves that the follower has lost acknowledged entries.
    ///
    /// It is a proof only if the call was made after the acknowledgement had arrived, and started at the acknowledged
    /// position or later: the follower must then answer with that position or a later one.
    pub(super) fn has_lost(&self, seqno: MessageSeqNo, position: LogPosition) -> bool {
        let begins_below = self.repair.is_some_and(|(number, repair)| {
            number == seqno && repair.start().is_none_or(|start| start < self.match_index)
        });
        seqno > self.matched_at && position.index < self.match_index && !begins_below
    }

    /// §5.3: the repair for this follower, which is not at the end of the log, after its reply to the call `seqno`.
    /// `None` if the missing entries are already in flight.
    pub(super) fn needed_repair(
        &self,
        seqno: MessageSeqNo,
        position: LogPosition,
        entries: &LogEntries,
        calls: &Calls,
    ) -> Option<Repair> {
        // One repair at a time: its entries had not arrived when this call was answered.
        if self
            .repair
            .is_some_and(|(repair_seqno, _)| repair_seqno > seqno)
        {
            return None;
        }
        let needed = if entries.contains(position) {
            // It has everything from this call: the rest is in later calls.
            if calls.end_of(seqno).is_some_and(|end| position.index >= end) {
                return None;
            }
            Repair::Entries(position)
        } else {
            match entries.last_position_within(position) {
                Some(common) => Repair::Probe(common),
                None => Repair::Snapshot,
            }
        };
        // The same repair would get the same reply: the next heartbeat is soon enough.
        (self.repair != Some((seqno, needed))).then_some(needed)
    }
}
