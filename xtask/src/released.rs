//! The programs of all released versions, on today's libraries: on this machine, on boards and in JavaScript.
//!
//! Their sources come from git history. `tests/released/README.md` lists what is compiled and what runs.

mod compiler;
mod firmware;
mod libraries;
mod package;
mod programs;
mod servers;
mod sources;
mod versions;

use crate::workspace::cargo_all;
use anyhow::Result;
pub(crate) use compiler::Compiler;
pub(crate) use firmware::{check as chips, test as boards};
pub(crate) use libraries::Libraries;
pub(crate) use package::test as npm;

/// Runs the released programs for this machine, and clusters of released and current servers.
pub(crate) fn run() -> Result<()> {
    let mut build = cargo_all("build");
    build.args(["--bins", "--examples", "--profile", "test"]);
    let compiler = Compiler::for_host(Libraries::of(&mut build, None)?);
    programs::test(&compiler)?;
    servers::test(&compiler)
}
