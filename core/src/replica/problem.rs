//! [`Problem`]: something that an operator must look at, with its solution.

use core::fmt;

use crate::NodeId;

/// Something that an operator must look at. [`Replica::problems`](super::Replica::problems) lists those that exist now.
///
/// Its text says what happened and what to do:
///
/// ```
/// use raftbare::NodeId;
/// use raftbare::replica::Problem;
///
/// let problem = Problem::MemberSilent(NodeId::new(3));
/// assert!(problem.to_string().starts_with("node 3 does not answer: "));
/// ```
///
/// # Problems of a replica
///
/// | About | Variants |
/// |---|---|
/// | this node | [`StoreStalled`](Self::StoreStalled), [`NoLeader`](Self::NoLeader), [`BeingRemoved`](Self::BeingRemoved), [`SnapshotDamaged`](Self::SnapshotDamaged), [`LostData`](Self::LostData), [`LeaderLacksCommits`](Self::LeaderLacksCommits) |
/// | a member, at the leader | [`MemberLostData`](Self::MemberLostData), [`MemberSilent`](Self::MemberSilent), [`MemberTakesNothing`](Self::MemberTakesNothing), [`MemberRejectsSnapshot`](Self::MemberRejectsSnapshot), [`MemberOutpaced`](Self::MemberOutpaced), [`MemberNeedsCopy`](Self::MemberNeedsCopy), [`WitnessInUse`](Self::WitnessInUse) |
///
/// # Problems of this project's runtimes
///
/// A replica reports none of the variants from [`Unreachable`](Self::Unreachable) on. They concern the connections, versions and
/// state machines of `raftbare-server`, the firmware and the npm package. A runtime of your own can ignore them, and [`Trouble`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Problem {
    /// The store has been writing the same batch for [`silent_timeouts`](crate::StableLeadership::silent_timeouts)
    /// timeouts of this node, or it has failed. It looks the same if your program has dropped the batch instead of
    /// giving it back.
    StoreStalled,
    /// This node knows of no leader. That is normal for a moment, during an election.
    ///
    /// In a new cluster that has never had a leader, the cause can be that no node has called
    /// [`create_cluster`](super::Replica::create_cluster). Never call it in response to this problem: a node that waits to join
    /// reports the problem too, and would start a second cluster.
    NoLeader,
    /// This node knows of no leader, and its log ends with a change that removes it. It cannot tell whether that change is
    /// complete, or waits for its vote: see [`remove_member`](super::Replica::remove_member).
    BeingRemoved,
    /// The member has lost log entries that it had acknowledged, so its vote cannot be trusted either. Only the leader
    /// can detect this, with [`refuses_lost_tail`](crate::NodeOptions::refuses_lost_tail).
    MemberLostData(NodeId),
    /// The member has not answered the leader for [`silent_timeouts`](crate::StableLeadership::silent_timeouts)
    /// heartbeats.
    MemberSilent(NodeId),
    /// The member answers the leader, but has accepted none of its missing entries for
    /// [`transfer_timeouts`](super::ReplicaOptions::transfer_timeouts) heartbeats. Often its limits are lower than
    /// those of the leader.
    MemberTakesNothing(NodeId),
    /// The snapshot of this leader has arrived at the member with a wrong checksum. The leader keeps sending it.
    MemberRejectsSnapshot(NodeId),
    /// The member needs its third snapshot in a row, because the leader compacts its log before the member has caught up.
    /// Raise [`catch_up_bytes`](super::ReplicaOptions::catch_up_bytes). No budget helps if the member's link or disk is slower
    /// than the writes.
    ///
    /// While a leader with a budget takes a [copy](super::Replica::wants_copy), this problem means instead that the log has outgrown
    /// the budget or `max_log`, so the copy would come too late. Call [`abandon_snapshot`](super::Replica::abandon_snapshot), and
    /// then [`compact_log`](super::Replica::compact_log).
    MemberOutpaced(NodeId),
    /// The member has waited for a snapshot for [`transfer_timeouts`](super::ReplicaOptions::transfer_timeouts) heartbeats, and
    /// the leader's runtime has not begun one: see [`wants_copy`](super::Replica::wants_copy).
    MemberNeedsCopy(NodeId),
    /// The leader's snapshot has arrived at this node with a wrong checksum.
    SnapshotDamaged,
    /// The leader has excluded this node, and lists it as [`MemberLostData`](Self::MemberLostData). It still votes in elections.
    LostData,
    /// A leader and this node have committed different entries at one index, so other nodes have lost data.
    ///
    /// This node may have the only copy of acknowledged writes. So it has *sealed* itself: it takes no more part in its cluster, even
    /// after a restart. Keep its store. To go on with its writes, stop all other nodes, and [`recover`](super::Replica::recover) it. To
    /// go on with the leader's, replace it by a new node. If that leader did not belong in this cluster, remove the cause, and
    /// [`unseal`](super::Replica::unseal) this node.
    ///
    /// A node that is the only voter also seals itself if it hears the leader of another cluster. If you have restored it from an old
    /// backup, that leader has the newer data.
    LeaderLacksCommits,
    /// A [witness](crate::witness) stands in for a server, so no other node can take over from this leader.
    WitnessInUse {
        /// The witness.
        witness: NodeId,
    },

    // Only the runtimes report the variants below.
    /// This node cannot connect to another node.
    Unreachable {
        /// The other node.
        node: NodeId,
    },
    /// Another node refuses the connections of this node.
    RefusedBy {
        /// The other node.
        node: NodeId,
    },
    /// Bootstrap is waiting until all nodes of the initial cluster are up.
    NotFounded,
    /// This node is not a member of a cluster yet.
    NotJoined,
    /// The cluster cannot finalize the version of this binary.
    NotUpgraded {
        /// A member that runs an older version, or does not answer.
        node: NodeId,
        /// The version of this binary.
        version: u32,
    },
    /// This node votes and stores entries, but has no state, because its binary is too old.
    Outdated {
        /// The version that it needs.
        version: u32,
    },
    /// This node has halted apply at a command that its binary cannot decode.
    CommandUnreadable {
        /// The log index of the command.
        index: u64,
    },
    /// This node has halted apply at a command that made the state machine panic.
    CommandPanicked {
        /// The log index of the command.
        index: u64,
    },
    /// This node has applied a command that the cluster has skipped, and waits for the state of another member.
    CommandNotSkipped {
        /// The log index of the command.
        index: u64,
    },
    /// Another member has one of the four problems above.
    MemberStalled {
        /// The member.
        node: NodeId,
    },
    /// Another member's state has diverged from this node's after the same commands.
    StatesDiffer {
        /// The member.
        node: NodeId,
        /// The last index at which both states are known to have been equal.
        after: u64,
        /// The first index at which they are known to differ.
        at: u64,
    },
    /// This node cannot be elected, because a witness knows of writes that it lacks.
    WitnessAhead {
        /// A server that can have the writes.
        node: NodeId,
    },
    /// The witness that answers belongs to another cluster, or has another node ID.
    WitnessForeign {
        /// The witness that was expected.
        witness: NodeId,
    },
    /// The cluster cannot add a witness, because a server has not confirmed that it supports one.
    WitnessWaits {
        /// A server that does not answer, or a leader without this witness.
        node: NodeId,
    },
    /// The database of this node is too old for the log, so the node copies that of another member.
    FetchingDatabase {
        /// The member.
        node: NodeId,
    },
    /// A node is degraded. Servers report this and the next problem at that node, and at the leader.
    Troubled {
        /// This node, or a member that it leads.
        node: NodeId,
        /// The kind of trouble.
        trouble: Trouble,
    },
    /// Two nodes are running, but the messages of one do not reach the other.
    LinkLost {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
    },
}

