//! Keeps a node out once it has learned of its removal.
//!
//! `recover` removes members without an entry in their logs. So a node that learns of its removal writes a marker file.
//! Otherwise the removed members could restart, and form the old cluster again while the recovered node is down. They would
//! stop at their next contact with that node, whose cluster lacks the writes that they have acknowledged meanwhile.
//!
//! The marker is the empty file `store/removed`.

use std::path::{Path, PathBuf};

use raftbare::Node;
use tracing::warn;

use crate::storage::atomic_file::replace;
use crate::storage::data_dir;
use crate::storage::open::failure;
use crate::{Action, Stop, StopKind};

const MARKER: &str = "removed";

/// Call this when a node has stopped.
pub(crate) fn remember(store: &Path, node: &Node, stop: &Stop) {
    if stop.kind() == StopKind::Removed
        && node.config().voters.contains(&node.id())
        && let Err(error) = replace(&store.join(MARKER), &[])
    {
        warn!(%error, "cannot write the removal marker: do not restart this node");
    }
}

/// Returns the file which says that this node was removed, if that file exists.
pub(crate) fn marker(store: &Path) -> Option<PathBuf> {
    Some(store.join(MARKER)).filter(|it| it.exists())
}

/// Returns the reason to stop for a node that was removed, unless it was itself recovered since.
pub(crate) fn check(store: &Path, node: &Node) -> Result<(), Stop> {
    let Some(marker) = marker(store) else {
        return Ok(());
    };
    if node.peers().next().is_none() {
        let removed = std::fs::remove_file(&marker).and_then(|()| data_dir::sync_name(&marker));
        return removed.map_err(failure);
    }
    let text = format!(
        "node {} was removed from the cluster, so it cannot start with this data directory, which can have writes that the \
         cluster lacks. Only if that cluster is gone for good, move the file {} aside, and start the old members again",
        node.id(),
        marker.display()
    );
    Err(Stop::store(StopKind::Removed, text).advise(Action::RunDoctor))
}
