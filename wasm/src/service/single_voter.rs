//! Startup of a node that is the only voter.

use alloc::vec::Vec;

use raftbare::replica::{Replica, Stored, StoredError};

use super::disk::Payload;

/// Starts an election immediately if the node is the only voter. Otherwise, with `is_alone`, bootstraps a cluster
/// unless the node has one.
pub(super) fn campaign_if_alone(replica: &mut Replica<Payload>, is_alone: bool) {
    let id = replica.node().id();
    if replica.node().config().voters.iter().eq([&id]) {
        replica.handle_timeout();
    } else if is_alone {
        replica.create_cluster(&[id]);
    }
}

/// Recovers from quorum loss: makes a node that has just started from `stored` the only member of its cluster.
pub(super) fn recover(
    replica: &mut Replica<Payload>,
    stored: Stored<Payload>,
) -> Result<(), StoredError> {
    let id = replica.node().id();
    let peer_ids: Vec<_> = replica.node().peers().collect();
    *replica = Replica::recover(id, replica.options().clone(), stored, &peer_ids)?;
    Ok(())
}