/// For the runtimes of this project: the kind of a [`Problem::Troubled`]. A replica reports none.
///
/// Each kind is a constant, so that firmware does not contain the texts.
///
/// ```
/// use raftbare::NodeId;
/// use raftbare::replica::{Problem, Trouble};
///
/// let problem = Problem::Troubled { node: NodeId::new(3), trouble: Trouble::SLOW_DISK };
/// assert!(problem.to_string().starts_with("node 3 needs over 500 ms for a write: "));
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Trouble(pub(crate) &'static str);

impl Trouble {
    /// Defines a kind of trouble that only one runtime knows. `text` completes a sentence that begins with "node 3".
    ///
    /// ```
    /// use raftbare::NodeId;
    /// use raftbare::replica::{Problem, Trouble};
    ///
    /// const HOT: Trouble = Trouble::new("is too hot: check its fan");
    /// let problem = Problem::Troubled { node: NodeId::new(3), trouble: HOT };
    /// assert_eq!(problem.to_string(), "node 3 is too hot: check its fan");
    /// ```
    pub const fn new(text: &'static str) -> Self {
        Self(text)
    }

    /// The disk has been writing one batch for more than 3 s.
    pub const STALLED_DISK: Self =
        Self("does not finish a write: check its disk, then restart the node");
    /// A recent batch took more than 500 ms.
    pub const SLOW_DISK: Self = Self(
        "needs over 500 ms for a write: give it a faster disk, or move other work off that disk",
    );
    /// The process was recently paused for more than 500 ms.
    pub const PAUSED: Self = Self(
        "stood still for over 500 ms: look for a stop signal, a debugger, swapping, or a paused virtual machine",
    );
    /// The node has recently waited for a processor for more than 500 ms.
    pub const STARVED: Self = Self(
        "waited over 500 ms for a processor: move other work off its machine, or raise its priority",
    );
    /// A recent call has blocked the node's thread for more than 500 ms.
    pub const BUSY: Self =
        Self("was busy for over 500 ms in one call: shorten `apply` and reads, or use a query");
    /// The node answers, but lacks entries that the leader has had for more than 5 s.
    pub const LAGGING: Self = Self(
        "is over 5 s behind the leader: if it does not catch up, give it a faster disk or link, or write less",
    );
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StoreStalled => f.write_str(
                "the store of this node does not finish a batch: check the disk, then restart the node",
            ),
            Self::NoLeader => f.write_str(
                "no leader is known: make sure that a majority of the voters is running and connected",
            ),
            Self::BeingRemoved => f.write_str(
                "this node is being removed: keep it running until a leader has committed the removal, then stop it",
            ),
            Self::MemberLostData(id) => write!(
                f,
                "node {id} has lost data: remove it, then add it with an empty store and a new node ID"
            ),
            Self::MemberSilent(id) => write!(
                f,
                "node {id} does not answer: start it, check its status and network, or remove it"
            ),
            Self::MemberTakesNothing(id) => write!(
                f,
                "node {id} rejects log entries: check that its limits are not lower than the leader's"
            ),
            Self::MemberRejectsSnapshot(id) => write!(
                f,
                "the snapshot of this node arrives at node {id} with a wrong checksum: \
                 let another node lead, then replace this node, and keep its data"
            ),
            Self::MemberOutpaced(id) => write!(
                f,
                "node {id} cannot catch up with the writes: write less, or raise `catch_up_bytes`, and `max_log` if set"
            ),
            Self::MemberNeedsCopy(id) => write!(
                f,
                "node {id} needs a copy of the state: take a snapshot when `wants_copy` returns true"
            ),
            Self::SnapshotDamaged => f.write_str(
                "the leader's snapshot arrives with a wrong checksum: \
                 let another node lead, then replace the former leader, and keep its data",
            ),
            Self::LostData => f.write_str(
                "this node has lost data and is excluded: remove it, then add it with an empty store and a new node ID",
            ),
            Self::LeaderLacksCommits => f.write_str(
                "the leader lacks committed entries, so this node stays out. Either side may have the only copy of writes: keep all \
                 stores. Then replace this node, or stop all others and recover it",
            ),
            Self::Unreachable { node } => write!(
                f,
                "this node cannot connect to node {node}: check that node {node} is running and that its address is \
                 right. The log of this node has the reason"
            ),
            Self::RefusedBy { node } => write!(
                f,
                "node {node} refuses the connections of this node: the log of this node has the reason and the remedy"
            ),
            Self::NotFounded => f.write_str(
                "the cluster does not exist until all first nodes are up for the first time: start the missing nodes",
            ),
            Self::NotUpgraded { node, version } => write!(
                f,
                "version {version} waits for node {node}: upgrade it, start it, or remove it"
            ),
            Self::Outdated { version } => write!(
                f,
                "this node votes, but has no state: upgrade its binary to version {version}"
            ),
            Self::CommandUnreadable { index } => write!(
                f,
                "this node votes, but cannot read command {index}: run the binary that has written it, or a newer one"
            ),
            Self::CommandPanicked { index } => write!(
                f,
                "the state machine has panicked at entry {index}. If this lasts, start all members, or correct the binary. \
                 Unless it is a migration, `skip_command({index})` drops it, even if acknowledged"
            ),
            Self::CommandNotSkipped { index } => write!(
                f,
                "this node has applied the skipped command {index}: keep another member running, which sends its state"
            ),
            Self::MemberStalled { node } => write!(
                f,
                "node {node} applies no commands: its own status has the remedy"
            ),
            Self::StatesDiffer { node, after, at } => write!(
                f,
                "node {node} and this node diverged between log indexes {after} and {at}: make `apply` deterministic \
                 (`check` helps; use no HashMap), and keep the data of all nodes, because the majority can be wrong"
            ),
            Self::WitnessInUse { witness } => write!(
                f,
                "witness {witness} stands in for a server, so new writes lack a copy: start or add that server, and keep \
                 this node running until it has caught up"
            ),
            Self::WitnessAhead { node } => write!(
                f,
                "this node lacks entries that node {node} has committed with the witness: start node {node}. If it is lost, \
                 `recover` gives them up"
            ),
            Self::WitnessForeign { witness } => write!(
                f,
                "another witness answers in place of witness {witness}: correct the ID, device or address. The witness that \
                 answers may be a voter of another cluster, so keep its record"
            ),
            Self::WitnessWaits { node } => write!(
                f,
                "the witness waits for node {node}: start that node, and give it the same witness"
            ),
            Self::FetchingDatabase { node } => write!(
                f,
                "this node copies the database of node {node}: wait. Its log shows the progress"
            ),
            Self::Troubled { node, trouble } => write!(f, "node {node} {}", trouble.0),
            Self::LinkLost { from, to } => write!(
                f,
                "node {to} does not hear node {from}: check the network, the firewall and the address"
            ),
            Self::NotJoined => f.write_str(
                "this node is not a member of a cluster yet: start it with `join` and the address of a member",
            ),
        }
    }
}
