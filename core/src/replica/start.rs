//! The start of a replica: a new one, one from its store, or one that recovers a cluster without a majority.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::Replica;
use super::batch::{Outbox, Stall, Store};
use super::contacts::Contacts;
use super::exclusion::Exclusion;
use super::flow::Flows;
use super::last_copy::SEAL;
use super::options::ReplicaOptions;
use super::outputs::OutputState;
use super::payloads::{Payload, PayloadLog};
use super::send_snapshot::Sending;
use super::snapshot::{OwnSnapshot, Snapshot};
use super::stored::{Start, Stored, StoredError};
use super::tickets::{Proposals, Reads};
use crate::witness::Witnesses;
use crate::{Node, NodeId};

/// # Start
impl<P: Payload> Replica<P> {
    /// Creates a replica that has no store, and was never started before; see [`Node::start`]. With a store, always call
    /// [`restart`](Self::restart).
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

    /// Creates a replica from its store, at each start of its node; see [`Node::restart`].
    ///
    /// Precondition: the store was written under this node ID. The replica cannot check that, so store the ID yourself.
    ///
    /// If the stored data is inconsistent, or does not fit the kind of [`Start`], an error says why. The replica then does not
    /// start, because it could break its promises. After a crash at any moment of a first start, at least one kind fits.
    ///
    /// Outputs: all commands after [`Stored::applied`] again, as soon as they are known to be committed. If the state
    /// is older than the snapshot, [`Output::LoadSnapshot`](super::Output::LoadSnapshot) comes before them.
    ///
    /// ```
    /// # use raftbare::NodeId;
    /// use raftbare::replica::{Replica, ReplicaOptions, Start, Stored, StoredError};
    ///
    /// let on_empty_store = |start| {
    ///     Replica::<Vec<u8>>::restart(NodeId::new(1), ReplicaOptions::default(), Stored::default(), start)
    /// };
    /// assert!(on_empty_store(Start::First).is_ok());
    /// assert_eq!(on_empty_store(Start::Later).err(), Some(StoredError::Empty));
    /// ```
    #[inline]
    pub fn restart(
        id: NodeId,
        options: ReplicaOptions,
        stored: Stored<P>,
        start: Start,
    ) -> Result<Self, StoredError> {
        match start {
            Start::First if stored.has_log() => Err(StoredError::NotEmpty),
            Start::Later if stored.is_empty() => Err(StoredError::Empty),
            Start::First | Start::Later => Self::from_stored(id, options, stored),
        }
    }

    /// §5.2: continues with the stored term, vote and log, whatever they are.
    #[cfg_attr(target_os = "none", inline(never))]
    pub(super) fn from_stored(
        id: NodeId,
        options: ReplicaOptions,
        stored: Stored<P>,
    ) -> Result<Self, StoredError> {
        // Nobody campaigns in term 0, so this vote only tells a used store from a lost one. Unlike an empty row, it reaches every
        // kind of store.
        let is_new = stored.is_empty();
        let voted_for = stored.voted_for.or(is_new.then_some(id));
        let current_term = stored.current_term;
        let applied = stored.applied;
        let parts = stored.into_parts()?;
        let mut node = Node::restart(id, current_term, voted_for, parts.log);
        node.actions_mut().save_voted_for = is_new;
        node.record_applied(applied);
        let mut replica = Self::new(node, options, parts.snapshot);
        replica.payloads = parts.payloads;
        replica.follow_log(|_| None);
        let snapshot_index = replica.node.log().snapshot_position().index;
        replica.output.index_before_load = (applied < snapshot_index).then_some(applied);
        replica.output.applied = applied.max(snapshot_index);
        replica.recount_applied_bytes();
        Ok(replica)
    }

