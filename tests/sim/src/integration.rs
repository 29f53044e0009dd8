//! [`Integration`]: runs your own store and transport in place of the simulated ones.
//!
//! The [guide](crate#test-your-store-and-transport) explains how to implement it.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use raftbare::{
    ClusterConfig, CommitStatus, Event, LogEntries, LogIndex, LogPosition, Message, Node, NodeId,
    NodeOptions, ReadStatus, ReadToken, Term,
};

use crate::random::Random;
use crate::state::State;
use crate::violation::Violation;

/// One machine: a node with its store, transport, commands and state machine.
///
/// The simulator does the rest: it delivers packets, fires timers, causes faults and sends requests of clients. The
/// power can fail between any two calls of [`next_effect`](Self::next_effect).
///
/// # A runtime on `Replica`
///
/// A [`Replica`](raftbare::replica::Replica) does not lend its node mutably, and that node can be ahead of the store. So
/// the defaults of some methods do not fit. [`ReplicaServer`](crate::replica::ReplicaServer) is a complete example.
///
/// - Return `Replica::node` from [`node`](Self::node). Implement [`create_cluster`](Self::create_cluster),
///   [`handle_timeout`](Self::handle_timeout), [`propose_config`](Self::propose_config) and
///   [`begin_read`](Self::begin_read) with the replica's methods. `begin_read` returns `None`: report the end of a read
///   in [`next_answer`](Self::next_answer).
/// - Return `Replica::applied` from [`commit_index`](Self::commit_index), and `None` from
///   [`commit_status`](Self::commit_status) for a position above that index. The defaults ask the node, whose commit
///   index can include entries that a crash still undoes. The checker would then report a false violation.
/// - Let [`apply_next`](Self::apply_next) advance the state by one index per call, unless it loads a snapshot. A replica
///   has no output for some entries, such as a leader's first entry. Call [`State::apply`] with `None` for each index that
///   is missing before an output, and, after the last output, for each index up to `Replica::state_index`.
/// - Use the bytes of an envelope as the packet. In [`content`](Self::content), `decode_envelope` returns the message.
///   Bytes without a message belong to a snapshot transfer: return [`Content::Part`].
///
/// Run a few hundred seeds. A mistake such as a torn record at the end of the log shows in only a few of a hundred runs.
pub trait Integration {
    /// A packet between two machines. Packets are moved often, so put a large one into a box.
    type Packet: Clone + core::fmt::Debug;

    /// The longest time, in microseconds and without faults, to bring one entry to a machine that lacks it. With
    /// messages of limited length, a log of thousands of entries needs several; without a limit, all entries are sent
    /// at once.
    const CATCH_UP_US: u64 = 0;

    /// The running node; `None` while the machine is down.
    fn node(&self) -> Option<&Node>;

    /// The running node. The simulator uses it to create a cluster, to fire the timer, to start reads and to change
    /// members.
    ///
    /// If your node is inside another type, implement [`create_cluster`](Self::create_cluster),
    /// [`handle_timeout`](Self::handle_timeout), [`propose_config`](Self::propose_config) and
    /// [`begin_read`](Self::begin_read) instead. A `Replica` [needs more](Self#a-runtime-on-replica).
    fn node_mut(&mut self) -> Option<&mut Node> {
        None
    }

    /// Creates a cluster of these voters, if this machine is new.
    fn create_cluster(&mut self, voters: &[NodeId]) {
        if let Some(node) = self.node_mut() {
            node.create_cluster(voters);
        }
    }

    /// The timer fires.
    fn handle_timeout(&mut self) {
        if let Some(node) = self.node_mut() {
            node.handle_election_timeout();
        }
    }

    /// Proposes a configuration. Returns its position, which is invalid if it is rejected.
    fn propose_config(&mut self, config: ClusterConfig) -> LogPosition {
        self.node_mut()
            .map_or(LogPosition::INVALID, |node| node.propose_config(config))
    }

    /// A client starts a read, which must include all entries up to `bound`: everything that any server knows to be
    /// committed now.
    ///
    /// Returns `None` if the read is rejected, or if its end is reported as an [`Answer::Read`].
    fn begin_read(&mut self, bound: LogIndex) -> Option<Read> {
        let node = self.node_mut()?;
        let token = node.read_index()?;
        Some(Read {
            token,
            bound,
            known_at_begin: node.commit_index(),
        })
    }

