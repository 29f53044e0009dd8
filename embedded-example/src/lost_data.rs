//! The two signs of a flash that was rolled back to older content: on this board, or on another one.
//!
//! Imports no other module of this crate. The texts are here, because `Display` would bring those of all problems into the firmware.

use raftbare::replica::{Payload, Problem, Replica};

/// Continues "node 1 ...".
pub(crate) const EXCLUDED: &str = "has lost data and is excluded: remove it at another node. After that has succeeded, \
                                   erase its store with `format yes`, and let it join as a new node";

pub(crate) const LAST_COPY: &str = "the leader lacks writes that this node has committed, so it stays out. This flash may have the only \
                                    copy: keep it, and put in another board. Only if most boards say this: unplug the others \
                                    for good, and type `unseal yes`";

pub(crate) fn is_excluded<P: Payload>(replica: &Replica<P>) -> bool {
    has(replica, Problem::LostData)
}

pub(crate) fn may_have_last_copy<P: Payload>(replica: &Replica<P>) -> bool {
    has(replica, Problem::LeaderLacksCommits)
}

fn has<P: Payload>(replica: &Replica<P>, wanted: Problem) -> bool {
    replica.problems().any(|problem| problem == wanted)
}
