//! `init`: creates a cluster in the store of one stopped node.

use std::collections::BTreeMap;
use std::path::Path;

use raftbare::LogPosition;

use crate::client::status;
use crate::server::{open_store, own_address};
use crate::util::failure::Failure;
use crate::v1::store;

/// Makes the store of node `id` the first of a new cluster, whose voters are `peers`. Returns `false` if that store has data.
///
/// Fails if a peer answers as the member of a cluster, as when a setup script runs again on a replaced machine.
///
/// A single voter has no peer to ask, although its cluster may have grown since. So its store only gets the order to bootstrap,
/// and `serve` first waits for the members of an existing cluster to connect.
pub(crate) async fn run(
    id: u64,
    peers: &BTreeMap<u64, String>,
    dir: &Path,
) -> Result<bool, Failure> {
    own_address(id, peers)?;
    if has_data(id, dir)? {
        return Ok(false);
    }
    for (other, address) in peers {
        if status(address)
            .await
            .is_ok_and(|status| !status.voters.is_empty())
        {
            return Err(Failure::failed(format!(
                "node {other} at {address} has a cluster already, so this would create a second one. If node {id} has never \
                 run, start it with `serve` alone. Otherwise, mount its volume or correct --data-dir, or start it under a node \
                 ID that was never used, and run `add-node`"
            )));
        }
    }
    // This creates the data directory, and says what is wrong with an unusable one.
    drop(open_store(id, dir, true)?);
    let created = match peers.len() {
        1 => store::order_bootstrap(dir, id).map(|()| true),
        _ => store::create_cluster(dir, id, peers.keys().copied()),
    };
    created.map_err(|error| {
        let message = format!("cannot create a cluster in {}: {error}", dir.display());
        Failure::new(Failure::STORE, message)
    })
}

fn has_data(id: u64, dir: &Path) -> Result<bool, Failure> {
    if !store::exists(dir, id) {
        return Ok(false);
    }
    let (_, stored) = open_store(id, dir, true)?;
    Ok(stored.last_position() != LogPosition::ZERO || store::has_bootstrap_order(dir, id))
}
