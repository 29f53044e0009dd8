//! Detects that the leader has excluded this node, because its flash was rolled back to older content.
//!
//! Imports no other module of this crate.

use raftbare::replica::{Payload, Problem, Replica};

/// Continues "node 1 ...". `Display` would bring the texts of all problems into the firmware.
pub(crate) const TEXT: &str = "has lost data and is excluded: remove it at another node. After that has succeeded, \
                               erase its store with `format yes`, and let it join as a new node";

pub(crate) fn is_excluded<P: Payload>(replica: &Replica<P>) -> bool {
    replica
        .problems()
        .any(|problem| problem == Problem::LostData)
}
