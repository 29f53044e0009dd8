//! Getters of a node. Those that only a leader answers are in `leader` and `read`.

use super::{Node, RoleState};
use crate::{
    Actions, ClusterConfig, CommitStatus, Log, LogPosition, NodeId, NodeOptions, Role, Term,
};

impl Node {
    /// The node ID of this node.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// assert_eq!(Node::start(NodeId::new(1)).id(), NodeId::new(1));
    /// ```
    #[must_use]
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// The role of this node.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// assert!(Node::start(NodeId::new(1)).role().is_follower());
    /// ```
    #[must_use]
    pub fn role(&self) -> Role {
        match self.role {
            RoleState::Follower => Role::Follower,
            RoleState::PreCandidate(..) | RoleState::Candidate(..) => Role::Candidate,
            RoleState::Leader(_) => Role::Leader,
        }
    }

    /// Returns whether this node is a candidate that still asks whether it could be elected (thesis §9.6). Its term is
    /// that of the last election.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId, NodeOptions, StableLeadership};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.create_cluster(&[NodeId::new(1), NodeId::new(2)]);
    /// assert!(node.role().is_candidate() && !node.is_pre_candidate()); // the first election is a real one
    /// let mut options = NodeOptions::default();
    /// options.stable_leadership = Some(StableLeadership::default());
    /// node.set_options(options);
    /// node.handle_election_timeout();
    /// assert!(node.role().is_candidate() && node.is_pre_candidate());
    /// ```
    #[must_use]
    pub fn is_pre_candidate(&self) -> bool {
        matches!(self.role, RoleState::PreCandidate(..))
    }

    /// Whether this candidate has counted the vote of `id` in its current election (§5.2). Its own vote counts too,
    /// with [`asynchronous_storage`](crate::NodeOptions::asynchronous_storage) once that vote is stored.
    ///
    /// While it [`is_pre_candidate`](Self::is_pre_candidate), these are the pre-votes of the current round. `false` at
    /// a follower, and at a leader, which does not keep the votes that have elected it.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let [one, two] = [1, 2].map(NodeId::new);
    /// let mut node = Node::start(one);
    /// node.create_cluster(&[one, two]);
    /// assert!(node.has_vote_from(one) && !node.has_vote_from(two));
    /// ```
    #[must_use]
    pub fn has_vote_from(&self, id: NodeId) -> bool {
        match &self.role {
            RoleState::PreCandidate(votes) | RoleState::Candidate(votes) => votes.contains(id),
            RoleState::Follower | RoleState::Leader(_) => false,
        }
    }

    /// The optional extensions to the basic algorithm that this node uses.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId, NodeOptions};
    /// assert_eq!(*Node::start(NodeId::new(1)).options(), NodeOptions::default());
    /// ```
    #[must_use]
    pub fn options(&self) -> &NodeOptions {
        &self.options
    }

    /// Changes the optional extensions that this node uses, at any time. Options are not stored: set them again after a
    /// restart. No action follows.
    ///
    /// [`NodeOptions::asynchronous_storage`] cannot be switched off again. When you switch it on, still execute the
    /// actions that are pending at that moment in order, and store each before the next.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId, NodeOptions};
    /// Node::start(NodeId::new(1)).set_options(NodeOptions::default());
    /// ```
    pub fn set_options(&mut self, options: NodeOptions) {
        self.options = options;
        self.follow_options_with_events();
        self.follow_options_with_storage();
    }

    /// The latest term that this node has seen. [`SaveCurrentTerm`](crate::Action::SaveCurrentTerm) stores it.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId, Term};
    /// assert_eq!(Node::start(NodeId::new(1)).current_term(), Term::ZERO);
    /// ```
    #[must_use]
    pub fn current_term(&self) -> Term {
        self.current_term
    }

    /// The node that has this node's vote in the current term. [`SaveVotedFor`](crate::Action::SaveVotedFor) stores it.
    ///
    /// Once the leader of the term has sent a call, this is the leader, whoever had the vote. So you can direct clients
    /// to it, and no other candidate gets the vote. See also [`leader_id`](Self::leader_id).
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// assert_eq!(Node::start(NodeId::new(1)).voted_for(), None);
    /// ```
    #[must_use]
    pub fn voted_for(&self) -> Option<NodeId> {
        self.voted_for
    }

