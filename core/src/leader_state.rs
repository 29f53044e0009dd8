//! The state of a leader about its followers: which entries each has acknowledged, and which it still needs (§5.3).
//!
//! This module only holds values. The module `leader` reads them and sends the messages.
//!
//! Every call but a probe reaches to the end of the leader's log, and the next one starts where it ended. So a follower
//! has lost nothing as long as its reply reaches the end of the call that it answers. There is no need to remember this
//! per follower and call: a common list of calls contains where each ended.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::quorum::{MatchIndexes, is_majority};
use crate::{ClusterConfig, Log, LogEntries, LogIndex, LogPosition, MessageSeqNo, NodeId};

mod calls;
mod follower;

use calls::Calls;
use follower::Follower;
pub(crate) use follower::Repair;

/// State that only leaders have (figure 2, "volatile state on leaders").
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct LeaderState {
    id: NodeId,
    /// The index of this leader's own `Term` entry.
    term_start: LogIndex,
    /// All other members, by ascending node ID.
    followers: Vec<Follower>,
    voters: MatchIndexes,
    new_voters: Option<MatchIndexes>,
    /// Whether the commit of the configuration in force has no consequences.
    is_settled: bool,
    calls: Calls,
    /// The leader's own timeouts since a voter last answered, up to [`LeaderState::CONTACT_TIMEOUTS`].
    timeouts_without_answer: u8,
    /// Whether a voter has answered since the timer was last requested.
    answered_since_timer: bool,
    /// thesis §6.2: the newest number when a majority was last known to answer, and the number of own timeouts since
    /// then.
    heard_at: MessageSeqNo,
    silent_timeouts: u8,
    /// thesis §3.10: the target of a leadership transfer, and the number of own timeouts until it is abandoned.
    transfer: Option<(NodeId, u8)>,
}

