//! What a leader knows about its followers (§5.3). This module holds the state, and `node/leader.rs` sends the messages.
//!
//! # The five records about a follower
//!
//! etcd/raft has one `Progress` for each follower. Here, what decides commits is apart from what only paces messages. A
//! `Node` has the first record, and a `Replica` has all five. None of them is persistent.
//!
//! | Record | File | Decides | Does safety depend on it? | Closest in etcd/raft |
//! |---|---|---|---|---|
//! | `Follower` | `leader_state/follower.rs` | commits (`matchIndex`), reads, and where a repair starts | **yes** | `Match` |
//! | `Flow` | `replica/flow.rs` | how many entries of a call are sent, and when | no: it acts like message loss | `Next`, `Inflights` |
//! | `Transfer` | `replica/send_snapshot.rs` | the next chunk of the snapshot | no: the follower verifies the snapshot | `StateSnapshot` |
//! | `Contact` | `replica/contacts.rs` | whether the follower counts as down or stuck | no: no commit or read relies on time | `RecentActive` |
//! | `Row` | `witness/row.rs` | what a witness is sent, and what its grant commits | **yes** | |
//!
//! # What replaces `nextIndex`
//!
//! Each call (an AppendEntries RPC) has a sequence number. The reply repeats that number, and names a position in the
//! follower's log in place of `success`. So a `Node` needs no cursor for each follower:
//!
//! | The paper | Here |
//! |---|---|
//! | sends the entries from `nextIndex` on | one broadcast for all followers starts where the previous one ended, and reaches the end of the log |
//! | advances `nextIndex` after a success | a reply that reaches the end of its call needs no action. [`Calls`] has these ends, once for all followers |
//! | decrements `nextIndex` after a failure | any other reply starts a [`Repair`], from the position that it names |
//!
//! A `Replica` can send less than the node asks for. It continues after `Flow::sent_index`, which is an optimistic
//! `nextIndex - 1`. Each repair overwrites that index.
//!
//! # How a leader measures silence
//!
//! All counters count the leader's own timeouts, which are its heartbeat intervals.
//!
//! | Counter | Reset by | At its limit, the leader |
//! |---|---|---|
//! | [`LeaderState::timeouts_without_voter`] | a reply of any voter | stops ignoring vote requests (§6) |
//! | [`LeaderState::timeouts_without_quorum`] | replies of a majority | steps down, with stable leadership (thesis §6.2) |
//! | `Contact::silent_timeouts` | a sign of life from the follower | reports it, and does not count on it in a membership change |
//! | `Flow::silent_timeouts` | the same | assumes a restart, and ends the backoff at the next reply |
//! | `ResendTimer::since_reply` | a reply to a chunk | abandons the snapshot transfer |

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::ids::place_of;
use crate::quorum::{MatchIndexes, is_majority};
use crate::{ClusterConfig, Log, LogEntries, LogIndex, LogPosition, MessageSeqNo, NodeId};

mod calls;
mod follower;

use calls::Calls;
pub(crate) use follower::Repair;
use follower::{Follower, SentRepair};

/// State that only leaders have (figure 2, "volatile state on leaders"). It lasts for one term.
///
/// Invariants:
///
/// - `followers` has exactly the other members of the latest configuration, sorted by node ID.
/// - `voters` and `new_voters` have the match indexes of the followers in these sets, so each change of a match index updates
///   them too. `new_voters` exists only during joint consensus.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct LeaderState {
    id: NodeId,
    /// The index of this leader's own `Term` entry.
    term_start: LogIndex,
    followers: Vec<Follower>,
    voters: MatchIndexes,
    new_voters: Option<MatchIndexes>,
    /// See [`is_settled`](Self::is_settled).
    is_settled: bool,
    calls: Calls,
    /// The leader's own timeouts since a voter last answered, up to [`LeaderState::CONTACT_TIMEOUTS`].
    timeouts_without_voter: u8,
    /// Whether a voter has answered since the timer was last requested.
    answered_since_timer: bool,
    /// thesis §6.2: the latest sequence number at the last successful quorum check. The next check needs replies to later calls.
    quorum_seqno: MessageSeqNo,
    /// The leader's own timeouts since that check.
    timeouts_without_quorum: u8,
    transfer: Option<LeadershipTransfer>,
}

/// thesis §3.10: a leadership transfer in progress. The leader accepts no proposals meanwhile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct LeadershipTransfer {
    target: NodeId,
    /// The leader abandons the transfer when this reaches zero.
    timeouts_left: u8,
}

