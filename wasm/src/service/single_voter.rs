//! The start of a node that needs no other vote.

use alloc::vec::Vec;

use raftbare::replica::{Replica, Stored, StoredError};

use super::disk::Payload;

/// Lets a node lead at once if it needs no other vote. If it `is_alone` and has no cluster, it begins one.
pub(super) fn begin(replica: &mut Replica<Payload>, is_alone: bool) {
    let id = replica.node().id();
    if replica.node().config().voters.iter().eq([&id]) {
        replica.handle_timeout();
    } else if is_alone {
        replica.create_cluster(&[id]);
    }
}

/// Makes a node that has just started from this store the only member of its cluster.
pub(super) fn recover(
    replica: &mut Replica<Payload>,
    stored: Stored<Payload>,
) -> Result<(), StoredError> {
    let id = replica.node().id();
    let others: Vec<_> = replica.node().peers().collect();
    *replica = Replica::recover(id, replica.options().clone(), stored, &others)?;
    Ok(())
}
