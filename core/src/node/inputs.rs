//! Starting a node, and its inputs: messages and timeouts.

use super::{Node, RoleState};
use crate::entries::EntryRef;
use crate::{
    Actions, ClusterConfig, Log, LogEntries, LogIndex, LogPosition, Message, MessageKind,
    MessageSeqNo, NodeId, NodeOptions, StepDown, Term,
};

impl Node {
    /// Creates a new node: a follower in term 0 with an empty log, in no cluster.
    ///
    /// It joins a cluster when a leader writes to it, or creates one with [`create_cluster`](Self::create_cluster). No
    /// action follows. Use [`restart`](Self::restart) for a node that has run before: it may have voted.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let node = Node::start(NodeId::new(1));
    /// assert!(node.role().is_follower());
    /// assert!(node.actions().is_empty());
    /// ```
    #[must_use]
    pub fn start(id: NodeId) -> Self {
        let log = Log::new(ClusterConfig::new(), LogEntries::new(LogPosition::ZERO));
        Self {
            id,
            current_term: Term::ZERO,
            voted_for: None,
            log,
            commit_index: LogIndex::ZERO,
            contradicted_commit: None,
            seqno: MessageSeqNo::ZERO,
            has_contact: false,
            timeouts_sat_out: 0,
            has_periodic_timer: false,
            role: RoleState::Follower,
            actions: Actions::default(),
            options: NodeOptions::default(),
            events: None,
            unstored: None,
            kept: None,
        }
    }

    /// Creates a node from the data that it has stored (figure 2, "persistent state").
    ///
    /// It starts as a follower whose commit index is that of its snapshot, and learns later commits from the leader.
    /// Precondition: the term, the vote and the log are complete, as the executed actions have stored them. Stored
    /// entries that do not contain the position of the snapshot are left out, because they do not continue it. This is
    /// not checked. If the last entry has a later term than `current_term`, because a snapshot was stored but its term
    /// was not, the term is raised and the vote cleared.
    ///
    /// Actions: [`SetElectionTimeout`](crate::Action::SetElectionTimeout), and if the term was raised
    /// [`SaveCurrentTerm`](crate::Action::SaveCurrentTerm) and [`SaveVotedFor`](crate::Action::SaveVotedFor).
    ///
    /// ```
    /// # use raftbare::{Action, ClusterConfig, Log, LogEntries, LogPosition, Node, NodeId, Term};
    /// let log = Log::new(ClusterConfig::new(), LogEntries::new(LogPosition::ZERO));
    /// let mut node = Node::restart(NodeId::new(1), Term::new(3), Some(NodeId::new(2)), log);
    /// assert_eq!(node.current_term(), Term::new(3));
    /// assert!(node.actions_mut().eq([Action::SetElectionTimeout]));
    /// ```
    #[must_use]
    pub fn restart(id: NodeId, current_term: Term, voted_for: Option<NodeId>, log: Log) -> Self {
        let mut node = Self::start(id);
        node.current_term = current_term;
        node.voted_for = voted_for;
        node.commit_index = log.snapshot_position().index;
        let last_term = log.last_position().term;
        node.log = log;
        node.actions.set_election_timeout = true;
        if current_term < last_term {
            node.become_follower(last_term);
            node.actions.save_voted_for = true;
        }
        node
    }

    /// Creates a cluster of these voters. This node becomes a candidate at once, or the leader if it is the only voter.
    ///
    /// Call this on one node only, and [start](Self::start) the others. If this node is not among the voters it can
    /// never lead, and one of the voters must call `create_cluster` with the same list.
    ///
    /// The state must be empty, because a later member can get just the log. To begin with data, [restart](Self::restart) the
    /// voters from a snapshot of it.
    ///
    /// Returns the position of the configuration's entry, (0, 1), or [`LogPosition::INVALID`] if
    /// `initial_voters` is empty, or this node has log entries, a snapshot or a configuration.
    ///
    /// Actions: the append, and the actions of an election.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// let position = node.create_cluster(&[NodeId::new(1), NodeId::new(2)]);
    /// assert!(!position.is_invalid());
    /// assert!(node.role().is_candidate());
    /// assert!(node.create_cluster(&[NodeId::new(1)]).is_invalid());
    /// ```
    pub fn create_cluster(&mut self, initial_voters: &[NodeId]) -> LogPosition {
        let is_new =
            self.log.last_position() == LogPosition::ZERO && self.config().most_nodes() == 0;
        if !is_new || initial_voters.is_empty() {
            return LogPosition::INVALID;
        }
        let mut config = ClusterConfig::new();
        config.voters.extend(initial_voters);
        let position = self.append(EntryRef::ClusterConfig(&config));
        if self.may_campaign() {
            self.start_election(MessageKind::Ordinary);
        } else {
            self.actions.set_election_timeout = true;
        }
        position
    }

