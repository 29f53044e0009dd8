//! Programs from conda-forge: Rust's library sources, libraries for other targets, and other versions of Rust and Node.js.

use crate::util::process::{is_installed, program, run};
use anyhow::{Result, ensure};
use std::{fs, path::Path, process::Command};

/// Installs these packages of one Rust version into `directory`, unless an earlier call has done so.
pub(crate) fn install_rust(directory: &Path, version: &str, packages: &[String]) -> Result<()> {
    let done = directory.join("installed");
    if done.exists() {
        return Ok(());
    }
    run(create(directory)?
        // The dependencies are a second C compiler and its libraries.
        .arg("--no-deps")
        .args(packages.iter().map(|name| format!("{name}={version}"))))?;
    Ok(fs::write(done, "")?)
}

/// Replaces `directory` with the newest package that matches, such as `nodejs=22`, and its dependencies.
pub(crate) fn install(directory: &Path, package: &str) -> Result<()> {
    run(create(directory)?.arg(package))
}

fn create(directory: &Path) -> Result<Command> {
    ensure!(
        is_installed("micromamba"),
        "micromamba is missing: install it"
    );
    let mut command = program("micromamba");
    command
        .args(["create", "--quiet", "--yes"])
        .args(["--override-channels", "--channel=conda-forge", "--prefix"])
        .arg(directory);
    Ok(command)
}
