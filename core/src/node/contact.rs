//! Liveness signals other than heartbeats and their replies, which can be queued for a long time on a slow link.
//!
//! Only `Replica` calls these functions. They delay timeouts, and confirm neither entries nor reads.

use super::{Node, RoleState};
use crate::NodeId;

impl Node {
    /// §5.2: resets the timer if this node follows `id`, or has voted for it in this term. Returns whether the timer was reset.
    pub(crate) fn keep_following(&mut self, id: NodeId) -> bool {
        let follows = matches!(self.role, RoleState::Follower) && self.voted_for == Some(id);
        self.actions.set_election_timeout |= follows;
        follows
    }

    /// §5.2: becomes a follower without a leader, and replaces its vote.
    #[cold]
    pub(crate) fn vote_without_leader(&mut self, id: NodeId) {
        self.resign();
        self.become_follower(self.current_term);
        self.set_voted_for(id);
        self.end_contact();
    }

    /// §5.2: forgets that a leader has contradicted this node, and moves to the next term, in which its vote is free.
    pub(crate) fn leave_contradiction(&mut self) {
        self.contradicted_commit = None;
        if let Some(term) = self.current_term.checked_next() {
            self.become_follower(term);
        }
    }

    /// §5.2: handles the timeout of a follower that must not campaign.
    pub(crate) fn sit_out_timeout(&mut self) {
        self.actions.set_election_timeout = true;
        self.end_contact();
    }

    /// thesis §6.2: records for how many timeouts of this leader each follower has given no sign of life.
    pub(crate) fn record_silences(&mut self, silence_of: impl Fn(NodeId) -> u32) {
        if let RoleState::Leader(leader) = &mut self.role {
            leader.shorten_silence(self.log.latest_config(), silence_of);
        }
    }
}
