//! `cargo xtask semver`: compares the API of each library with the last release, with cargo-semver-checks. It accepts
//! exactly the breaks that the changelog lists.
//!
//! That tool sees neither the types of arguments and fields, nor items that a crate re-exports from another. Only the
//! released programs test those.

use super::{breaks, sources::read, versions::NEWEST};
use crate::{
    firmware,
    setup::{rust_tools::SEMVER_CHECKS, rustc, toolchain::Toolchain},
    util::{
        console,
        process::{program, root, shown, target_dir},
    },
};
use anyhow::{Context, Result, bail, ensure};
use std::{
    collections::BTreeSet,
    process::{Command, Stdio},
};

const CHANGELOG: &str = "core/CHANGELOG.md";

/// The tool's exit code if it has finished its comparisons, and has found breaks.
const FOUND_BREAKS: i32 = 100;

/// The libraries of the main workspace that applications depend on.
const LIBRARIES: [&str; 7] = [
    "raftbare",
    "raftbare-rules",
    "raftbare-service",
    "raftbare-sim",
    "raftbare-embedded",
    "raftbare-server",
    "raftbare-kv",
];

/// The libraries of the boards. Each row is built for the target of its first package.
const BOARD_LIBRARIES: [&[&str]; 6] = [
    &["pico"],
    &["pico2"],
    &["nrf52840-dk", "board-common", "board-usb"],
    &["nucleo-g474re"],
    &["esp32-c3"],
    &["qemu-mps2"],
];

pub(crate) fn check() -> Result<()> {
    let host = rustc::host()?;
    let mut commands = vec![
        comparison("Cargo.toml", &LIBRARIES, "--all-features", &host)?,
        // An item must not move behind a feature either.
        comparison("Cargo.toml", &LIBRARIES, "--default-features", &host)?,
    ];
    let targets = firmware::package_targets();
    for packages in BOARD_LIBRARIES {
        // The other features of a board only remove items, or change values.
        let features = "--default-features";
        let target = targets[packages[0]];
        let mut command = comparison(firmware::MANIFEST, packages, features, target)?;
        // The tool appends `--cap-lints=allow`, which would hide the warning from which cargo learns that a target has
        // no dynamic libraries. The first such flag wins.
        command.env("RUSTFLAGS", "--cap-lints=warn");
        // The tool ignores the lock file, and the compiler for this target can be too old for the newest dependencies.
        command.env("CARGO_RESOLVER_INCOMPATIBLE_RUST_VERSIONS", "fallback");
        commands.push(command);
    }
    let mut broken = BTreeSet::new();
    for command in &mut commands {
        broken.extend(broken_items(command)?);
    }
    let changelog = read(&root().join(CHANGELOG))?;
    let listed = breaks::listed(&changelog);
    broken.retain(|item| !breaks::is_listed(item, &listed));
    ensure!(
        broken.is_empty(),
        "these items of version {} are broken:\n{}\nRestore each, or name it in backticks under \"Breaking\" in {CHANGELOG}, \
         with what users gain and the upgrade step",
        NEWEST.version,
        Vec::from_iter(broken).join("\n")
    );
    Ok(())
}

/// Runs a comparison. The tool reports its progress on standard error, and the breaks on standard output.
fn broken_items(command: &mut Command) -> Result<Vec<String>> {
    let line = shown(command);
    console::command(&line);
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("cannot start `{line}`"))?;
    let report = String::from_utf8_lossy(&output.stdout);
    print!("{report}");
    match output.status.code() {
        Some(0) => Ok(Vec::new()),
        Some(FOUND_BREAKS) => breaks::in_report(&report),
        _ => bail!("`{line}` failed ({})", output.status),
    }
}

fn comparison(manifest: &str, packages: &[&str], features: &str, target: &str) -> Result<Command> {
    let mut command = program(SEMVER_CHECKS.install()?);
    command
        .args(["semver-checks", "--manifest-path", manifest, features])
        .args(packages.iter().flat_map(|name| ["-p", name]))
        // The default baseline is on crates.io, where `raftbare` is another project.
        .args(["--baseline-rev", NEWEST.commit])
        // No version number may allow a break. Only the changelog does.
        .args(["--release-type", "minor"]);
    Toolchain::for_target(target)?.configure(&mut command)?;
    // The tool makes a workspace for each version of each package. They share their dependencies here. In a shared
    // target directory, the two versions would overwrite each other's rustdoc.
    command.env(
        "CARGO_BUILD_BUILD_DIR",
        target_dir().join("semver-checks/build"),
    );
    // Incremental data would fill the disk, for builds that seldom repeat.
    command.env("CARGO_INCREMENTAL", "0");
    Ok(command)
}
