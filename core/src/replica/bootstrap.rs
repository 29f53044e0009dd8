//! A new cluster that begins with data. Its log begins after a snapshot, so a node without that data gets the snapshot (§7).

use super::Replica;
use super::options::ReplicaOptions;
use super::payloads::Payload;
use super::snapshot::{NewSnapshot, OwnSnapshot, Snapshot};
use super::stored::{Stored, StoredError};
use crate::NodeId;

/// # Start with data
impl<P: Payload> Replica<P> {
    /// Starts a voter of a new cluster whose first state is this snapshot, as after an import or a shard split.
    ///
    /// Call this at each voter that has the data, with the same voters and the same state; the replicas cannot check that. One
    /// voter is enough: [start](Self::restart) the others empty, and they receive the snapshot. Call
    /// [`create_cluster`](Self::create_cluster) at none of them.
    ///
    /// Store the bytes first, as for [`finish_snapshot`](Self::finish_snapshot). The next batch names the snapshot, and
    /// [`Output::LoadSnapshot`](super::Output::LoadSnapshot) follows. After a crash before that batch was stored, call this again.
    /// From then on, use [`restart`](Self::restart).
    ///
    /// This is a [first start](super::Start::First), so call it only on an explicit command, and never because the store is empty.
    ///
    /// ```
    /// use raftbare::NodeId;
    /// use raftbare::replica::{NewSnapshot, Replica, ReplicaOptions, Stored};
    ///
    /// let voters = [1, 2, 3].map(NodeId::new);
    /// let mut first = NewSnapshot::for_new_cluster(&voters);
    /// first.write(b"imported rows");
    /// // ... store the bytes under `first.position()`, and sync ...
    /// let stored = Stored::<Vec<u8>>::default();
    /// let mut replica = Replica::bootstrap(voters[0], ReplicaOptions::default(), stored, first)?;
    /// assert!(replica.next_batch().is_some_and(|batch| batch.snapshot().is_some()));
    /// # Ok::<(), raftbare::replica::StoredError>(())
    /// ```
    pub fn bootstrap(
        id: NodeId,
        options: ReplicaOptions,
        stored: Stored<P>,
        first: NewSnapshot,
    ) -> Result<Self, StoredError> {
        Self::start_from(id, options, stored, first.finish())
    }

    /// Like [`bootstrap`](Self::bootstrap), for a state on disk. It is copied only when a follower [needs it](Self::wants_copy).
    ///
    /// First sync the state with the applied index 1, which you then load as [`Stored::applied`].
    ///
    /// ```
    /// use raftbare::replica::{Replica, ReplicaOptions, Stored};
    /// use raftbare::{LogIndex, NodeId};
    ///
    /// let voters = [1, 2, 3].map(NodeId::new);
    /// let mut stored = Stored::<Vec<u8>>::default();
    /// stored.applied = LogIndex::new(1);
    /// let replica = Replica::bootstrap_on_disk(voters[0], ReplicaOptions::default(), stored, &voters)?;
    /// assert_eq!(replica.node().config().voters.len(), 3);
    /// # Ok::<(), raftbare::replica::StoredError>(())
    /// ```
    pub fn bootstrap_on_disk(
        id: NodeId,
        options: ReplicaOptions,
        stored: Stored<P>,
        voters: &[NodeId],
    ) -> Result<Self, StoredError> {
        let marker = NewSnapshot::for_new_cluster(voters).into_marker();
        Self::start_from(id, options, stored, marker)
    }

    /// Restarts as if the store had the first snapshot, and lets the next batch store it.
    fn start_from(
        id: NodeId,
        options: ReplicaOptions,
        mut stored: Stored<P>,
        first: Snapshot,
    ) -> Result<Self, StoredError> {
        if stored.has_log() {
            return Err(StoredError::NotEmpty);
        }
        if !first.config().voters.contains(&id) {
            return Err(StoredError::NotAVoter(id));
        }
        // §5.2: a later term stays, with its vote. The node may have voted before it had the data.
        if stored.current_term < first.position().term {
            stored.current_term = first.position().term;
            stored.voted_for = None;
        }
        stored.snapshot = Some(first.clone());
        let mut replica = Self::from_stored(id, options, stored)?;
        replica.own_snapshot = OwnSnapshot::Finished(first);
        replica.node.actions_mut().save_current_term = true;
        Ok(replica)
    }
}
