//! Detection of followers that have lost acknowledged entries (figure 2: "persistent state"; thesis §3.8).

use super::{Node, RoleState};
use crate::{Event, LogPosition, MessageHeader, NodeId};

impl Node {
    /// Returns whether this leader has excluded `id`, because that node has lost entries which it had acknowledged.
    ///
    /// Only with [`NodeOptions::refuses_lost_tail`](crate::NodeOptions::refuses_lost_tail). `false` if this node is not
    /// the leader.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// assert!(!Node::start(NodeId::new(1)).has_lost_tail(NodeId::new(2)));
    /// ```
    #[doc(alias = "has_lost_data")]
    #[must_use]
    pub fn has_lost_tail(&self, id: NodeId) -> bool {
        match &self.role {
            RoleState::Leader(leader) => leader.has_lost_data(id),
            _ => false,
        }
    }

    /// thesis §3.8: excludes a follower if its reply proves that it has lost acknowledged entries. Returns whether that
    /// follower is excluded, so that its replies no longer count.
    #[inline]
    pub(super) fn exclude_after_data_loss(
        &mut self,
        header: MessageHeader,
        last_position: LogPosition,
    ) -> bool {
        let RoleState::Leader(leader) = &mut self.role else {
            return false;
        };
        if leader.record_lost_data(header.from, header.seqno, self.seqno, last_position) {
            self.emit(Event::FollowerLostTail(header.from));
            return true;
        }
        leader.has_lost_data(header.from)
    }
}
