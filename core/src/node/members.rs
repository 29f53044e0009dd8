//! Methods for a [`Replica`](crate::replica::Replica) that changes the members of its cluster (§6).
//!
//! Only `Replica` calls these functions, so a program that uses a `Node` alone does not contain them.

use super::{Node, RoleState};
use crate::{LogPosition, MessageHeader, MessageSeqNo, NodeId};

impl Node {
    /// §6: returns whether this node is the leader, but not a member of the final configuration in force. It steps down
    /// when that configuration is committed.
    #[inline]
    pub(crate) fn is_leaving(&self) -> bool {
        match &self.role {
            RoleState::Leader(leader) => {
                !leader.is_settled() && !self.config().is_joint_consensus()
            }
            _ => false,
        }
    }

    /// §6: returns whether the log has a configuration with this node, and ends with a change that removes this node.
    ///
    /// A new node that is catching up is in none of its configurations yet.
    pub(crate) fn is_being_removed(&self) -> bool {
        let config = self.config();
        let stays = match config.is_joint_consensus() {
            true => config.new_voters.contains(&self.id) || config.non_voters.contains(&self.id),
            false => config.contains(self.id),
        };
        let mut configs = self.log.configs_from(self.log.snapshot_position().index);
        !stays && configs.any(|config| config.contains(self.id))
    }

    /// §5.2, §6: returns whether the leader that has made this call proves that there are two clusters.
    ///
    /// A node that has elected itself as the only voter is part of every majority from that term on. So a node that it has
    /// not added can lead such a term only in another cluster, or after this node has lost data.
    pub(crate) fn is_rival(&self, call: MessageHeader) -> bool {
        self.voted_for == Some(self.id)
            && call.term >= self.current_term
            && !self.config().contains(call.from)
            && self.is_only_voter()
    }

    /// Returns the highest sequence number that this follower has answered. `None` if it has not answered any call, or if
    /// this node is not the leader.
    pub(crate) fn last_answer(&self, id: NodeId) -> Option<MessageSeqNo> {
        match &self.role {
            RoleState::Leader(leader) => leader.last_answer(id),
            _ => None,
        }
    }

    /// §6, thesis §3.10: asks a voter to start an election at once, after this leader was removed and has stepped down.
    ///
    /// `last_position` is the position that the voter has acknowledged. Does nothing if the voter lacks an entry of
    /// this log, because then it might not win.
    pub(crate) fn hand_over_when_removed(&mut self, to: NodeId, last_position: LogPosition) {
        // Only a leader that steps down within its term keeps its own vote.
        let has_stepped_down = !self.role().is_leader() && self.voted_for == Some(self.id);
        let is_complete = last_position == self.log.last_position();
        if has_stepped_down && is_complete && self.config().voters.contains(&to) {
            self.order_to_campaign(to);
        }
    }
}