    /// Starts a leadership transfer to this node, or aborts it with `None`. Returns whether that was possible.
    fn transfer_leadership(&mut self, to: Option<NodeId>) -> bool {
        self.node_mut().is_some_and(|node| match to {
            Some(to) => node.transfer_leadership(to),
            None => node.abort_transfer(),
        })
    }

    /// The node's next event, if its options enable events.
    fn next_event(&mut self) -> Option<Event> {
        self.node_mut()?.next_event()
    }

    /// Sets the options of the running node. Does nothing if your integration sets them in another way.
    fn set_node_options(&mut self, options: NodeOptions) {
        if let Some(node) = self.node_mut() {
            node.set_options(options);
        }
    }

    /// The first bytes of a packet have reached a running machine. Returns whether the rest arrives too, as it does by default.
    ///
    /// To lose a packet, return `false` here. The checker assumes that the node sees each message that
    /// [`receive`](Self::receive) gets.
    fn begin_receiving(&mut self, _packet: &Self::Packet) -> bool {
        true
    }

    /// A packet has arrived. Pass its message to the node and store the commands of its entries. For a snapshot, store
    /// it durably, then notify the node.
    fn receive(&mut self, packet: Self::Packet);

    /// Proposes a client's command, and stores it under the position that the node returns. Returns this position,
    /// which is invalid if the node is not the leader.
    fn propose(&mut self, command: u64) -> LogPosition;

    /// Executes the next action of the node, and returns what it did. `None` if there is nothing to do.
    ///
    /// Store data in this method. Do not send messages or set timers: return them, and the simulator does it.
    fn next_effect(&mut self) -> Option<Effect<Self::Packet>>;

    /// Applies the next committed entry to the state machine. Returns whether there was one, or an error if the entry
    /// or its command is missing.
    ///
    /// An entry without a command counts too: the checker needs the [`state`](Self::state) after each index.
    fn apply_next(&mut self) -> Result<bool, &'static str>;

    /// Cuts the power: removes the node and everything that is not durable. Of unsynced writes, keep a random part.
    fn lose_power(&mut self, random: &mut Random);

    /// Restarts from the durable data.
    fn restart(&mut self);

    /// The data that a restart would find at this moment.
    fn durable(&self) -> Durable<'_>;

    /// The command that is in memory for the entry at `position`.
    fn command(&self, position: LogPosition) -> Option<u64>;

    /// The last applied index, with a digest of the state: equal for equal states.
    fn state(&self) -> State;

    /// The content of a packet.
    fn content(packet: &Self::Packet) -> Content<'_>;

    /// Returns the length of a packet in bytes, for [links with limited bandwidth](crate::hardware::Hardware::bytes_per_s).
    /// The default is 0: such a packet uses no bandwidth.
    fn packet_len(_packet: &Self::Packet) -> usize {
        0
    }

    /// The commands in a packet with the positions of their entries. The checker compares them with the proposals.
    fn commands(_packet: &Self::Packet) -> Vec<(LogPosition, u64)> {
        Vec::new()
    }

    /// Takes a snapshot of the current state. Does nothing if you do not support snapshots.
    fn take_snapshot(&mut self) {}

    /// Returns a packet with a snapshot of the current state, without compacting the log. `None` if the machine is down
    /// or has applied nothing.
    ///
    /// Only a simulation with [perturbations](crate::simulation::Simulation::take_liberties) asks for one. It delivers
    /// the packet to any machine, at any later time.
    fn snapshot(&self) -> Option<Self::Packet> {
        None
    }

    /// Enables [perturbations](crate::simulation::Simulation::take_liberties): legal but unusual behavior. If your machine
    /// has some of its own, apply them until [`calm_down`](Self::calm_down).
    fn take_liberties(&mut self) {}

    /// Truncates the call in a packet to its first `len` entries, as for a small datagram. If you do not support this,
    /// leave the packet unchanged.
    fn cut(&self, _packet: &mut Self::Packet, _len: usize) {}

    /// The work of the disk after [`next_effect`](Self::next_effect) has returned `None`. Not needed if `next_effect`
    /// itself stores all data.
    fn disk_work(&mut self) -> DiskWork {
        DiskWork::None
    }

