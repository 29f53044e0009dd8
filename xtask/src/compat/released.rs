//! The programs of the last release, on today's libraries: on this machine, on boards and in JavaScript.
//!
//! Their sources come from git history. `tests/released/README.md` lists what is compiled and what runs.

mod board_upgrade;
mod breaks;
mod compiler;
mod firmware;
mod libraries;
mod new_packages;
mod package;
mod programs;
mod runtime;
mod semver;
mod servers;
mod sources;
mod upgrade_steps;
mod versions;

use crate::util::workspace::cargo_build;
use anyhow::Result;
pub(crate) use board_upgrade::test as board_upgrade;
use compiler::Compiler;
pub(crate) use firmware::test as boards;
use libraries::Libraries;
pub(crate) use new_packages::test as new_packages;
pub(crate) use package::test as npm;
pub(crate) use semver::check as semver;
use std::thread;

/// Runs the released programs for this machine, and clusters of released and current servers.
pub(crate) fn run() -> Result<()> {
    let mut build = cargo_build();
    build.args(["ctl", "kv", "witness"].map(|it| format!("--bin=raftbare-{it}")));
    build.arg("--examples");
    let compiler = Compiler::for_host(Libraries::of(&mut build, None)?);
    // Both threads below read these.
    versions::NEWEST.sources()?;
    let servers = thread::scope(|scope| {
        let servers = scope.spawn(|| servers::build(&compiler));
        runtime::test(&compiler)?;
        programs::test(&compiler)?;
        servers.join().expect("the build does not panic")
    })?;
    servers::test(servers)
}