impl LeaderState {
    /// Number of its own timeouts without an answer of a voter after which a leader accepts vote requests again.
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
            timeouts_without_answer: 0,
            answered_since_timer: false,
            heard_at: last_seqno,
            silent_timeouts: 0,
            transfer: None,
        };
        leader.set_config(config, last_seqno);
        leader
    }

    /// §6: adapts the table to a new configuration in force. A new row only counts replies to calls after `last_seqno`,
    /// so a node that was removed and added again starts from zero.
    pub(crate) fn set_config(&mut self, config: &ClusterConfig, last_seqno: MessageSeqNo) {
        let members = || config.unique_nodes().filter(|&id| id != self.id);
        let mut followers = Vec::with_capacity(members().count());
        for id in members() {
            let row = self.row(id).copied();
            let mut row = row.unwrap_or(Follower::new(id, last_seqno));
            row.is_voter = config.voters.contains(&id);
            row.is_new_voter = config.new_voters.contains(&id);
            followers.push(row);
        }
        let indexes_of = |voters: &BTreeSet<NodeId>, is_voter: fn(&Follower) -> bool| {
            let rows = followers.iter().filter(|row| is_voter(row));
            MatchIndexes::new(voters.contains(&self.id), rows.map(|row| row.match_index))
        };
        self.voters = indexes_of(&config.voters, |row| row.is_voter);
        self.new_voters = config
            .is_joint_consensus()
            .then(|| indexes_of(&config.new_voters, |row| row.is_new_voter));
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
        self.followers.iter().map(|row| row.id)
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
        self.row(id).map(|row| row.match_index)
    }

    /// Returns the highest number that the follower `id` has answered since its row was made.
    pub(crate) fn last_answer(&self, id: NodeId) -> Option<MessageSeqNo> {
        let row = self.row(id).filter(|row| row.has_answered)?;
        Some(row.answered)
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

    /// §8: returns whether a majority, including the leader itself, has answered a call with this number or a later
    /// one.
    pub(crate) fn is_answered_by_majority(
        &self,
        config: &ClusterConfig,
        seqno: MessageSeqNo,
    ) -> bool {
        is_majority(config, &|id| {
            id == self.id
                || self
                    .row(id)
                    .is_some_and(|row| row.has_answered && row.answered >= seqno)
        })
    }

    /// §6: returns whether this leader can assume that it still leads, so that a vote request is disruptive: a voter
    /// answered during its last timeouts, or the leader alone is a majority.
    pub(crate) fn is_in_contact(&self, config: &ClusterConfig) -> bool {
        self.timeouts_without_answer < Self::CONTACT_TIMEOUTS
            || is_majority(config, &|id| id == self.id)
    }

    /// Records a timeout of the leader, which requests its next timer itself.
    pub(crate) fn on_timeout(&mut self) {
        let timeouts = self.timeouts_without_answer.saturating_add(1);
        self.timeouts_without_answer = timeouts.min(Self::CONTACT_TIMEOUTS);
        self.answered_since_timer = false;
    }

    /// thesis §6.2: counts the leader's timeouts since a majority (§6: both majorities) last answered a call. A timeout
    /// counts only if something was sent since the one before: `has_sent`.
    pub(crate) fn check_quorum(
        &mut self,
        config: &ClusterConfig,
        last_seqno: MessageSeqNo,
        has_sent: bool,
    ) -> u8 {
        if self.is_answered_by_majority(config, self.heard_at.next()) {
            self.heard_at = last_seqno;
            self.silent_timeouts = 0;
        } else if has_sent {
            self.silent_timeouts = self.silent_timeouts.saturating_add(1);
        }
        self.silent_timeouts
    }

    /// thesis §6.2: lowers the count of [`check_quorum`](Self::check_quorum) to the silence of a majority.
    pub(crate) fn shorten_silence(
        &mut self,
        config: &ClusterConfig,
        silence_of: impl Fn(NodeId) -> u32,
    ) {
        while let Some(fewer) = self.silent_timeouts.checked_sub(1)
            && is_majority(config, &|id| {
                id == self.id || silence_of(id) <= u32::from(fewer)
            })
        {
            self.silent_timeouts = fewer;
        }
    }

    /// thesis §3.10: the target of the current leadership transfer.
    pub(crate) fn transfer_target(&self) -> Option<NodeId> {
        self.transfer.map(|(target, _)| target)
    }

    /// Begins a leadership transfer, which may take this number of the leader's timeouts.
    pub(crate) fn begin_transfer(&mut self, target: NodeId, timeouts: u8) {
        self.transfer = Some((target, timeouts));
    }

    /// Ends a leadership transfer.
    pub(crate) fn end_transfer(&mut self) {
        self.transfer = None;
    }

    /// Records a timeout of the leader. Returns the target of a transfer that has taken too long.
    pub(crate) fn on_transfer_timeout(&mut self) -> Option<NodeId> {
        let (target, timeouts) = self.transfer.as_mut()?;
        *timeouts = timeouts.saturating_sub(1);
        (*timeouts == 0).then_some(*target)
    }

    /// Returns whether a call that is sent now may delay the next timeout. It may not if no voter has answered since
    /// the last one: a busy leader that nobody hears would never reach its timeouts.
    pub(crate) fn takes_timer(&mut self) -> bool {
        core::mem::take(&mut self.answered_since_timer)
    }

    /// Records a call that reaches to the end of the log.
    pub(crate) fn record_call(&mut self, seqno: MessageSeqNo, last_index: LogIndex) {
        self.calls.record(seqno, last_index);
    }

    /// Records a call to this follower alone.
    pub(crate) fn record_repair(&mut self, id: NodeId, seqno: MessageSeqNo, repair: Repair) {
        if let Some(row) = self.row_mut(id) {
            row.repair = Some((seqno, repair));
        }
    }

    /// Records that a call to this follower alone, not sent yet, has a new sequence number.
    pub(crate) fn renumber_repair(&mut self, id: NodeId, new_seqno: MessageSeqNo) {
        if let Some((seqno, _)) = self.row_mut(id).and_then(|row| row.repair.as_mut()) {
            *seqno = new_seqno;
        }
    }

    /// §5.3: records the reply of a follower with `position`. Returns whether it may lack entries.
    ///
    /// A reply counts once: not if its number was already answered, or was never used.
    pub(crate) fn handle_reply(
        &mut self,
        from: NodeId,
        seqno: MessageSeqNo,
        position: LogPosition,
        last_seqno: MessageSeqNo,
        log: &Log,
    ) -> bool {
        let index = self.followers.binary_search_by_key(&from, |row| row.id);
        let Some(row) = index.ok().and_then(|index| self.followers.get_mut(index)) else {
            return false;
        };
        if seqno <= row.answered || last_seqno < seqno {
            return false;
        }
        row.answered = seqno;
        row.has_answered = true;
        if row.is_voter || row.is_new_voter {
            self.timeouts_without_answer = 0;
            self.answered_since_timer = true;
        }
        if log.entries().contains(position) {
            row.matched_at = last_seqno;
            let old = core::mem::replace(&mut row.match_index, position.index);
            if row.is_voter {
                self.voters.replace(old, position.index);
            }
            if let Some(new_voters) = self.new_voters.as_mut().filter(|_| row.is_new_voter) {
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
    ) -> Option<Repair> {
        self.row(from)?
            .needed_repair(seqno, position, entries, &self.calls)
    }

    /// thesis §3.8: returns whether the reply proves that its sender has lost entries which it had acknowledged. If so,
    /// this leader forgets its acknowledgements and excludes it from now on.
    pub(crate) fn record_lost_data(
        &mut self,
        from: NodeId,
        seqno: MessageSeqNo,
        last_seqno: MessageSeqNo,
        position: LogPosition,
    ) -> bool {
        let Some(row) = self.row_mut(from) else {
            return false;
        };
        if last_seqno < seqno || !row.has_lost(seqno, position) {
            return false;
        }
        row.has_lost_data = true;
        self.set_match_index(from, LogIndex::ZERO);
        true
    }

    /// Counts a follower for the entries up to `index`, without a reply that says so.
    pub(crate) fn set_match_index(&mut self, id: NodeId, index: LogIndex) {
        let Some(row) = self.row_mut(id) else {
            return;
        };
        let old = core::mem::replace(&mut row.match_index, index);
        let (is_voter, is_new_voter) = (row.is_voter, row.is_new_voter);
        if is_voter {
            self.voters.replace(old, index);
        }
        if let Some(new_voters) = self.new_voters.as_mut().filter(|_| is_new_voter) {
            new_voters.replace(old, index);
        }
    }

    /// Returns whether this follower is excluded, because it has lost entries that it had acknowledged.
    pub(crate) fn has_lost_data(&self, id: NodeId) -> bool {
        self.row(id).is_some_and(|row| row.has_lost_data)
    }

    fn row(&self, id: NodeId) -> Option<&Follower> {
        let index = self
            .followers
            .binary_search_by_key(&id, |row| row.id)
            .ok()?;
        self.followers.get(index)
    }

    fn row_mut(&mut self, id: NodeId) -> Option<&mut Follower> {
        let index = self
            .followers
            .binary_search_by_key(&id, |row| row.id)
            .ok()?;
        self.followers.get_mut(index)
    }
}