    fn new(mut node: Node, options: ReplicaOptions, snapshot: Option<Snapshot>) -> Self {
        node.set_options(options.node);
        // Retransmissions of chunks and repairs count the leader's timeouts.
        node.make_timer_periodic();
        let start = node.log().snapshot_position().index;
        Self {
            has_stored_seal: node.voted_for() == Some(SEAL),
            node,
            snapshot_checksum: snapshot.as_ref().map_or(0, Snapshot::checksum),
            payloads: PayloadLog::new(start),
            output: OutputState {
                options,
                outbox: Outbox::default(),
                flows: Flows::default(),
                witnesses: Witnesses::default(),
                snapshot,
                sending: Sending::default(),
                index_before_load: None,
                applied: start,
                applied_bytes: 0,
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
            drop_watch: super::DropWatch::default(),
            max_log_during_transfer: None,
            incoming: None,
            contacts: Contacts::default(),
            exclusion: Exclusion::default(),
            failed_elections: 0,
            chunk_reply: None,
            spare_payloads: Vec::new(),
            spare_given: Vec::new(),
        }
    }

    /// Creates a cluster of these voters; see [`Node::create_cluster`]. Returns `false` if this node already has log
    /// entries, a snapshot or a configuration.
    ///
    /// Call this at one node of a new cluster, and just start the other voters. **Never call it at a node that joins.** That node
    /// would start a second cluster. If it is the only voter there, it [seals](super::Problem::LeaderLacksCommits) itself when you add
    /// it. Otherwise its state can differ from the others' without a report.
    ///
    /// **The state must be empty:** a member that you add later can get just the log, and would lack all other data. To begin with
    /// data, use [`bootstrap`](Self::bootstrap).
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

    /// Restarts this node as the only member of its cluster, because a majority of the voters is lost forever.
    ///
    /// **Commands that only the lost nodes had are gone**, even if clients have received an answer for them. Every
    /// entry in this store becomes committed. So use this only if the lost nodes cannot be repaired, and do it in this
    /// order:
    ///
    /// 1. Stop all nodes that are left, and keep their stores.
    /// 2. Compare the [`Stored::last_position`] of their stores. Take the node with the highest one; the term counts
    ///    first. To keep the writes of a [sealed](super::Problem::LeaderLacksCommits) node, take that node, even if its log is older.
    /// 3. Recover that node. `others` must name all other members of the last configuration in its store: the lost
    ///    ones, and those that you have stopped.
    /// 4. Add new nodes with [`add_member`](Self::add_member). Each needs an empty store and a node ID that was never
    ///    used, also where it replaces a node that you have stopped.
    ///
    /// **Never start a lost node again** with its old store: together with another one, it could elect a leader of its
    /// own. Your program must refuse it, because a replica cannot.
    ///
    /// If a member is missing in `others`, or one is too many, the error names that node, and nothing happens. The
    /// store only changes with the next batch, so after a crash before that, call this again. Afterwards, use
    /// [`restart`](Self::restart) as usual.
    ///
    /// ```
    /// use raftbare::replica::{Replica, ReplicaOptions, Stored, StoredError};
    /// use raftbare::{NodeId, Term};
    ///
    /// let mut stored = Stored::<Vec<u8>>::default();
    /// stored.current_term = Term::new(1);
    /// stored.push(&[0x2d, 0, 0, 1, 1, 3, 1, 1, 1, 0, 0])?; // the configuration {1,2,3}
    /// let recover = |others: &[NodeId]| {
    ///     Replica::recover(NodeId::new(1), ReplicaOptions::default(), stored.clone(), others)
    /// };
    /// let refused = recover(&[NodeId::new(2)]).map(|_| ());
    /// assert_eq!(refused, Err(StoredError::MemberNotLost(NodeId::new(3))));
    /// let replica = recover(&[NodeId::new(2), NodeId::new(3)])?;
    /// assert!(replica.node().role().is_leader());
    /// # Ok::<(), StoredError>(())
    /// ```
    pub fn recover(
        id: NodeId,
        options: ReplicaOptions,
        stored: Stored<P>,
        others: &[NodeId],
    ) -> Result<Self, StoredError> {
        let mut replica = Self::from_stored(id, options, stored)?;
        let config = replica.node.config();
        if !config.contains(id) {
            return Err(StoredError::NoMember(id));
        }
        let is_other = |member: NodeId| member != id && config.contains(member);
        if let Some(&stranger) = others.iter().find(|&&member| !is_other(member)) {
            return Err(StoredError::NoMember(stranger));
        }
        let mut members = config.unique_nodes();
        let missing = members.find(|member| is_other(*member) && !others.contains(member));
        if let Some(missing) = missing {
            return Err(StoredError::MemberNotLost(missing));
        }
        drop(members);
        replica.node.recover_alone();
        replica.follow_log(|_| None);
        Ok(replica)
    }
}
