//! What a backend gets from `check-upgrade`, and what it reports.

use std::path::Path;

use raftbare::replica::Replica;

use crate::storage::log::{Payload, Store};
use crate::{Stop, StopKind};

/// Runs the checks of a start that depend on where the state lives. It changes no file.
pub(crate) type CheckUpgrade = fn(&Inspected<'_>) -> Result<Coverage, Stop>;

/// The data of a node, which may be running.
pub(crate) struct Inspected<'a> {
    pub(crate) store_dir: &'a Path,
    pub(crate) store: &'a dyn Store,
    pub(crate) replica: &'a Replica<Payload>,
    /// The record and the state that the running node has sent, before its store was read.
    pub(crate) results: Option<(&'a [u8], &'a [u8])>,
}

/// The extent of a check that has passed, as sentences for an operator.
#[derive(Debug, Default)]
pub(crate) struct Coverage {
    pub(crate) checked: Vec<String>,
    pub(crate) unchecked: Vec<String>,
    /// Whether a second attempt may check more, because a running node can have changed its store meanwhile.
    pub(crate) may_be_outdated: bool,
}

/// The refusal of a binary that would start, but have no state.
pub(crate) fn outdated(stored: u32, version: u32) -> Stop {
    let text = format!(
        "the data has version {stored}, and this binary has only version {version}, so the node would vote, but not serve. It is \
         too late for a rollback: deploy a corrected binary with version {stored} or later"
    );
    Stop::store(StopKind::UnreadableData, text)
}
