//! `cargo xtask windows`: checks that the workspace compiles for Windows, or runs the tests of the servers under Wine.

use crate::{
    setup::{std_library::WINDOWS, toolchain::Toolchain, tools::Tool},
    util::process::{program, run, target_dir},
};
use anyhow::Result;
use clap::Args;
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

const MINGW: &str = "x86_64-pc-windows-gnu";

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Build the tests of `raftbare-server` and `raftbare-kv` with MinGW, and run them under Wine
    #[arg(long)]
    wine: bool,
}

pub(crate) fn run_with(options: &Options) -> Result<()> {
    if options.wine { wine() } else { check() }
}

/// Checks the servers and xtask for Microsoft's toolchain. SQLite and TLS need a C compiler for Windows, so the whole
/// workspace, with its tests, is checked for MinGW.
pub(crate) fn check() -> Result<()> {
    let packages = [
        "raftbare-server",
        "raftbare-kv",
        "raftbare-witness",
        "xtask",
    ];
    run(check_for(WINDOWS)?.args(packages.iter().flat_map(|name| ["-p", name])))?;
    Tool::MinGw.require()?;
    run(check_for(MINGW)?.args(["--workspace", "--all-targets"]))
}

fn check_for(target: &str) -> Result<Command> {
    let mut check = Toolchain::for_target(target)?.cargo("check");
    check.args(["--locked", "--target-dir"]).arg(directory());
    Ok(check)
}

/// Building the standard library needs `RUSTC_BOOTSTRAP`, at which cargo would rebuild the host's macros in a shared directory.
fn directory() -> PathBuf {
    target_dir().join("windows")
}

fn wine() -> Result<()> {
    Tool::MinGw.require()?;
    Tool::Wine.require()?;
    let directory = directory();
    add_random_numbers(&directory)?;
    run(Toolchain::for_target(MINGW)?
        .cargo("test")
        .args(["--locked", "-p", "raftbare-server", "-p", "raftbare-kv"])
        .args(["--all-features", "--tests", "--no-fail-fast"])
        .args(["--profile", "dev", "--target-dir"])
        .arg(&directory)
        .env("CARGO_TARGET_X86_64_PC_WINDOWS_GNU_RUNNER", "wine")
        .env("WINEPATH", &directory)
        .env("WINEPREFIX", directory.join("wine"))
        // Without these libraries, Wine does not offer to download .NET and a browser.
        .env("WINEDLLOVERRIDES", "mscoree,mshtml=")
        .env("WINEDEBUG", "-all"))
}

/// Wine 8.0 lacks the DLL from which Rust gets random numbers. This adds a stub that forwards to the older API.
fn add_random_numbers(directory: &Path) -> Result<()> {
    let exports = directory.join("bcryptprimitives.def");
    fs::create_dir_all(directory)?;
    fs::write(
        &exports,
        "EXPORTS\nProcessPrng=advapi32.SystemFunction036\n",
    )?;
    run(program("x86_64-w64-mingw32-gcc")
        .args(["-shared", "-o"])
        .args([&exports.with_extension("dll"), &exports]))
}
