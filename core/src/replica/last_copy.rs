//! Keeps the last copy: a replica whose leader lacks committed entries *seals* itself (§5.4.3).
//!
//! A sealed replica takes no envelope and no timeout, so its log never changes again. It still loads and applies what it has
//! committed. The seal is a vote for a reserved node ID, so it needs no format of its own, and only a new term ends it.

use super::Replica;
use super::payloads::Payload;
use crate::NodeId;

/// The vote of a replica that keeps [the last copy](super::Problem::LeaderLacksCommits). Give no node this ID.
///
/// ```
/// assert_eq!(&raftbare::replica::SEAL.get().to_be_bytes(), b"lastcopy");
/// ```
pub const SEAL: NodeId = NodeId::new(u64::from_be_bytes(*b"lastcopy"));

/// # The last copy
impl<P: Payload> Replica<P> {
    /// Lets this node take part again after [`LeaderLacksCommits`](super::Problem::LeaderLacksCommits). Does nothing otherwise.
    ///
    /// Use this if the leader that contradicted it did not belong in this cluster, and is gone. A leader that still lacks the
    /// writes can overwrite them.
    ///
    /// ```
    /// # use raftbare::NodeId;
    /// use raftbare::replica::{Problem, Replica, ReplicaOptions, SEAL, Stored};
    ///
    /// let mut stored = Stored::<Vec<u8>>::default();
    /// stored.voted_for = Some(SEAL);
    /// let mut replica = Replica::restart(NodeId::new(1), ReplicaOptions::default(), stored)?;
    /// replica.unseal();
    /// assert!(replica.problems().eq([Problem::NoLeader]));
    /// # Ok::<(), raftbare::replica::StoredError>(())
    /// ```
    pub fn unseal(&mut self) {
        if self.is_sealed() {
            self.node.leave_contradiction();
        }
    }

    pub(super) fn is_sealed(&self) -> bool {
        self.node.voted_for() == Some(SEAL)
    }

    pub(super) fn seal(&mut self) {
        self.node.vote_without_leader(SEAL);
        self.incoming = None;
    }

    /// A runtime may exit at the report, so the report waits until the store has the seal.
    pub(super) fn reports_last_copy(&self) -> bool {
        self.is_sealed() && (self.has_stored_seal || self.is_stopped())
    }
}
