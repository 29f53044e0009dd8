//! Leaders: proposing and replicating (§5.3), committing (§5.3, §5.4.2), changing the configuration (§6).
//!
//! [`leader_state`](crate::leader_state) explains what a leader knows about its followers, and what replaces `nextIndex`.
//!
//! A call is *pending* until the user takes it from the actions, and grows with each proposal meanwhile. Two invariants hold:
//!
//! - The pending broadcast reaches the end of the log.
//! - It has a lower sequence number than the pending repairs, because it is sent first. Otherwise the reply to a repair
//!   would look overtaken, and be ignored.

use super::{Node, RoleState};
use crate::entries::EntryRef;
use crate::leader_state::{LeaderState, Repair};
use crate::{
    ClusterConfig, Event, LogEntries, LogIndex, LogPosition, Message, MessageHeader, NodeId,
    StepDown,
};

impl Node {
    /// Proposes a command: appends an entry for it and replicates it (§5.3).
    ///
    /// You keep the command itself under the position that is returned. You need it when the entry appears in an append
    /// or a message. Precondition: this node is the leader. Returns [`LogPosition::INVALID`], and changes nothing, if
    /// it is not, if the log is full (index `u64::MAX`), or during a [transfer](Self::transfer_leadership).
    ///
    /// Actions: the append, a broadcast (or more entries in the pending one), and a new timer if a voter has answered
    /// since the last one.
    ///
    /// ```
    /// # use raftbare::{LogIndex, Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.create_cluster(&[NodeId::new(1)]);
    /// let first = node.propose_command();
    /// let second = node.propose_command(); // both go to storage and network together
    /// assert_eq!(second.index, first.index + LogIndex::new(1));
    /// ```
    pub fn propose_command(&mut self) -> LogPosition {
        // The fast path skips `begin_input`: the commit index was updated when the batch began, and at each reply since.
        if let Some(position) = self.extend_batch() {
            return position;
        }
        self.begin_input();
        if self.transfer_target().is_some() {
            return LogPosition::INVALID;
        }
        self.propose(EntryRef::Command)
    }