    /// Call this for each message that arrives from another node (§5.1, figure 2).
    ///
    /// Precondition: the message was sent to this node, by a node of the same cluster. If a vote reaches another
    /// candidate than the intended one, a term can have two leaders. So put the receiver into each frame, and drop
    /// frames for other nodes.
    ///
    /// Messages may be late, duplicated or reordered, and may come from a node that is no longer or not yet a member. No
    /// message causes a panic, but a forged one can break the cluster: authenticate links that others can reach.
    ///
    /// Actions: a reply, and the changes of term, vote, log, role and timer that the message causes.
    ///
    /// ```
    /// # use raftbare::{LogPosition, Message, MessageHeader, MessageSeqNo, Node, NodeId, Term};
    /// let header = MessageHeader { from: NodeId::new(2), term: Term::new(1), seqno: MessageSeqNo::new(1) };
    /// let mut node = Node::start(NodeId::new(1));
    /// node.handle_message(Message::RequestVoteCall { header, last_position: LogPosition::ZERO });
    /// assert_eq!(node.voted_for(), Some(NodeId::new(2)));
    /// ```
    #[inline(never)] // Inlining into the caller's loop would raise register pressure.
    pub fn handle_message(&mut self, msg: Message) {
        self.begin_input();
        if msg.from() == self.id || !msg.has_sane_terms() {
            return;
        }
        match msg.kind() {
            MessageKind::Ordinary | MessageKind::TransferVote => {}
            MessageKind::PreVote => return self.handle_pre_vote(&msg),
            MessageKind::CampaignNow => return self.handle_campaign_now(&msg),
        }
        let has_current_term = self.handle_term(&msg);
        if !has_current_term {
            return;
        }
        match msg {
            Message::RequestVoteCall {
                header,
                last_position,
            } => {
                self.handle_request_vote_call(header, last_position);
            }
            Message::RequestVoteReply {
                header,
                vote_granted,
            } => {
                self.handle_request_vote_reply(header, vote_granted);
            }
            Message::AppendEntriesCall {
                header,
                commit_index,
                entries,
            } => {
                self.handle_append_entries_call(header, commit_index, entries);
            }
            Message::AppendEntriesReply {
                header,
                last_position,
            } => {
                self.handle_append_entries_reply(header, last_position);
            }
        }
    }

    /// Call this when the timer fires that [`SetElectionTimeout`](crate::Action::SetElectionTimeout) has started
    /// (§5.2).
    ///
    /// A follower or candidate starts an election in the next term, if it is a voter and may lead (see
    /// [`NodeOptions::campaign_delay`]). A leader sends heartbeats. Calling this too early or too often causes needless
    /// elections, but is always safe.
    ///
    /// Actions: always the next `SetElectionTimeout`; in an election also actions to save term and vote, and a
    /// broadcast of [`Message::RequestVoteCall`]; from a leader a broadcast of [`Message::AppendEntriesCall`].
    ///
    /// ```
    /// # use raftbare::{Action, Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.handle_election_timeout(); // in no cluster, it only waits on
    /// assert!(node.actions_mut().eq([Action::SetElectionTimeout]));
    /// ```
    pub fn handle_election_timeout(&mut self) {
        self.begin_input();
        self.actions.set_election_timeout = true;
        if let RoleState::Leader(leader) = &mut self.role {
            leader.on_timeout();
            self.on_transfer_timeout();
            let has_live_storage = self.tick_leader_storage();
            if !has_live_storage {
                self.step_down(StepDown::StorageStalled);
            } else if self.tick_quorum_check() {
                self.send_heartbeat();
                self.continue_transfer();
            } else {
                self.step_down(StepDown::Silence);
            }
            return;
        }
        self.end_contact();
        let has_storage = self.tick_campaign_storage();
        if matches!(self.role, RoleState::Follower) && self.delays_campaign() {
            self.timeouts_sat_out = self.timeouts_sat_out.saturating_add(1);
        } else if has_storage && self.may_campaign() && !self.declines_to_campaign() {
            match self.options.stable_leadership {
                Some(_) => self.start_pre_vote(),
                None => self.start_election(MessageKind::Ordinary),
            }
        }
    }
}