impl LeaderState {
    /// Number of its own timeouts without a reply of a voter after which a leader accepts vote requests again.
    const CONTACT_TIMEOUTS: u8 = 10;

    /// The state of a new leader, whose `Term` entry will be at `term_start`.
    pub(crate) fn new(
        id: NodeId,
        term_start: LogIndex,
        config: &ClusterConfig,
        last_seqno: MessageSeqNo,
    ) -> Self {
        let mut leader = Self {
            id,
            term_start,
            followers: Vec::new(),
            voters: MatchIndexes::default(),
            new_voters: None,
            is_settled: false,
            calls: Calls::default(),
            timeouts_without_voter: 0,
            answered_since_timer: false,
            quorum_seqno: last_seqno,
            timeouts_without_quorum: 0,
            transfer: None,
        };
        leader.set_config(config, last_seqno);
        leader
    }

    /// §6: adopts a new configuration. For a new follower, only replies to calls after `last_seqno` count,
    /// so a node that was removed and added again starts from zero.
    pub(crate) fn set_config(&mut self, config: &ClusterConfig, last_seqno: MessageSeqNo) {
        let members = || config.unique_nodes().filter(|&id| id != self.id);
        let mut followers = Vec::with_capacity(members().count());
        for id in members() {
            let follower = self.follower(id).copied();
            let mut follower = follower.unwrap_or(Follower::new(id, last_seqno));
            follower.is_voter = config.voters.contains(&id);
            follower.is_new_voter = config.new_voters.contains(&id);
            followers.push(follower);
        }
        let indexes_of = |voters: &BTreeSet<NodeId>, is_voter: fn(&Follower) -> bool| {
            let members = followers.iter().filter(|follower| is_voter(follower));
            MatchIndexes::new(
                voters.contains(&self.id),
                members.map(|follower| follower.match_index),
            )
        };
        self.voters = indexes_of(&config.voters, |follower| follower.is_voter);
        self.new_voters = config
            .is_joint_consensus()
            .then(|| indexes_of(&config.new_voters, |follower| follower.is_new_voter));
        self.is_settled = !config.is_joint_consensus() && config.voters.contains(&self.id);
        self.followers = followers;
    }

    /// §6: returns whether the configuration in force is not joint and contains the leader as a voter, so that its
    /// commit has no consequences.
    pub(crate) fn is_settled(&self) -> bool {
        self.is_settled
    }

    /// All other members, by ascending node ID.
    pub(crate) fn peers(&self) -> impl Iterator<Item = NodeId> {
        self.followers.iter().map(|follower| follower.id)
    }

    /// The index of this leader's own `Term` entry.
    pub(crate) fn term_start(&self) -> LogIndex {
        self.term_start
    }

    /// Returns whether there are no followers.
    pub(crate) fn is_alone(&self) -> bool {
        self.followers.is_empty()
    }

    /// The highest index known to be the same in the log of the follower `id`.
    pub(crate) fn match_index(&self, id: NodeId) -> Option<LogIndex> {
        self.follower(id).map(|follower| follower.match_index)
    }

    /// Returns the highest sequence number that the follower `id` has answered since it became a member.
    pub(crate) fn last_answer(&self, id: NodeId) -> Option<MessageSeqNo> {
        let follower = self.follower(id).filter(|follower| follower.has_answered)?;
        Some(follower.answered_seqno)
    }

    /// §5.3, §6: the highest index on a majority, or in a joint configuration on both majorities. The leader itself has
    /// everything up to `own_index`.
    pub(crate) fn majority_index(&self, own_index: LogIndex) -> LogIndex {
        let index = self.voters.majority_index(own_index);
        match &self.new_voters {
            Some(new_voters) => index.min(new_voters.majority_index(own_index)),
            None => index,
        }
    }

    /// §8: returns whether a majority, including the leader itself, has answered a call with this sequence number or a
    /// higher one.
    pub(crate) fn is_answered_by_majority(&self, seqno: MessageSeqNo) -> bool {
        let is_majority_of = |voters: &MatchIndexes, is_voter: fn(&Follower) -> bool| {
            let has_answered =
                |follower: &&Follower| follower.has_answered && follower.answered_seqno >= seqno;
            let answered = self.followers.iter().filter(has_answered);
            voters.is_majority_with_leader(answered.filter(|follower| is_voter(follower)).count())
        };
        is_majority_of(&self.voters, |follower| follower.is_voter)
            && self
                .new_voters
                .as_ref()
                .is_none_or(|voters| is_majority_of(voters, |follower| follower.is_new_voter))
    }

