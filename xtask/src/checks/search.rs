//! `cargo xtask explore` and `cargo xtask simulate`: programs with options of their own.

use crate::util::process::cargo;
use anyhow::{Context, Result, bail};
use std::{ffi::OsString, process::exit};

/// Searches the states of a small cluster, as far as you like.
pub(crate) fn explore(arguments: &[OsString]) -> Result<()> {
    start(&["raftbare-explore"], arguments)
}

/// Simulates clusters, for as long as you like.
pub(crate) fn simulate(arguments: &[OsString]) -> Result<()> {
    start(&["raftbare-sim", "--example", "simulate"], arguments)
}

fn start(package: &[&str], arguments: &[OsString]) -> Result<()> {
    let status = cargo()
        .args(["run", "--locked", "--release", "-p"])
        .args(package)
        .arg("--")
        .args(arguments)
        .status()
        .context("cannot start cargo")?;
    match status.code() {
        Some(0) => Ok(()),
        // Wrong usage, which the program has reported.
        Some(2) => exit(2),
        _ => bail!("the search failed ({status})"),
    }
}
