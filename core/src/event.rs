//! [`Event`]: notifications from a node, for logs and counters.

use crate::{LogPosition, NodeId, Term};

/// Something that has happened at a node, for logs and counters. You need to act only on
/// [`LeaderLacksCommits`](Self::LeaderLacksCommits).
///
/// Returned by [`Node::next_event`](crate::Node::next_event) if [`NodeOptions::events`](crate::NodeOptions::events) is
/// on. For example, to count how often this node became leader:
///
/// ```
/// use raftbare::{Event, Node, NodeId, NodeOptions};
///
/// let mut options = NodeOptions::default();
/// options.events = true;
/// let mut node = Node::start(NodeId::new(1));
/// node.set_options(options);
/// node.create_cluster(&[NodeId::new(1)]);
///
/// let mut terms_led = 0;
/// while let Some(event) = node.next_event() {
///     if let Event::BecameLeader(_) = event {
///         terms_led += 1;
///     }
/// }
/// assert_eq!(terms_led, 1);
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Event {
    /// This node has become the leader of the term (§5.2).
    BecameLeader(Term),
    /// This node is no longer the leader of the term, for this reason.
    SteppedDown(Term, StepDown),
    /// The configuration at this position is committed (§6). For a configuration that came with a snapshot (§7), this
    /// is the position of the snapshot, and earlier configurations are not reported.
    ConfigCommitted(LogPosition),
    /// The node needs entries that are no longer in this node's log, so it needs the snapshot (§7).
    SnapshotWanted(NodeId),
    /// The follower has lost entries that it had acknowledged, and is excluded: see
    /// [`NodeOptions::refuses_lost_tail`](crate::NodeOptions::refuses_lost_tail).
    #[doc(alias = "FollowerLostData")]
    FollowerLostTail(NodeId),
    /// The transfer of leadership to this node has ended (thesis §3.10), with this outcome.
    TransferEnded(NodeId, TransferOutcome),
    /// The leader and this node have committed different entries at one index, so other nodes have lost data. **Stop this
    /// node and keep its store,** which may have the only copy of its entries. A restart or a snapshot overwrites them.
    ///
    /// A leader with a longer log shows the difference only with
    /// [`NodeOptions::refuses_lost_tail`](crate::NodeOptions::refuses_lost_tail).
    LeaderLacksCommits,
}

/// The reason why a leader has become a follower.
///
/// ```
/// use raftbare::{Event, StepDown, Term};
///
/// let event = Event::SteppedDown(Term::new(3), StepDown::Silence);
/// assert_eq!(event.to_string(), "stepped down from t3: no majority has answered");
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum StepDown {
    /// A message with a higher term has arrived (§5.1).
    HigherTerm,
    /// This node is not a voter in the committed configuration (§6).
    Removed,
    /// No majority has answered for too long (thesis §6.2).
    Silence,
    /// The leader's storage has reported no completed write for too long (thesis §10.2.1).
    StorageStalled,
}

/// The outcome of a leadership transfer (thesis §3.10).
///
/// ```
/// use raftbare::{Event, NodeId, TransferOutcome};
///
/// let event = Event::TransferEnded(NodeId::new(2), TransferOutcome::Done);
/// assert_eq!(event.to_string(), "transfer to 2: done");
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum TransferOutcome {
    /// The target is the new leader.
    Done,
    /// The transfer has timed out. This node is still the leader.
    TimedOut,
    /// [`Node::abort_transfer`](crate::Node::abort_transfer) was called. This node is still the leader.
    Aborted,
    /// This node is no longer the leader, but another node than the target is the next known leader.
    LeadershipLost,
}
