//! `cargo xtask bench --sqlite`, `--sizes` and `--tokens`: the programs that measure replicated SQLite.

use crate::util::process::{cargo, program, run, target_dir};
use anyhow::{Result, ensure};
use std::{ffi::OsString, path::PathBuf};

/// The workspace with the measurements and the nodes of raftbare.
pub(crate) const OURS: [&str; 2] = ["--manifest-path", "tests/bench/sqlite/Cargo.toml"];

/// The workspace with a node of hiqlite.
pub(crate) const HIQLITE: [&str; 2] = ["--manifest-path", "tests/bench/hiqlite/Cargo.toml"];

pub(crate) fn compare(arguments: &[OsString]) -> Result<()> {
    let hiqlite = built(HIQLITE, "hiqlite")?;
    run(program(built(OURS, "sqlite")?)
        .args(["compare", "--hiqlite"])
        .arg(hiqlite)
        .args(arguments))
}

pub(crate) fn sizes(arguments: &[OsString]) -> Result<()> {
    run(program(built(OURS, "sqlite")?).arg("sizes").args(arguments))
}

/// Each backend gets its own process, whose memory is measured.
pub(crate) fn tokens(arguments: &[OsString]) -> Result<()> {
    let binary = built(OURS, "sqlite")?;
    for backend in ["memory", "sqlite"] {
        run(program(&binary).args(["tokens", backend]).args(arguments))?;
    }
    Ok(())
}

/// Builds the program of a workspace, and returns it.
fn built(workspace: [&str; 2], name: &str) -> Result<PathBuf> {
    ensure!(cfg!(target_os = "linux"), "this benchmark needs Linux");
    let directory = target_dir().join(format!("bench-{name}"));
    run(cargo()
        .args(["build", "--locked", "--release"])
        .args(workspace)
        .arg("--target-dir")
        .arg(&directory))?;
    Ok(directory.join(format!("release/raftbare-bench-{name}")))
}