    /// §6: returns whether this leader can assume that it still leads, so that a vote request is disruptive: a voter
    /// answered during its last timeouts, or the leader alone is a majority.
    pub(crate) fn is_in_contact(&self, config: &ClusterConfig) -> bool {
        self.timeouts_without_voter < Self::CONTACT_TIMEOUTS
            || is_majority(config, &|id| id == self.id)
    }

    /// Records a timeout of the leader, which requests its next timer itself.
    pub(crate) fn on_timeout(&mut self) {
        let timeouts = self.timeouts_without_voter.saturating_add(1);
        self.timeouts_without_voter = timeouts.min(Self::CONTACT_TIMEOUTS);
        self.answered_since_timer = false;
    }

    /// thesis §6.2: counts the leader's timeouts since a majority (§6: both majorities) last answered a call. A timeout
    /// counts only if something was sent since the one before: `has_sent`.
    pub(crate) fn check_quorum(&mut self, last_seqno: MessageSeqNo, has_sent: bool) -> u8 {
        if self.is_answered_by_majority(self.quorum_seqno.next()) {
            self.quorum_seqno = last_seqno;
            self.timeouts_without_quorum = 0;
        } else if has_sent {
            self.timeouts_without_quorum = self.timeouts_without_quorum.saturating_add(1);
        }
        self.timeouts_without_quorum
    }

    /// thesis §6.2: lowers the count of [`check_quorum`](Self::check_quorum) to the silence of a majority, because a
    /// replica also sees signs of life that are not replies.
    pub(crate) fn shorten_silence(
        &mut self,
        config: &ClusterConfig,
        silence_of: impl Fn(NodeId) -> u32,
    ) {
        while let Some(fewer) = self.timeouts_without_quorum.checked_sub(1)
            && is_majority(config, &|id| {
                id == self.id || silence_of(id) <= u32::from(fewer)
            })
        {
            self.timeouts_without_quorum = fewer;
        }
    }

    /// thesis §3.10: the target of the current leadership transfer.
    pub(crate) fn transfer_target(&self) -> Option<NodeId> {
        self.transfer.map(|transfer| transfer.target)
    }

    /// Begins a leadership transfer, which may take this number of the leader's timeouts.
    pub(crate) fn begin_transfer(&mut self, target: NodeId, timeouts: u8) {
        self.transfer = Some(LeadershipTransfer {
            target,
            timeouts_left: timeouts,
        });
    }

    /// Ends a leadership transfer.
    pub(crate) fn end_transfer(&mut self) {
        self.transfer = None;
    }

    /// Records a timeout of the leader. Returns the target of a transfer that has taken too long.
    pub(crate) fn on_transfer_timeout(&mut self) -> Option<NodeId> {
        let transfer = self.transfer.as_mut()?;
        transfer.timeouts_left = transfer.timeouts_left.saturating_sub(1);
        (transfer.timeouts_left == 0).then_some(transfer.target)
    }

    /// Returns whether a call may reset the timer, which requires a voter's reply since the last reset. Otherwise a
    /// busy leader that is partitioned would never time out.
    pub(crate) fn take_timer_reset(&mut self) -> bool {
        core::mem::take(&mut self.answered_since_timer)
    }

    /// Records a call that reaches to the end of the log.
    pub(crate) fn record_call(&mut self, seqno: MessageSeqNo, last_index: LogIndex) {
        self.calls.record(seqno, last_index);
    }

    /// Records a call to this follower alone.
    pub(crate) fn record_repair(&mut self, id: NodeId, seqno: MessageSeqNo, repair: Repair) {
        if let Some(follower) = self.follower_mut(id) {
            follower.record_repair(SentRepair { seqno, repair });
        }
    }

    /// Records that a call to this follower alone, not sent yet, has a new sequence number.
    pub(crate) fn renumber_repair(&mut self, id: NodeId, new_seqno: MessageSeqNo) {
        if let Some(sent) = self
            .follower_mut(id)
            .and_then(|follower| follower.last_repair.as_mut())
        {
            sent.seqno = new_seqno;
        }
    }

