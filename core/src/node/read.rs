//! Linearizable reads without a log entry (§8, thesis §6.4).

use super::{Node, RoleState};
use crate::{Message, MessageSeqNo, ReadStatus, ReadToken};

impl Node {
    /// Starts a linearizable read (§8, thesis §6.4).
    ///
    /// Returns `None`, and changes nothing, if this node is not the leader. Call [`read_status`](Self::read_status)
    /// after each message until it returns `Ready`. Once all entries up to its index are applied, read the state
    /// machine. If a message is lost, the next heartbeat replaces it.
    ///
    /// Actions: a broadcast without entries, or a new sequence number for the pending one. A hundred reads before you take the
    /// actions cost one message to each follower. If the leader is the only node of its cluster, there is no action.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId};
    /// assert_eq!(Node::start(NodeId::new(1)).read_index(), None);
    /// ```
    pub fn read_index(&mut self) -> Option<ReadToken> {
        self.begin_input();
        let RoleState::Leader(leader) = &self.role else {
            return None;
        };
        // Before an entry of its own term is committed, a leader may not know the newest commits (§8).
        let index = self.commit_index.max(leader.term_start());
        if let Some(Message::AppendEntriesCall { .. }) = self.actions.broadcast_message {
            // The user may have copied the pending call already. Only a new sequence number proves that a call was sent
            // after this read began.
            self.renumber_calls();
        }
        self.send_heartbeat();
        Some(ReadToken {
            term: self.current_term,
            seqno: self.seqno_of_broadcast(),
            index,
        })
    }

    /// The progress of a read.
    ///
    /// `Ready` means that an entry of the leader's own term, and everything that was committed when the read began, is
    /// committed here. Also, a majority of the current voters (§6: both majorities) has answered a call that was made
    /// in this term after the read began, so there was no other leader in between. `Lost` is final.
    ///
    /// ```
    /// # use raftbare::{Node, NodeId, ReadStatus};
    /// let mut leader = Node::start(NodeId::new(1));
    /// leader.create_cluster(&[NodeId::new(1)]);
    /// let token = leader.read_index().expect("it is the leader");
    /// assert_eq!(Node::start(NodeId::new(2)).read_status(token), ReadStatus::Lost);
    /// ```
    #[must_use]
    pub fn read_status(&self, token: ReadToken) -> ReadStatus {
        let RoleState::Leader(leader) = &self.role else {
            return ReadStatus::Lost;
        };
        if token.term != self.current_term {
            ReadStatus::Lost
        } else if self.commit_index() >= token.index && leader.is_answered_by_majority(token.seqno)
        {
            ReadStatus::Ready(token.index)
        } else {
            ReadStatus::Pending
        }
    }

    /// The sequence number of the pending broadcast, or the latest sequence number if no broadcast is pending.
    fn seqno_of_broadcast(&self) -> MessageSeqNo {
        self.actions
            .broadcast_message
            .as_ref()
            .map_or(self.seqno, Message::seqno)
    }
}
