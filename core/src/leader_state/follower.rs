//! [`Follower`]: a leader's knowledge of one other member, and the repair that it needs (§5.3).

use super::calls::Calls;
use crate::{LogEntries, LogIndex, LogPosition, MessageSeqNo, NodeId};

/// What one follower has acknowledged in this term. Commits and linearizable reads rely on it.
///
/// Invariants:
///
/// - `answered_seqno` only rises, and never exceeds the leader's latest sequence number. So no reply counts twice, after a
///   newer reply, or from an earlier membership of the same node.
/// - `match_index` is zero, or the index of an acknowledged position of the leader's log. Unlike the paper's `matchIndex`, it
///   follows the latest such reply, and so can decrease. The commit index never does.
/// - `has_lost_data` is never reset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Follower {
    pub(super) id: NodeId,
    pub(super) is_voter: bool,
    pub(super) is_new_voter: bool,
    /// The highest index known to be the same in the follower's log.
    pub(super) match_index: LogIndex,
    /// The highest sequence number that the follower has answered. Until `has_answered`, the leader's latest one when it
    /// created this record.
    pub(super) answered_seqno: MessageSeqNo,
    pub(super) has_answered: bool,
    /// The leader's latest sequence number when it learned `match_index`. Later calls find those entries stored.
    /// [`record_repair`](Self::record_repair) can raise it.
    pub(super) seqno_at_match: MessageSeqNo,
    /// Whether the follower is excluded, because it has lost entries that it had acknowledged.
    pub(super) has_lost_data: bool,
    pub(super) last_repair: Option<SentRepair>,
}

/// A call to one follower alone. Replies to earlier calls start no further repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct SentRepair {
    pub(super) seqno: MessageSeqNo,
    pub(super) repair: Repair,
}

/// What a follower needs beyond the calls in flight. The leader derives it anew from each reply:
///
/// | The position in the reply | Repair | State in etcd/raft |
/// |---|---|---|
/// | is in the leader's log, and reaches the end of the call | none | `StateReplicate` |
/// | is in the leader's log, before the end of the call | `Entries` | back to `StateReplicate` |
/// | is not in the leader's log, but an earlier position can match | `Probe` | `StateProbe` |
/// | rules out all positions that the leader still has | `Snapshot` | `StateSnapshot` |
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
            answered_seqno: last_seqno,
            has_answered: false,
            seqno_at_match: last_seqno,
            has_lost_data: false,
            last_repair: None,
        }
    }

    /// thesis §3.8: returns whether this reply proves that the follower has lost acknowledged entries.
    ///
    /// It is a proof only if the call was made after the acknowledgement had arrived, and started at the acknowledged
    /// position or later: the follower must then answer with that position or a later one.
    pub(super) fn has_lost(&self, seqno: MessageSeqNo, position: LogPosition) -> bool {
        seqno > self.seqno_at_match
            && position.index < self.match_index
            && self.repair_below_match() != Some(seqno)
    }

    /// Records a call to this follower alone. The previous one can still be in flight, and its reply must stay excused.
    pub(super) fn record_repair(&mut self, sent: SentRepair) {
        if let Some(seqno) = self.repair_below_match() {
            self.seqno_at_match = self.seqno_at_match.max(seqno);
        }
        self.last_repair = Some(sent);
    }

    /// The sequence number of the last repair, if that begins below the match index.
    fn repair_below_match(&self) -> Option<MessageSeqNo> {
        let sent = self.last_repair?;
        (sent.repair.start() < Some(self.match_index)).then_some(sent.seqno)
    }

    /// §5.3: the repair for this follower, which is not at the end of the log, after its reply to the call `seqno`.
    /// `None` if the missing entries are already in flight.
    ///
    /// A follower that answers a probe with the same foreign position has committed that position. It then gets a probe at
    /// `conflict`, the leader's position at that index, to compare the two.
    pub(super) fn needed_repair(
        &self,
        seqno: MessageSeqNo,
        position: LogPosition,
        entries: &LogEntries,
        calls: &Calls,
        conflict: impl FnOnce() -> Option<LogPosition>,
    ) -> Option<Repair> {
        // One repair at a time: this reply is to a call that predates the last repair.
        if self.last_repair.is_some_and(|sent| sent.seqno > seqno) {
            return None;
        }
        let needed = if entries.contains(position) {
            // The follower has everything from this call: the rest is in later calls.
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
        let same = SentRepair {
            seqno,
            repair: needed,
        };
        match self.last_repair == Some(same) {
            true => conflict().map(Repair::Probe),
            false => Some(needed),
        }
    }
}