    /// Proposes a change of the configuration (§6).
    ///
    /// With `new_voters` the cluster enters joint consensus. When that is committed, the leader proposes the final
    /// configuration automatically, and the change is complete when that one is committed. If only the `non_voters`
    /// change, a single entry is enough. A configuration is in force as soon as it is in the log.
    ///
    /// Preconditions: this node is the leader; the `voters` are the current ones; no current or new voter is also a
    /// non-voter; the current configuration is not joint; no [transfer](Self::transfer_leadership) is in progress. If
    /// one is not met, or if the log is full, [`LogPosition::INVALID`] is returned, and nothing changes.
    ///
    /// Actions: as for [`propose_command`](Self::propose_command). The broadcast also goes to new members.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.create_cluster(&[NodeId::new(1)]);
    /// let joint = node.config().to_joint_consensus(&[NodeId::new(2)], &[]);
    /// assert!(!node.propose_config(joint.clone()).is_invalid());
    /// assert!(node.config().is_joint_consensus());
    /// assert!(node.propose_config(joint).is_invalid()); // one change at a time
    /// ```
    #[expect(
        clippy::needless_pass_by_value,
        reason = "raftbare 0.2.2 takes it by value"
    )]
    pub fn propose_config(&mut self, new_config: ClusterConfig) -> LogPosition {
        self.begin_input();
        if self.transfer_target().is_some() || !self.config().may_change_to(&new_config) {
            return LogPosition::INVALID;
        }
        self.propose(EntryRef::ClusterConfig(&new_config))
    }

    /// Sends a heartbeat to all followers (§5.2, §8). Returns `false`, and changes nothing, if this node is not the
    /// leader.
    ///
    /// You do not need this for ordinary heartbeats, which the timer sends, or for reads, for which
    /// [`read_index`](Self::read_index) is easier. To confirm a read yourself, note the sequence number of the broadcast. This
    /// node was still the leader after this call once a majority of *voters*, including this node, has answered *in the
    /// same term* with this sequence number or a higher one. Its state is current once an entry of its *own term* is committed.
    /// If it is the only node of its cluster, it broadcasts nothing and may read at once.
    ///
    /// Actions: a broadcast (or the current commit index in the pending one), and a new timer if a voter has answered
    /// since the last one.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// assert!(!Node::start(NodeId::new(1)).heartbeat());
    /// ```
    pub fn heartbeat(&mut self) -> bool {
        self.begin_input();
        let is_leader = self.role().is_leader();
        if is_leader {
            self.send_heartbeat();
            self.postpone_timeout();
        }
        is_leader
    }

    /// The highest index that is known to be committed (§5.3). Apply all entries up to here to the state machine, as
    /// far as they are [stored](Self::durable_index).
    ///
    /// A leader computes this when it is called. It counts only entries of its own term; earlier ones are committed
    /// with them (§5.4.2).
    ///
    /// ```
    /// # use raftbare::{LogIndex, Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.create_cluster(&[NodeId::new(1)]);
    /// assert_eq!(node.commit_index(), LogIndex::ZERO); // nothing is stored yet
    /// while let Some(_action) = node.actions_mut().next() { /* execute */ }
    /// assert_eq!(node.commit_index(), LogIndex::new(2)); // the configuration and the `Term` entry
    /// ```
    #[must_use]
    #[inline]
    pub fn commit_index(&self) -> LogIndex {
        match &self.role {
            RoleState::Leader(leader) => self.commit_index_of(leader),
            _ => self.commit_index,
        }
    }

    /// §5.3, §5.4.2: the highest index on a majority, if the entry there has the leader's own term.
    fn commit_index_of(&self, leader: &LeaderState) -> LogIndex {
        let index = leader.majority_index(self.durable_index());
        match index < leader.term_start() {
            true => self.commit_index,
            false => self.commit_index.max(index),
        }
    }

    /// The highest index up to which the log of the member `id` is known to be equal to the leader's.
    ///
    /// For the leader itself this is the [`durable_index`](Self::durable_index). `None` if this node is not the leader,
    /// or if `id` is not a member.
    ///
    /// ```
    /// # use raftbare::{LogIndex, Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// assert_eq!(node.match_index(NodeId::new(1)), None);
    /// node.create_cluster(&[NodeId::new(1)]);
    /// assert_eq!(node.match_index(NodeId::new(1)), Some(LogIndex::ZERO));
    /// ```
    #[must_use]
    pub fn match_index(&self, id: NodeId) -> Option<LogIndex> {
        let RoleState::Leader(leader) = &self.role else {
            return None;
        };
        if id == self.id {
            return Some(self.durable_index());
        }
        leader.match_index(id)
    }

    /// §5.3: a fast path of [`propose`](Self::propose). If log, append and broadcast all end at the same entry, it
    /// makes each one entry longer.
    fn extend_batch(&mut self) -> Option<LogPosition> {
        let RoleState::Leader(leader) = &mut self.role else {
            return None;
        };
        let actions = &mut self.actions;
        let append = actions.append_log_entries.as_mut()?;
        let Some(Message::AppendEntriesCall {
            header,
            commit_index,
            entries,
        }) = &mut actions.broadcast_message
        else {
            return None;
        };
        let last_index = self.log.last_position().index;
        let ends_there = append.last_index() == last_index && entries.last_index() == last_index;
        if !ends_there || leader.transfer_target().is_some() {
            return None;
        }
        if !actions.send_messages.is_empty() || last_index.checked_next().is_none() {
            return None;
        }
        self.log.push(EntryRef::Command);
        append.push_ref(EntryRef::Command);
        entries.push_ref(EntryRef::Command);
        *commit_index = self.commit_index;
        leader.record_call(header.seqno, entries.last_index());
        self.postpone_timeout();
        Some(self.log.last_position())
    }

    /// §5.3: appends an entry and replicates it. Returns `INVALID` if this node is not the leader, or if the log is
    /// full.
    pub(super) fn propose(&mut self, entry: EntryRef<'_>) -> LogPosition {
        let prev = self.log.last_position();
        if !self.role().is_leader() || prev.index.checked_next().is_none() {
            return LogPosition::INVALID;
        }
        let position = self.append(entry);
        if let (EntryRef::ClusterConfig(config), RoleState::Leader(leader)) =
            (entry, &mut self.role)
        {
            // Before the broadcast takes its sequence number, because the replies of new followers must count.
            leader.set_config(config, self.seqno);
        }
        self.prepare_broadcast(prev);
        self.extend_calls(prev, entry);
        self.postpone_timeout();
        position
    }

    /// §5.2: sends a call without entries to all followers, unless another call is already pending for them.
    pub(super) fn send_heartbeat(&mut self) {
        self.prepare_broadcast(self.log.last_position());
    }

    /// §5.3: handles the reply of a follower: counts it, and sends the follower its missing entries.
    pub(super) fn handle_append_entries_reply(
        &mut self,
        header: MessageHeader,
        last_position: LogPosition,
    ) {
        if self.options.refuses_lost_tail && self.exclude_after_data_loss(header, last_position) {
            return;
        }
        let RoleState::Leader(leader) = &mut self.role else {
            return;
        };
        let may_lack_entries = leader.handle_reply(
            header.from,
            header.seqno,
            last_position,
            self.seqno,
            &self.log,
        );
        if may_lack_entries {
            self.repair_follower(header, last_position);
        }
        if self.commit_index < last_position.index {
            self.count_commits();
        }
        if self.transfer_target() == Some(header.from) {
            self.continue_transfer();
        }
    }

    /// §5.3, §5.4.2: updates the commit index, and does everything that follows from new commits.
    pub(super) fn advance_commit_index(&mut self) {
        let RoleState::Leader(leader) = &self.role else {
            return;
        };
        // Replies were counted when they arrived. Only the leader's durable index or the configuration can have changed.
        if self.commit_index < self.log.last_position().index || !leader.is_settled() {
            self.count_commits();
        }
    }

    /// §5.3, §5.4.2: counts the entries on a majority, and does everything that follows from new commits.
    fn count_commits(&mut self) {
        let RoleState::Leader(leader) = &self.role else {
            return;
        };
        let is_settled = leader.is_settled();
        self.commit_index = self.commit_index_of(leader);
        if !is_settled {
            self.follow_committed_config();
        }
    }

    /// §6: once the latest configuration is committed, leaves a joint configuration, and steps down if this leader is
    /// not a voter, but keeps its vote of the term. A new leader in the middle of a change first waits for its own
    /// `Term` entry.
    #[cold]
    pub(super) fn follow_committed_config(&mut self) {
        let RoleState::Leader(leader) = &self.role else {
            return;
        };
        if self.commit_index < leader.term_start()
            || self.commit_index < self.log.latest_config_index()
        {
            return;
        }
        if self.config().is_joint_consensus() {
            self.leave_joint_consensus();
        } else if !self.config().voters.contains(&self.id) {
            self.step_down(StepDown::Removed);
        }
    }

    /// §6: proposes C_new after C_old,new.
    pub(super) fn leave_joint_consensus(&mut self) {
        let config = self.config().to_final();
        self.propose(EntryRef::ClusterConfig(&config));
    }

    /// §5.3, §7: after this reply, sends a follower its missing entries. It gets a snapshot only if the logs have no
    /// position in common, not even one before the snapshot.
    #[cold]
    pub(super) fn repair_follower(&mut self, reply: MessageHeader, last_position: LogPosition) {
        let RoleState::Leader(leader) = &self.role else {
            return;
        };
        let to = reply.from;
        let log = self.log.entries();
        let available = match &self.kept {
            Some(kept) if log.last_position_within(last_position).is_none() => kept,
            _ => log,
        };
        let conflict = || {
            let index = last_position.index;
            let own = log.position_at(index).or(available.position_at(index));
            own.filter(|own| self.options.refuses_lost_tail && *own != last_position)
        };
        let needed = leader.needed_repair(to, reply.seqno, last_position, available, conflict);
        let Some(repair) = needed else {
            return;
        };
        let entries = match repair {
            Repair::Entries(position) => match available.since(position) {
                Some(entries) => entries,
                None => return,
            },
            Repair::Probe(position) => LogEntries::new(position),
            Repair::Snapshot => {
                if self.actions.install_snapshots.insert(to) {
                    self.emit(Event::SnapshotWanted(to));
                }
                return;
            }
        };
        self.send_repair(to, repair, entries);
    }

    /// §5.3: sends a follower all entries after `sent`, without waiting for its reply about earlier ones. Does nothing
    /// if another message is pending for this follower, or if the entries are gone.
    pub(crate) fn continue_repair(&mut self, to: NodeId, sent: LogIndex) {
        if self.actions.send_messages.contains_key(&to) {
            return;
        }
        let since = |entries: &LogEntries| entries.since(entries.position_at(sent)?);
        let kept = || self.kept.as_ref().and_then(|kept| since(kept));
        if let Some(entries) = since(self.log.entries()).or_else(kept) {
            self.send_repair(to, Repair::Entries(entries.prev_position()), entries);
        }
    }

    /// §5.3: sends a call to this follower alone.
    #[cold]
    fn send_repair(&mut self, to: NodeId, repair: Repair, entries: LogEntries) {
        let seqno = self.next_seqno();
        let header = self.header(seqno);
        let commit_index = self.commit_index;
        self.send(
            to,
            Message::AppendEntriesCall {
                header,
                commit_index,
                entries,
            },
        );
        if let RoleState::Leader(leader) = &mut self.role {
            leader.record_repair(to, seqno, repair);
        }
    }

    /// thesis §6.2: called at each timeout of the leader. Returns whether it remains the leader. With stable
    /// leadership, it does not if no majority has answered for too many timeouts.
    ///
    /// A timeout counts only if the heartbeat of the previous one was taken: if the user takes no actions, nothing is
    /// known about the other nodes.
    pub(super) fn tick_quorum_check(&mut self) -> bool {
        let (Some(stable), RoleState::Leader(leader)) =
            (self.options.stable_leadership, &mut self.role)
        else {
            return true;
        };
        let has_sent = self.actions.broadcast_message.is_none();
        leader.check_quorum(self.seqno, has_sent) < stable.most_silent_timeouts()
    }

    /// Ensures that there is a pending broadcast with the current commit index. It ends at `prev`, the end of the log
    /// or the entry before it.
    fn prepare_broadcast(&mut self, prev: LogPosition) {
        let RoleState::Leader(leader) = &self.role else {
            return;
        };
        if leader.is_alone() {
            return;
        }
        let current_commit = self.commit_index;
        match &mut self.actions.broadcast_message {
            Some(Message::AppendEntriesCall {
                commit_index,
                entries,
                ..
            }) if entries.last_index() == prev.index => {
                *commit_index = current_commit;
            }
            slot => {
                *slot = Some(Message::AppendEntriesCall {
                    header: MessageHeader {
                        from: self.id,
                        term: self.current_term,
                        seqno: self.seqno,
                    },
                    commit_index: current_commit,
                    entries: LogEntries::new(prev),
                });
                self.renumber_calls();
            }
        }
    }

    /// Gives new sequence numbers to the pending calls: first to the broadcast, because it is sent first.
    pub(super) fn renumber_calls(&mut self) {
        let RoleState::Leader(leader) = &mut self.role else {
            return;
        };
        let last_index = self.log.last_position().index;
        if let Some(Message::AppendEntriesCall { header, .. }) = &mut self.actions.broadcast_message
        {
            self.seqno = self.seqno.next();
            header.seqno = self.seqno;
            leader.record_call(self.seqno, last_index);
        }
        for (&to, message) in &mut self.actions.send_messages {
            if let Message::AppendEntriesCall { header, .. } = message {
                self.seqno = self.seqno.next();
                header.seqno = self.seqno;
                leader.renumber_repair(to, self.seqno);
            }
        }
    }

    /// Adds a new entry to the pending calls that reach to `prev`, the entry before it.
    fn extend_calls(&mut self, prev: LogPosition, entry: EntryRef<'_>) {
        let RoleState::Leader(leader) = &mut self.role else {
            return;
        };
        if let Some(Message::AppendEntriesCall {
            header, entries, ..
        }) = &mut self.actions.broadcast_message
        {
            entries.push_ref(entry);
            leader.record_call(header.seqno, entries.last_index());
        }
        for message in self.actions.send_messages.values_mut() {
            match message {
                Message::AppendEntriesCall { entries, .. } if entries.last_position() == prev => {
                    entries.push_ref(entry);
                }
                _ => {}
            }
        }
    }

    /// Restarts the timer after a broadcast, which serves as a heartbeat, if a voter has answered since the last restart.
    ///
    /// Not with stable leadership: there the leader measures silence in its own timeouts, so it needs them under load
    /// too, and while only a minority answers.
    fn postpone_timeout(&mut self) {
        if self.options.stable_leadership.is_some() || self.has_periodic_timer {
            return;
        }
        if let RoleState::Leader(leader) = &mut self.role {
            self.actions.set_election_timeout |= leader.take_timer_reset();
        }
    }

    /// Lets this node time out in each heartbeat interval while it leads, however busy it is.
    pub(crate) fn make_timer_periodic(&mut self) {
        self.has_periodic_timer = true;
    }
}
