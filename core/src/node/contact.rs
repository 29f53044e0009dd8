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

    /// thesis §6.2: records for how many timeouts of this leader each follower has given no sign of life.
    pub(crate) fn record_silences(&mut self, silence_of: impl Fn(NodeId) -> u32) {
        if let RoleState::Leader(leader) = &mut self.role {
            leader.shorten_silence(self.log.latest_config(), silence_of);
        }
    }
}
