//! The start of a replica: a new one, or one from its store.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use crate::replica::members::contacts::Contacts;
use crate::replica::notices::Exclusion;
use crate::replica::options::ReplicaOptions;
use crate::replica::outputs::flow::Flows;
use crate::replica::outputs::outbox::Outbox;
use crate::replica::outputs::state::OutputState;
use crate::replica::payloads::PayloadLog;
use crate::replica::requests::tickets::{Proposals, Reads};
use crate::replica::snapshots::own::OwnSnapshot;
use crate::replica::snapshots::sending::Sending;
use crate::replica::snapshots::snapshot::Snapshot;
use crate::replica::store::persist::Store;
use crate::replica::store::stall::Stall;
use crate::replica::store::stored::{Stored, StoredError};
use crate::replica::{Payload, Replica};
use crate::{Node, NodeId};

impl<P: Payload> Replica<P> {
    /// Creates a replica that was never started before; see [`Node::start`].
    ///
    /// ```
    /// # use raftbare::NodeId;
    /// use raftbare::replica::{Replica, ReplicaOptions};
    ///
    /// let replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// assert!(replica.node().role().is_follower());
    /// ```
    #[must_use]
    pub fn start(id: NodeId, options: ReplicaOptions) -> Self {
        Self::new(Node::start(id), options, None)
    }

    /// Creates a replica from the data that it has stored; see [`Node::restart`].
    ///
    /// With an empty store, this is the same as [`start`](Self::start). If the stored data is inconsistent, an error
    /// says why, and the replica does not start, because it could break its promises.
    ///
    /// Outputs: all commands after [`Stored::applied`] again, as soon as they are known to be committed. If the state
    /// is older than the snapshot, [`Output::LoadSnapshot`](crate::replica::Output::LoadSnapshot) comes before them.
    /// [`Stored`] has an example.
    pub fn restart(
        id: NodeId,
        options: ReplicaOptions,
        stored: Stored<P>,
    ) -> Result<Self, StoredError> {
        let (current_term, voted_for) = (stored.current_term, stored.voted_for);
        let applied = stored.applied;
        let parts = stored.into_parts()?;
        let mut node = Node::restart(id, current_term, voted_for, parts.log);
        node.note_applied(applied);
        let mut replica = Self::new(node, options, parts.snapshot);
        let mut payloads = parts.payloads.into_iter();
        replica.follow_log(|_| payloads.next());
        let snapshot_index = replica.node.log().snapshot_position().index;
        replica.output.loads_snapshot = applied < snapshot_index;
        replica.output.applied = applied.max(snapshot_index);
        Ok(replica)
    }

    fn new(mut node: Node, options: ReplicaOptions, snapshot: Option<Snapshot>) -> Self {
        node.set_options(options.node);
        let start = node.log().snapshot_position().index;
        Self {
            node,
            payloads: PayloadLog::new(start),
            output: OutputState {
                options,
                outbox: Outbox::default(),
                broadcast_to: None,
                flows: Flows::default(),
                snapshot,
                sending: Sending::default(),
                loads_snapshot: false,
                applied: start,
                proposals: Proposals::new(),
                change: None,
                answers: VecDeque::new(),
                reads: Reads::default(),
            },
            batches: 0,
            store: Store::Idle,
            stall: Stall::default(),
            append_waits: false,
            own_snapshot: OwnSnapshot::None,
            incoming: None,
            contacts: Contacts::default(),
            exclusion: Exclusion::default(),
            chunk_reply: None,
            spare_payloads: Vec::new(),
            spare_given: Vec::new(),
        }
    }

    /// Creates a cluster of these voters; see [`Node::create_cluster`]. Returns `false` if this node already has log
    /// entries, a snapshot or a configuration.
    ///
    /// ```
    /// # use raftbare::replica::{Output, Replica, ReplicaOptions};
    /// # use raftbare::NodeId;
    /// # let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
    /// assert!(replica.create_cluster(&[NodeId::new(1), NodeId::new(2)]));
    /// assert!(!replica.create_cluster(&[NodeId::new(1)]));
    /// ```
    pub fn create_cluster(&mut self, initial_voters: &[NodeId]) -> bool {
        let position = self.node.create_cluster(initial_voters);
        self.follow_log(|_| None);
        !position.is_invalid()
    }
}