    /// The time of a [`DiskWork::Begins`] is over: `next_effect` continues.
    fn finish_disk_work(&mut self) {}

    /// Ends fault injection. If your machine injects random faults of its own, stop them.
    fn calm_down(&mut self) {}

    /// Returns whether this machine has stopped because its disk has failed. The simulator then cuts its power, and
    /// restarts it later.
    fn has_ended(&self) -> bool {
        false
    }

    /// The next answer to a client, for the checker. Called after [`apply_next`](Self::apply_next).
    fn next_answer(&mut self) -> Option<Answer> {
        None
    }

    /// This machine's answer about the entry proposed at `position`, or `None` without an answer.
    fn commit_status(&self, position: LogPosition) -> Option<CommitStatus> {
        self.node().map(|node| node.get_commit_status(position))
    }

    /// The index up to which this machine considers entries committed.
    fn commit_index(&self) -> LogIndex {
        let known = self.node().map_or(LogIndex::ZERO, Node::commit_index);
        known.max(self.state().applied)
    }

    /// The status of a read, according to this machine.
    fn read_status(&self, read: &Read) -> ReadStatus {
        self.node()
            .map_or(ReadStatus::Lost, |node| node.read_status(read.token))
    }
}

/// Something that an [`Integration`] has done, or that the simulator must do for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect<P> {
    /// Restart the timer. Its duration depends on the node's role, see [`raftbare::Action`].
    SetTimer,
    /// These entries are written. They need not be durable before the next effect; the power may fail first.
    Append(LogEntries),
    /// Data has become durable.
    Stored,
    /// Something without a visible effect was done, such as a write that is not synced yet.
    Done,
    /// Send a packet to this node.
    Send(NodeId, P),
    /// Send a packet to every node of [`Node::peers`].
    Broadcast(P),
    /// The work cannot be done: the run ends with this violation.
    Failed(Violation),
}

/// Whether a disk is still busy when a machine has nothing else to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum DiskWork {
    /// No: all data is stored.
    None,
    /// The work has just begun, and takes this number of microseconds. Inputs or a crash can come meanwhile. Return
    /// this once, and then [`GoesOn`](Self::GoesOn).
    Begins(u64),
    /// The disk is still busy.
    GoesOn,
}

/// Responses to clients, and commands for the state machine, in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Answer {
    /// The entry at this index was applied; its command, if it is one.
    Applied(LogIndex, Option<u64>),
    /// The proposal at this position is committed.
    Committed(LogPosition),
    /// The proposal at this position will never be committed.
    Rejected(LogPosition),
    /// A read was answered.
    Read {
        /// The read must include all entries up to here.
        bound: LogIndex,
        /// The state that was read includes all entries up to here.
        seen: LogIndex,
    },
}

/// The content of a [`Packet`](Integration::Packet), for the checker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content<'a> {
    /// A message. The integration handles its commands.
    Message(Cow<'a, Message>),
    /// The snapshot at this position.
    Snapshot(LogPosition),
    /// A chunk of the snapshot at this position, or the acknowledgement of a chunk.
    Part(LogPosition),
}

/// The data that a restart would find: the arguments of [`Node::restart`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Durable<'a> {
    /// The stored term.
    pub current_term: Term,
    /// The stored vote.
    pub voted_for: Option<NodeId>,
    /// The configuration of the snapshot, or an empty one without a snapshot.
    pub snapshot_config: Cow<'a, ClusterConfig>,
    /// The stored entries, from the snapshot's position on.
    pub entries: Cow<'a, LogEntries>,
}

impl Durable<'_> {
    /// Whether this is what `node` has in memory.
    #[must_use]
    pub fn equals_memory(&self, node: &Node) -> bool {
        self.current_term == node.current_term()
            && self.voted_for == node.voted_for()
            && *self.entries == *node.log().entries()
            && *self.snapshot_config == *node.log().snapshot_config()
    }
}

/// A linearizable read that a client waits for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Read {
    /// The token that the node has returned.
    pub token: ReadToken,
    /// The highest index that any server knew to be committed when the read began.
    pub bound: LogIndex,
    /// The commit index that the leader knew at that time.
    pub known_at_begin: LogIndex,
}