    /// The leader of the current term: this node, or the node that has sent a call since this node's last timeout.
    /// `None` if this node knows no leader.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// assert_eq!(node.leader_id(), None);
    /// node.create_cluster(&[NodeId::new(1)]);
    /// assert_eq!(node.leader_id(), Some(NodeId::new(1)));
    /// ```
    #[must_use]
    #[inline]
    pub fn leader_id(&self) -> Option<NodeId> {
        match self.role {
            RoleState::Leader(_) => Some(self.id),
            _ => self.voted_for.filter(|_| self.has_contact),
        }
    }

    /// The log: the snapshot's position and configuration, and the entries after it.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// assert!(Node::start(NodeId::new(1)).log().entries().is_empty());
    /// ```
    #[must_use]
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// The configuration in force: the last one in the log, committed or not (§6).
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let node = Node::start(NodeId::new(1));
    /// assert_eq!(node.config(), node.log().latest_config());
    /// ```
    #[must_use]
    #[inline]
    pub fn config(&self) -> &ClusterConfig {
        self.log.latest_config()
    }

    /// All members except this node, in ascending order: the receivers of a broadcast.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.create_cluster(&[1, 2, 3].map(NodeId::new));
    /// assert!(node.peers().eq([2, 3].map(NodeId::new)));
    /// ```
    #[cfg_attr(not(target_os = "none"), inline)]
    pub fn peers(&self) -> impl Iterator<Item = NodeId> {
        match &self.role {
            // A leader already has a list of its followers.
            RoleState::Leader(leader) => Peers::Followers(leader.peers()),
            _ => Peers::Members(self.config().unique_nodes().filter(|&id| id != self.id)),
        }
    }

    /// The pending actions.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// assert!(Node::start(NodeId::new(1)).actions().is_empty());
    /// ```
    #[must_use]
    pub fn actions(&self) -> &Actions {
        &self.actions
    }

    /// The pending actions, as an iterator that removes them.
    ///
    /// You must execute each action that you take. See [`Actions`] for the order.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// node.handle_election_timeout();
    /// assert_eq!(node.actions_mut().count(), 1);
    /// assert!(node.actions().is_empty());
    /// ```
    pub fn actions_mut(&mut self) -> &mut Actions {
        &mut self.actions
    }

    /// The outcome of the entry that was proposed at `position`.
    ///
    /// `Committed` and `Rejected` never turn into each other. But every status becomes `Unknown` once a snapshot has
    /// replaced a later index, and then stays `Unknown`.
    ///
    /// An entry that was replaced by another one is `InProgress` until it
    /// is certain that it cannot return (figure 8). This is decided once this node has committed its index or an entry
    /// of a later term. [`LogPosition::INVALID`] is `Rejected`.
    ///
    /// A leader that is the only voter commits an entry as soon as you have taken the append from the actions.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// let mut node = Node::start(NodeId::new(1));
    /// let position = node.create_cluster(&[NodeId::new(1)]);
    /// assert!(node.get_commit_status(position).is_in_progress()); // not stored yet
    /// while let Some(_action) = node.actions_mut().next() { /* execute */ }
    /// assert!(node.get_commit_status(position).is_committed());
    /// ```
    #[must_use]
    pub fn get_commit_status(&self, position: LogPosition) -> CommitStatus {
        let commit_index = self.commit_index();
        if position.is_invalid() {
            CommitStatus::Rejected
        } else if position.index < self.log.snapshot_position().index {
            CommitStatus::Unknown
        } else if position.index <= commit_index {
            match self.log.entries().contains(position) {
                true => CommitStatus::Committed,
                false => CommitStatus::Rejected,
            }
        } else if self.position_at(commit_index).term > position.term {
            // Terms never decrease along a log: no entry of that term can follow this commit.
            CommitStatus::Rejected
        } else {
            CommitStatus::InProgress
        }
    }
}

/// The peers of a leader, or of another node.
enum Peers<F, M> {
    Followers(F),
    Members(M),
}

impl<F, M> Iterator for Peers<F, M>
where
    F: Iterator<Item = NodeId>,
    M: Iterator<Item = NodeId>,
{
    type Item = NodeId;

    fn next(&mut self) -> Option<NodeId> {
        match self {
            Self::Followers(followers) => followers.next(),
            Self::Members(members) => members.next(),
        }
    }
}
