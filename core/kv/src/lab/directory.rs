//! The data directory of `cluster`: its default, and the places of the nodes in it.

use std::path::{Path, PathBuf};

use crate::util::failure::Failure;
use crate::v1::adoption::node_ids_in;

/// Returns the default, in the working directory.
pub(crate) fn default(has_witness: bool) -> PathBuf {
    let suffix = if has_witness { "-witness" } else { "" };
    format!("raftbare-kv-cluster{suffix}").into()
}

/// Returns the data directory of a server.
pub(crate) fn of_server(dir: &Path, id: u64) -> PathBuf {
    dir.join(format!("node-{id}"))
}

/// Returns the data directory of a witness.
pub(crate) fn of_witness(dir: &Path, id: u64) -> PathBuf {
    dir.join(format!("node-{id}.witness"))
}

/// Fails if the directory has data that none of these nodes would open. They would create a new cluster beside them.
pub(crate) fn check_old_stores(dir: &Path, ids: &[u64]) -> Result<(), Failure> {
    let store = dir.join("store");
    if store.exists() {
        return Err(Failure::usage(format!(
            "{} is the store of a single node, as after `restore`. To continue with it, move it into the directory {}. \
             Otherwise, choose another --dir",
            store.display(),
            of_server(dir, 1).display()
        )));
    }
    let old_ids = node_ids_in(dir).unwrap_or_default();
    match old_ids.first() {
        Some(other) if !ids.iter().any(|id| old_ids.contains(id)) => Err(Failure::usage(format!(
            "{} has the data of node {other} from an earlier release: start that node with `serve`, or choose another --dir",
            dir.display()
        ))),
        _ => Ok(()),
    }
}

/// Returns whether this node has run as a server, in this release or in an earlier one.
pub(crate) fn has_server(dir: &Path, id: u64) -> bool {
    let old_ids = node_ids_in(dir).unwrap_or_default();
    old_ids.contains(&id) || of_server(dir, id).join("store").exists()
}
