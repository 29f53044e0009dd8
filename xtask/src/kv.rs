//! `cargo xtask kv`: the tests of the servers, with a minute of chaos.

use crate::workspace;
use anyhow::Result;

/// The packages with servers.
pub(crate) const PACKAGES: [&str; 3] = ["raftbare-kv", "raftbare-server", "raftbare-witness"];

pub(crate) fn run() -> Result<()> {
    workspace::run_alone(&workspace::tests(&PACKAGES)?)
}
