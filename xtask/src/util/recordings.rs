//! Runs `raftbare-kv check` on the recordings that tests produce.

use crate::util::{
    process::{program, run},
    workspace,
};
use anyhow::Result;
use std::path::Path;

/// Fails if the recording of a cluster breaks a rule of the paper, or has no step to check.
pub(crate) fn check(recording: &Path) -> Result<()> {
    let mut kv = program(workspace::kv_server()?);
    run(kv.arg("check").arg(recording))
}
