//! Keeps the last copy: a replica whose leader lacks committed entries *seals* itself (§5.4.3).
//!
//! A sealed replica takes no envelope and starts no election, so no leader can change its log. It still loads and applies what it
//! has committed. The seal is a vote for a reserved node ID, so it needs no format of its own, and only a new term ends it.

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
    /// Use this only if the leader that contradicted it is gone for good, with each node that has followed that leader. Any leader
    /// that lacks the writes of this node can overwrite them.
    ///
    /// ```
    /// # use raftbare::NodeId;
    /// use raftbare::replica::{Problem, Replica, ReplicaOptions, SEAL, Start, Stored};
    ///
    /// let mut stored = Stored::<Vec<u8>>::default();
    /// stored.voted_for = Some(SEAL);
    /// let mut replica = Replica::restart(NodeId::new(1), ReplicaOptions::default(), stored, Start::Later)?;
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

    /// §5.4.3: stops taking part, because a leader lacks entries that this node has committed.
    pub(super) fn seal(&mut self) {
        self.node.vote_without_leader(SEAL);
        self.has_stored_seal = false;
        self.incoming = None;
    }

    /// A runtime may exit at the report, so the report waits until the store has the seal.
    pub(super) fn reports_last_copy(&self) -> bool {
        self.is_sealed() && (self.has_stored_seal || self.is_stopped())
    }
}
