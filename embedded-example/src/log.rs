//! Log lines for `defmt`. Without that feature, nothing in this module takes flash or RAM.
//!
//! Imports no other module of this crate.

use raftbare::Node;
#[cfg(feature = "defmt")]
use raftbare::{ClusterConfig, NodeId, Role, Term};

/// Logs at a level of `defmt`, such as `info`.
macro_rules! log {
    ($level:ident, $text:literal $(, $value:expr)*) => {{
        #[cfg(feature = "defmt")]
        ::defmt::$level!($text $(, $value)*);
        #[cfg(not(feature = "defmt"))]
        let _ = || { $(let _ = &$value;)* };
    }};
}

pub(crate) use log;

/// Logs elections and membership changes, by comparing a node with its state in the previous turn.
#[derive(Default)]
pub(crate) struct ChangeLog {
    #[cfg(feature = "defmt")]
    election: Option<(Role, Term, Option<NodeId>)>,
    #[cfg(feature = "defmt")]
    members: ClusterConfig,
}

impl ChangeLog {
    #[cfg(not(feature = "defmt"))]
    pub(crate) fn observe(&mut self, _node: &Node) {}

    #[cfg(feature = "defmt")]
    pub(crate) fn observe(&mut self, node: &Node) {
        let election = (node.role(), node.current_term(), node.leader_id());
        if self.election.replace(election) != Some(election) {
            match election {
                (Role::Leader, term, _) => log!(info, "leader of term {}", term),
                (Role::Candidate, term, _) => log!(info, "candidate in term {}", term),
                (_, term, Some(leader)) => log!(info, "follower of {} in term {}", leader, term),
                (_, term, None) => log!(info, "no leader in term {}", term),
            }
        }
        if self.members != *node.config() {
            self.members.clone_from(node.config());
            log!(info, "members {}", self.members);
        }
    }
}
