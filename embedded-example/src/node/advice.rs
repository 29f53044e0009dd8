//! [`Advice`] for a node that has no working cluster yet, and the [`Member`]s that it names.

use core::fmt;

use crate::gate::Stranger;
use crate::link::NodeSet;

/// Ends the advice to join. This firmware keeps no record of removed nodes, and a board that returns would vote beside its
/// successor.
pub(super) const OR_UNUSED_ID: &str = ". Otherwise give this board an unused node ID";

/// A node, and what it announces about its cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) id: u8,
    pub(super) voters: NodeSet,
    /// Whether the cluster is known to have begun with these voters.
    pub(super) is_initial: bool,
}

impl Member {
    /// The bit of a label for `is_initial`. No node has the ID 0.
    const INITIAL: u16 = 1;

    pub(super) fn from_label(id: u8, label: u16) -> Self {
        Self {
            id,
            voters: NodeSet(label & !Self::INITIAL),
            is_initial: label & Self::INITIAL != 0,
        }
    }

    pub(super) fn label(self) -> u16 {
        self.voters.0 | if self.is_initial { Self::INITIAL } else { 0 }
    }

    /// Returns whether two nodes certainly belong to different clusters.
    pub(super) fn began_apart_from(self, other: Self) -> bool {
        self.is_initial && other.is_initial && self.voters != other.voters
    }
}

/// What is wrong with the cluster of a node, and what to do.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Advice {
    /// The node with this ID has an empty store.
    Bootstrap(u8),
    /// The node with this ID has voted, but has no log.
    Join(u8),
    /// The node has bootstrapped, and hears a majority of the voters, which have not elected a leader yet.
    FormatVoters(NodeSet),
    /// The node has bootstrapped, and has no majority without these voters, which it does not hear.
    StartVoters(NodeSet),
    /// The node belongs to another cluster than this member.
    TwoClusters(Member),
    /// The node with this ID has another cluster ID.
    Stranger(u8),
    /// The voter with this ID has lost its store, and is refused.
    EmptyVoter(u8),
    /// The node leads, and does not hear these voters.
    CheckVoters(NodeSet),
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bootstrap(id) => write!(
                f,
                "this node is in no cluster yet: for a new one, list all its nodes, as in `format 1 2 3`; to join one, \
                 only if it never had a node {id}, `add {id}` at its leader{OR_UNUSED_ID}"
            ),
            Self::Join(id) => write!(
                f,
                "this node has voted, but is in no cluster yet: see the other consoles. To join a cluster, only if it never \
                 had a node {id}, `add {id}` at its leader{OR_UNUSED_ID}"
            ),
            Self::FormatVoters(voters) => write!(
                f,
                "the voters {voters} have not elected a leader yet: see their consoles"
            ),
            // The condition comes first, so that a truncated line never has the command alone.
            Self::StartVoters(voters) => write!(
                f,
                "this node does not hear the voters {voters}: check their power, node IDs and wires. Only if these boards \
                 do not exist, erase this store, which has no settings yet: `format yes`"
            ),
            Self::TwoClusters(Member { id, voters, .. }) => write!(
                f,
                "node {id} belongs to another cluster, with the voters {voters}: two clusters cannot merge, so one must \
                 be given up"
            ),
            Self::Stranger(id) => Stranger(*id).fmt(f),
            Self::EmptyVoter(id) => write!(
                f,
                "node {id} is a voter of an existing cluster, but its store is empty: `remove {id}` at the leader, then add \
                 the board with an unused node ID"
            ),
            Self::CheckVoters(voters) => write!(
                f,
                "the leader does not hear the voters {voters}: check their power, node IDs and wires, or `remove` a node that \
                 does not exist"
            ),
        }
    }
}