    /// §5.3: records the reply of a follower with `position`. Returns whether it may lack entries.
    ///
    /// Ignores a reply that is duplicated or overtaken, or whose sequence number no call has had yet.
    pub(crate) fn handle_reply(
        &mut self,
        from: NodeId,
        seqno: MessageSeqNo,
        position: LogPosition,
        last_seqno: MessageSeqNo,
        log: &Log,
    ) -> bool {
        let place = self.place_of(from);
        let Some(follower) = place.and_then(|place| self.followers.get_mut(place)) else {
            return false;
        };
        if seqno <= follower.answered_seqno || last_seqno < seqno {
            return false;
        }
        follower.answered_seqno = seqno;
        follower.has_answered = true;
        if follower.is_voter || follower.is_new_voter {
            self.timeouts_without_voter = 0;
            self.answered_since_timer = true;
        }
        // Log Matching: if both logs have this position, they are equal up to there.
        if log.entries().contains(position) {
            follower.seqno_at_match = last_seqno;
            let old = core::mem::replace(&mut follower.match_index, position.index);
            if follower.is_voter {
                self.voters.replace(old, position.index);
            }
            if let Some(new_voters) = self.new_voters.as_mut().filter(|_| follower.is_new_voter) {
                new_voters.replace(old, position.index);
            }
        }
        position != log.last_position()
    }

    /// §5.3: the repair for a follower that has answered the call `seqno` with `position`. `entries` are those that the
    /// leader can send, from its log or from before its snapshot.
    pub(crate) fn needed_repair(
        &self,
        from: NodeId,
        seqno: MessageSeqNo,
        position: LogPosition,
        entries: &LogEntries,
        conflict: impl FnOnce() -> Option<LogPosition>,
    ) -> Option<Repair> {
        self.follower(from)?
            .needed_repair(seqno, position, entries, &self.calls, conflict)
    }

    /// thesis §3.8: returns whether the reply proves that its sender has lost entries which it had acknowledged. If so,
    /// this leader forgets its acknowledgements and excludes it from now on.
    #[inline]
    pub(crate) fn record_lost_data(
        &mut self,
        from: NodeId,
        seqno: MessageSeqNo,
        last_seqno: MessageSeqNo,
        position: LogPosition,
    ) -> bool {
        let Some(follower) = self.follower_mut(from) else {
            return false;
        };
        if last_seqno < seqno || !follower.has_lost(seqno, position) {
            return false;
        }
        follower.has_lost_data = true;
        self.set_match_index(from, LogIndex::ZERO);
        true
    }

    /// Sets a follower's match index directly, without an acknowledgement.
    fn set_match_index(&mut self, id: NodeId, index: LogIndex) {
        let Some(follower) = self.follower_mut(id) else {
            return;
        };
        let old = core::mem::replace(&mut follower.match_index, index);
        let is_new_voter = follower.is_new_voter;
        if follower.is_voter {
            self.voters.replace(old, index);
        }
        if let Some(new_voters) = self.new_voters.as_mut().filter(|_| is_new_voter) {
            new_voters.replace(old, index);
        }
    }

    /// Returns whether this follower is excluded, because it has lost entries that it had acknowledged.
    pub(crate) fn has_lost_data(&self, id: NodeId) -> bool {
        self.follower(id)
            .is_some_and(|follower| follower.has_lost_data)
    }

    fn follower(&self, id: NodeId) -> Option<&Follower> {
        self.followers.get(self.place_of(id)?)
    }

    fn follower_mut(&mut self, id: NodeId) -> Option<&mut Follower> {
        let place = self.place_of(id)?;
        self.followers.get_mut(place)
    }

    #[inline]
    fn place_of(&self, id: NodeId) -> Option<usize> {
        place_of(&self.followers, id, |follower| follower.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Four nodes, each in any subset of the voters, the new voters and the learners. Node 0 leads.
    #[test]
    fn section_8_the_answers_are_counted_as_any_other_majority() {
        let has = |bits: u32, id: NodeId| bits >> id.get() & 1 == 1;
        let set = |bits| {
            (0..4)
                .map(NodeId::new)
                .filter(|&id| has(bits, id))
                .collect()
        };
        for code in 0..1 << 12 {
            let config = ClusterConfig {
                voters: set(code),
                new_voters: set(code >> 4),
                non_voters: set(code >> 8),
            };
            let (id, seqno) = (NodeId::new(0), MessageSeqNo::new(1));
            let mut leader = LeaderState::new(id, LogIndex::ZERO, &config, seqno);
            for answers in (1..16).step_by(2) {
                for follower in &mut leader.followers {
                    follower.has_answered = has(answers, follower.id);
                }
                let expected = is_majority(&config, &|id| has(answers, id));
                assert_eq!(leader.is_answered_by_majority(seqno), expected, "{config}");
            }
        }
    }
}
