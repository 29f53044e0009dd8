//! [`ReadToken`] and [`ReadStatus`]: the progress of a linearizable read (§8).

use crate::{LogIndex, MessageSeqNo, Term};

/// A read that [`Node::read_index`](crate::Node::read_index) has started. The token contains its complete state; the
/// node stores nothing.
///
/// ```
/// # use raftbare::{Node, NodeId, ReadStatus, ReadToken};
/// let mut node = Node::start(NodeId::new(1));
/// node.create_cluster(&[NodeId::new(1)]);
/// let token: ReadToken = node.read_index().expect("it is the leader");
/// assert_eq!(node.read_status(token), ReadStatus::Pending);
/// // A token is valid only at the leader of its term.
/// assert_eq!(Node::start(NodeId::new(2)).read_status(token), ReadStatus::Lost);
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ReadToken {
    pub(crate) term: Term,
    pub(crate) seqno: MessageSeqNo,
    pub(crate) index: LogIndex,
}

/// The progress of a read, returned by [`Node::read_status`](crate::Node::read_status).
///
/// ```
/// # use raftbare::{Node, NodeId, ReadStatus};
/// let mut node = Node::start(NodeId::new(1));
/// node.create_cluster(&[NodeId::new(1)]);
/// let token = node.read_index().expect("it is the leader");
/// assert_eq!(node.read_status(token), ReadStatus::Pending);
/// while let Some(_action) = node.actions_mut().next() { /* execute */ }
/// assert_eq!(node.read_status(token), ReadStatus::Ready(node.commit_index()));
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ReadStatus {
    /// Not confirmed yet. Stays pending while the leader cannot reach a majority.
    Pending,
    /// Answer the read from a state to which all entries up to this index are applied.
    Ready(LogIndex),
    /// This node no longer leads the term of the read, or never did: start a new read at the leader.
    Lost,
}
