//! [`Notice`]: facts that replicas send each other outside of Raft. Safety depends on none of them.
//!
//! A notice is encoded as the reply to a chunk of the snapshot at position zero. No such snapshot exists, so versions
//! without notices accept the envelope and ignore it.

use super::outputs::envelope::ChunkReply;
use super::{Payload, Replica};
use crate::{LogIndex, LogPosition, NodeId, Term};

/// The kind of a notice, sent in place of the checksum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Notice(u32);

impl Notice {
    /// From the leader: the receiver is excluded, because it has lost entries that it had acknowledged.
    const EXCLUDED: Self = Self(1);
    /// To the leader: its snapshot has arrived with a wrong checksum.
    pub(super) const WRONG_CHECKSUM: Self = Self(2);
    /// To the leader: a long envelope is arriving, so the heartbeats behind it have no answers yet.
    pub(super) const RECEIVING: Self = Self(3);
}

/// The state of notices about excluded followers.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Exclusion {
    /// The follower that this leader notified at its last timeout.
    notified: Option<NodeId>,
    /// The term and commit index of this follower when it was last notified.
    learned_at: Option<(Term, LogIndex)>,
}

impl<P: Payload> Replica<P> {
    /// Sends a notice with the next batch, unless another notice or the reply to a chunk is pending.
    pub(super) fn notify(&mut self, to: NodeId, notice: Notice) {
        let reply = ChunkReply {
            from: self.node.id(),
            term: self.node.current_term(),
            position: LogPosition::ZERO,
            checksum: notice.0,
            next_offset: 0,
        };
        self.chunk_reply.get_or_insert((to, reply));
    }

    /// Handles a notice of the current term.
    pub(super) fn receive_notice(&mut self, reply: ChunkReply) {
        match Notice(reply.checksum) {
            Notice::EXCLUDED if self.node.voted_for() == Some(reply.from) => {
                self.exclusion.learned_at = Some((reply.term, self.node.commit_index()));
            }
            Notice::WRONG_CHECKSUM => self.output.sending.note_wrong_checksum(reply.from),
            Notice::RECEIVING => self.note_alive(reply.from),
            _ => {}
        }
    }

    /// Notifies the excluded followers in turn, one at each timeout of the leader.
    pub(super) fn notify_excluded(&mut self) {
        let is_next =
            |&id: &NodeId| Some(id) > self.exclusion.notified && self.node.has_lost_tail(id);
        self.exclusion.notified = self.node.peers().find(is_next);
        if let Some(to) = self.exclusion.notified {
            self.notify(to, Notice::EXCLUDED);
        }
    }

    /// Returns whether the leader has excluded this node. That ends with the term, or when entries arrive again.
    pub(super) fn is_excluded(&self) -> bool {
        self.exclusion.learned_at == Some((self.node.current_term(), self.node.commit_index()))
    }
}
