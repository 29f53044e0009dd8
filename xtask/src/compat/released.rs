//! The programs of the last release, on today's libraries: on this machine, on boards and in JavaScript.
//!
//! Their sources come from git history, and a missing source is an error. The builds are in `target/released`. A firmware or
//! a long JavaScript example that has not changed does not run again, because the regular tests run the same code.
//!
//! | Step | Runs | Is only compiled or type-checked |
//! |---|---|---|
//! | `released` | examples, the witness binary, `xtask/consumer`, whole programs in the READMEs, the tests of the tutorials | the tutorials' binaries, the program of the server's README |
//! | `released-boards` | firmware for QEMU and the Pico | `uart`, `pico-defmt`, the other chips, the witness firmware for QEMU |
//! | `released-new` | the Pico's and the Nucleo's packages of `firmware new`, on the stores that they wrote with the released libraries | the other packages |
//! | `released-npm` | examples, and programs in the pages | |
//!
//! Released manifests and lock files are not used, except for the manifest of `uart`. So each crate that released code needs
//! must remain a dependency in the workspace. Code fragments, `qemu-checks` and `qemu-small` are not compiled on today's
//! crates. Neither are the example `engine` and the key-value server, which use unstable APIs.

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
