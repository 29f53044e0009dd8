//! Formatters and linters, for all code of the repository. Warnings are errors.

use crate::{
    checks::host::BENCH,
    firmware,
    measure::{equal_work, panics, sqlite_bench},
    npm,
    release::crates,
    util::process::{self, cargo, program, root, run, target_dir},
};
use anyhow::{Context, Result};
use std::{path::Path, process::Command};

/// Sources that belong to no package of the repository: other steps make packages for them.
const LOOSE_SOURCES: [&str; 10] = [
    "tests/pico/firmware/faulty.rs",
    "tests/pico/firmware/handler.rs",
    "tests/pico/firmware/logged.rs",
    "tests/pico/firmware/probed.rs",
    "tests/pico/firmware/roomy.rs",
    "tests/pico/firmware/stackless.rs",
    "xtask/consumer/sim/src/main.rs",
    "xtask/consumer/std/src/main.rs",
    "xtask/consumer/no_std/src/lib.rs",
    "xtask/consumer/no_std/src/main.rs",
];

/// The benchmarks against other libraries and servers. Each is a workspace, because it has many dependencies of its own.
const BENCHMARKS: [[&str; 2]; 4] = [
    equal_work::MANIFEST,
    ["--manifest-path", "tests/bench/servers/Cargo.toml"],
    sqlite_bench::OURS,
    sqlite_bench::HIQLITE,
];

/// The workspace of the binaries that `measure/panics.rs` measures.
const FOOTPRINT: [&str; 2] = ["--manifest-path", "xtask/footprint/Cargo.toml"];

/// Packages with features that are off by default.
const WITH_FEATURES: [&str; 6] = [
    "raftbare",
    "raftbare-embedded",
    "raftbare-rules",
    "raftbare-server",
    "raftbare-sim",
    "raftbare-witness",
];

/// Checks the formatting of all Rust code.
pub(crate) fn format() -> Result<()> {
    check_format()
        .context("the formatting is wrong. To fix it, repeat this command without `--check`")
}

fn check_format() -> Result<()> {
    run(cargo().args(["fmt", "--all", "--check"]))?;
    firmware::fmt()?;
    for workspace in [BENCH, FOOTPRINT].into_iter().chain(BENCHMARKS) {
        run(cargo().arg("fmt").args(workspace).arg("--check"))?;
    }
    run(program("rustfmt")
        .args(["--edition", "2024", "--check"])
        .args(LOOSE_SOURCES))
}

/// Lints the main workspace with all features, and then without any.
pub(crate) fn workspace() -> Result<()> {
    deny_warnings(clippy().args(["--workspace", "--all-targets", "--all-features"]))?;
    deny_warnings(clippy().args(WITH_FEATURES.iter().flat_map(|name| ["-p", name])))
}

/// Lints the code that only compiles for WebAssembly or a microcontroller.
pub(crate) fn cross() -> Result<()> {
    let mut commands = npm::clippy_commands()?;
    commands.extend(firmware::clippy_commands()?);
    commands.push(panics::footprint_cargo("clippy")?);
    commands.iter_mut().try_for_each(deny_warnings)
}

pub(crate) fn benchmarks() -> Result<()> {
    for workspace in BENCHMARKS {
        let mut clippy = clippy();
        deny_warnings(clippy.args(workspace).arg("--target-dir").arg(target_dir()))?;
    }
    Ok(())
}

/// Runs Biome on all TypeScript and JavaScript.
pub(crate) fn javascript() -> Result<()> {
    let package = root().join("xtask/lint");
    npm::install_packages(&package)?;
    run(process::npm().current_dir(package).args(["run", "check"]))
        .context("Biome reports the problems above. To fix the formatting, run `npm run format` in xtask/lint")
}

pub(crate) fn links() -> Result<()> {
    links_in(&root())
}

/// Tests the packaged crates, and checks that no link leaves its package.
pub(crate) fn packages() -> Result<()> {
    crates::run()?;
    crates::unpacked().iter().try_for_each(|it| links_in(it))
}

/// Checks that each relative link in the Markdown files below `directory` leads to a file, and to a heading if it names one.
fn links_in(directory: &Path) -> Result<()> {
    let package = root().join("xtask/lint");
    npm::install_packages(&package)?;
    run(program("node")
        .arg(package.join("node_modules/remark-cli/cli.js"))
        .args([".", "--frail", "--quiet", "--no-stdout", "--rc-path"])
        .arg(package.join("remark.json"))
        // Released files cannot be corrected.
        .args(["--ignore-pattern", "target,/tests/released/0.*"])
        .current_dir(directory))
}

fn clippy() -> Command {
    let mut command = cargo();
    command.args(["clippy", "--locked"]);
    command
}

fn deny_warnings(clippy: &mut Command) -> Result<()> {
    run(clippy.args(["--", "-D", "warnings"]))
}
