//! The contents of a trace, as `Raft/Checker/Trace.lean` defines them.

use raftbare::witness::Record;
use raftbare::{
    ClusterConfig, LogEntries, LogIndex, LogPosition, Message, Node, NodeId, Role, Term,
};

/// One run of a cluster.
#[derive(Debug)]
pub(crate) struct Trace {
    pub(crate) initial_voters: Vec<NodeId>,
    pub(crate) witnesses: Vec<NodeId>,
    pub(crate) steps: Vec<Step>,
    /// The number of steps that are left out, because a crash undid them.
    pub(crate) undone: usize,
}

/// One call of a node.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) node: NodeId,
    pub(crate) input: Input,
    /// The node after the call.
    pub(crate) view: View,
    /// The outputs that belong to this step. They can have left the node later.
    pub(crate) sent: Vec<Sent>,
    pub(crate) answered: Vec<AnsweredRead>,
    /// The indexes of snapshots that the node has sent without compacting its log.
    pub(crate) offered: Vec<LogIndex>,
}

/// The cause of a step.
#[derive(Debug)]
pub(crate) enum Input {
    Other,
    Restart,
    Receive {
        message: Message,
        /// The receiver's match index of the sender after the step.
        matched: Option<LogIndex>,
    },
    /// The beginning of a read that is answered later.
    Read(AnsweredRead),
    /// The leader has made calls to its witnesses.
    CallWitnesses,
}

/// What the public methods of a node show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct View {
    pub(crate) term: Term,
    pub(crate) vote: Option<NodeId>,
    /// A pre-candidate is a follower: it has not begun an election.
    pub(crate) role: Role,
    pub(crate) commit: LogIndex,
    pub(crate) log: LogEntries,
    pub(crate) config: ClusterConfig,
    /// The one position of a witness, and the leader that has its grant.
    pub(crate) mark: LogPosition,
    pub(crate) alone: Option<NodeId>,
    pub(crate) durable: LogIndex,
}

impl View {
    pub(crate) fn of_server(node: &Node) -> Self {
        Self {
            term: node.current_term(),
            vote: node.voted_for(),
            role: match node.is_pre_candidate() {
                true => Role::Follower,
                false => node.role(),
            },
            commit: node.commit_index(),
            log: node.log().entries().clone(),
            config: node.config().clone(),
            mark: LogPosition::ZERO,
            alone: None,
            durable: node.durable_index(),
        }
    }

    pub(crate) fn of_witness(record: Record) -> Self {
        Self {
            term: record.current_term,
            vote: record.voted_for,
            role: Role::Follower,
            commit: LogIndex::ZERO,
            log: LogEntries::new(LogPosition::ZERO),
            config: ClusterConfig::new(),
            mark: record.last_position,
            alone: record.alone,
            durable: LogIndex::ZERO,
        }
    }
}

/// A message that has left its node.
#[derive(Debug)]
pub(crate) struct Sent {
    pub(crate) message: Message,
    /// The receiver. A broadcast has none.
    pub(crate) to: Option<NodeId>,
    /// The sender's disk at that time, unless the message is the call of a leader.
    pub(crate) disk: Option<Disk>,
}

/// What a restart would find.
#[derive(Debug)]
pub(crate) struct Disk {
    pub(crate) term: Term,
    pub(crate) vote: Option<NodeId>,
    pub(crate) log: LogEntries,
}

/// A read that was answered from a state with the entries up to `index`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AnsweredRead {
    pub(crate) id: usize,
    pub(crate) index: LogIndex,
}

/// Returns whether the position is in the log, or its index in the snapshot.
pub(crate) fn covers(log: &LogEntries, position: LogPosition) -> bool {
    position.index <= log.prev_position().index || log.contains(position)
}
