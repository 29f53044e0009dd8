//! Stops a node that may have the last copy of acknowledged writes, and keeps it stopped.
//!
//! The replica seals its log, but not a database beside it. So the node stops at once, and writes
//! a marker beside that of a [removal](super::removal): the empty file `store/last-copy`. Only `recover`
//! deletes it.

use std::path::{Path, PathBuf};

use raftbare::Node;
use raftbare::replica::SEAL;
use tracing::warn;

use crate::storage::atomic_file::replace;
use crate::{Stop, StopKind};

pub(crate) const MARKER: &str = "last-copy";

/// Writes the marker and returns the reason to stop, if the leader lacks writes that this node has committed.
///
/// Call this between the inputs and the turn, because the turn can install a database.
pub(crate) fn stop_if_sealed(store: &Path, node: &Node) -> Result<(), Stop> {
    if node.voted_for() != Some(SEAL) {
        return Ok(());
    }
    if let Err(error) = replace(&store.join(MARKER), &[]) {
        warn!(%error, "cannot write the marker of the last copy: do not restart this node");
    }
    Err(reason(store, node))
}

/// Returns the file which says that this node has stopped for this reason, if that file exists.
pub(crate) fn marker(store: &Path) -> Option<PathBuf> {
    Some(store.join(MARKER)).filter(|marker| marker.exists())
}

/// Refuses the start of a node with the marker, even if it is the only member: a member of its former cluster can still call it.
pub(crate) fn check(store: &Path, node: &Node) -> Result<(), Stop> {
    match marker(store) {
        Some(_) => Err(reason(store, node)),
        None => Ok(()),
    }
}

fn reason(store: &Path, node: &Node) -> Stop {
    let (id, last) = (node.id(), node.log().last_position());
    let text = format!(
        "the leader lacks writes that node {id} has committed, as after the rollback of a disk. {} may have the only copy of \
         acknowledged writes: copy that directory first. Its log ends at term {}, index {}. If another node was recovered \
         after this stop, replace this node. Otherwise you can keep the writes of only one side. To keep this side, stop all \
         servers and `recover` this node, or the one with the highest term and then index if several have this error. To keep \
         the leader's side, replace this node, or stop and `recover` the leader if no quorum is left",
        store.parent().unwrap_or(store).display(),
        last.term,
        last.index
    );
    Stop::store(StopKind::LastCopy, text)
}
