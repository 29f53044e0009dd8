//! Parts of Rust from conda-forge: the library's sources, libraries for other targets, and other versions of the compiler.

use crate::util::process::{is_installed, program, run};
use anyhow::{Result, ensure};
use std::{fs, path::Path};

/// Installs these packages of one Rust version into `directory`, unless an earlier call has done so.
pub(crate) fn install_rust(directory: &Path, version: &str, packages: &[String]) -> Result<()> {
    let done = directory.join("installed");
    if done.exists() {
        return Ok(());
    }
    ensure!(
        is_installed("micromamba"),
        "micromamba is missing: install it"
    );
    run(program("micromamba")
        // The dependencies are a second C compiler and its libraries.
        .args(["create", "--quiet", "--yes", "--no-deps"])
        .args(["--override-channels", "--channel=conda-forge", "--prefix"])
        .arg(directory)
        .args(packages.iter().map(|name| format!("{name}={version}"))))?;
    Ok(fs::write(done, "")?)
}
