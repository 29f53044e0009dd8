//! Rust from conda-forge, with the sources of its library and the libraries for other targets.

use crate::util::process::{is_installed, program, run};
use anyhow::{Result, ensure};
use std::{fs, path::Path};

/// Installs these packages of one Rust version into `directory`, unless an earlier call has done so.
pub(super) fn install_rust(directory: &Path, version: &str, packages: &[String]) -> Result<()> {
    let done = directory.join("installed");
    if done.exists() {
        return Ok(());
    }
    ensure!(
        is_installed("micromamba"),
        "micromamba is missing: install it"
    );
    run(program("micromamba")
        .args(["create", "--quiet", "--yes"])
        .args(["--override-channels", "--channel=conda-forge", "--prefix"])
        .arg(directory)
        // The dependencies are a second C compiler and its libraries.
        .arg("--no-deps")
        .args(packages.iter().map(|name| format!("{name}={version}"))))?;
    Ok(fs::write(done, "")?)
}
