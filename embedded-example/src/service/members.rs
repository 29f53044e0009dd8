//! [`Members`]: the boards of a cluster and around it, as one node sees them.

use core::fmt;

use crate::link::NodeSet;

/// The members, and the boards that need attention. A change shows within about three seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Members {
    /// The random ID of the cluster, once all members have stored it. From then on, boards with other data are refused.
    pub cluster_id: Option<u32>,
    /// The voters. Empty at a node that is new, removed or stopped.
    pub voters: NodeSet,
    /// The voters that do not respond to the leader, or have no state. `None` without a leader, or before its first report.
    pub absent: Option<NodeSet>,
    /// The boards that are blank or have not finished joining, even if they are off by now. They wait for
    /// [`add_node`](super::Service::add_node) or [`replace_node`](super::Service::replace_node).
    pub joining: NodeSet,
    /// The boards that are ignored, because they have the data of another cluster or of a removed node, or cannot use their store.
    /// A voter that is listed here and is not absent shares its node ID with such a board.
    pub refused: NodeSet,
    /// The members that work, but may not start again, because their store is damaged. Each board checks its store once a
    /// day. Keep the power of a damaged board on until [`remove_node`](super::Service::remove_node) has succeeded.
    pub damaged: NodeSet,
    /// The members that had another state than this board after the same commands: their `apply` differs, or is not
    /// deterministic. Boards with an [image ID](crate::Board::image_id) and the same `VERSION` compare their states, at the
    /// latest when writes pause. All boards keep working, and their LEDs blink slowly. But such a board has no
    /// [current](super::View::current) state while its own timer is overdue by more than the maximum staleness.
    #[doc(alias = "diverged")]
    pub differing: NodeSet,
}

impl Members {
    pub(super) const UNKNOWN: Self = Self {
        cluster_id: None,
        voters: NodeSet::EMPTY,
        absent: None,
        joining: NodeSet::EMPTY,
        refused: NodeSet::EMPTY,
        damaged: NodeSet::EMPTY,
        differing: NodeSet::EMPTY,
    };

    /// Returns whether all voters are known to work, none has damage or another state, no board is joining, and no other board
    /// is heard.
    #[must_use]
    pub fn is_healthy(&self) -> bool {
        self.absent == Some(NodeSet::EMPTY)
            && self
                .joining
                .union(self.refused)
                .union(self.damaged)
                .union(self.differing)
                .is_empty()
    }

    /// Writes the voters and a verdict, which also covers the reporting node's own `has_error`.
    pub(super) fn write(&self, has_error: bool, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let health = match self.absent {
            None => "unconfirmed",
            Some(_) if self.is_healthy() && !has_error => "healthy",
            Some(_) => "degraded",
        };
        write!(f, "members {} {health}", self.voters)
    }
}

impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(false, f)
    }
}
