//! Shares a build among the steps of one `cargo xtask test`, each of which is a process.

use anyhow::Result;
use std::{env, fs, path::Path};

/// The variable with a temporary directory that lasts for one run.
pub(crate) const RUN_DIRECTORY: &str = "RAFTBARE_TEST_RUN";

/// Calls `build`, unless an earlier step of this run has completed the build with this name.
pub(crate) fn once_per_run(name: &str, build: impl FnOnce() -> Result<()>) -> Result<()> {
    let Some(directory) = env::var_os(RUN_DIRECTORY) else {
        return build();
    };
    let done = Path::new(&directory).join(name);
    if !done.exists() {
        build()?;
        fs::write(done, "")?;
    }
    Ok(())
}
