//! `cargo xtask package`: packs the crates as for a registry, and builds and runs programs against the packed files.
//!
//! The programs are the example `locks` and those in `xtask/consumer`. They are placed beside the unpacked crates, outside
//! every workspace, so that they cannot depend on anything else in this workspace.

use crate::{
    firmware::cargo_like_boards,
    util::{
        process::{self, cargo, outside_target_dir, program, root, target_dir},
        readme,
    },
};
use anyhow::{Context, Result, bail};
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// The microcontroller for which the `no_std` program is linked.
const BOARD: &str = "thumbv7m-none-eabi";
/// The crates that can be published, in dependency order.
const CRATES: [&str; 6] = [
    "raftbare",
    "raftbare-rules",
    "raftbare-service",
    "raftbare-sim",
    "raftbare-server",
    WITNESS,
];
/// The only crate without a library.
const WITNESS: &str = "raftbare-witness";
/// Files that every packed crate must contain.
const REQUIRED: [&str; 4] = ["Cargo.toml", "README.md", "LICENSE-MIT", "LICENSE-APACHE"];
/// Appended to the manifest of the unpacked witness, so that it builds on the other unpacked crates.
const WITNESS_WORKSPACE: &str = r#"
[patch.crates-io]
raftbare = { path = "../raftbare" }
raftbare-server = { path = "../raftbare-server" }
raftbare-service = { path = "../raftbare-service" }

[workspace]
"#;

/// Returns the directory of each crate that [`run`] has unpacked.
pub(crate) fn unpacked() -> [PathBuf; CRATES.len()] {
    CRATES.map(|name| target_dir().join("consumer").join(name))
}

pub(crate) fn run() -> Result<()> {
    let directory = target_dir().join("consumer");
    pack()?;
    for (name, directory) in CRATES.into_iter().zip(unpacked()) {
        unpack(&packed_file(name), &directory)?;
    }
    run_witness(&directory)?;
    for name in ["std", "no_std", "sim"] {
        let package = lay_out(name, &directory)?;
        let build = outside_target_dir();
        process::run(in_package(
            cargo().args(["run", "--quiet"]),
            &package,
            &build,
        ))?;
        if name == "no_std" {
            let mut cross = cargo_like_boards(BOARD)?;
            process::run(cross.arg("--manifest-path").arg(package.join("Cargo.toml")))?;
        }
    }
    let package = lay_out("server", &directory)?;
    fs::write(package.join("src/main.rs"), readme::program()?)?;
    let build = outside_target_dir();
    process::run(in_package(cargo().arg("build"), &package, &build))?;
    let program = build.join("debug/consumer-server");
    readme::run(&program, &directory.join("nodes"))
}

/// Packs the crates. The programs compile them, so cargo need not.
fn pack() -> Result<()> {
    for old in CRATES.map(packed_file).iter().filter(|it| it.exists()) {
        fs::remove_file(old)?;
    }
    process::run(
        cargo()
            .args(["package", "--locked", "--allow-dirty", "--no-verify"])
            .args(CRATES.iter().flat_map(|name| ["-p", name]))
            .arg("--target-dir")
            .arg(target_dir()),
    )
}

/// The file that [`pack`] writes for the crate `name`. All crates of the workspace have the same version.
fn packed_file(name: &str) -> PathBuf {
    let version = env!("CARGO_PKG_VERSION");
    target_dir().join(format!("package/{name}-{version}.crate"))
}

/// Builds the unpacked witness, and starts it with `--version`.
fn run_witness(directory: &Path) -> Result<()> {
    let package = directory.join(WITNESS);
    let manifest = package.join("Cargo.toml");
    let text = fs::read_to_string(&manifest)? + WITNESS_WORKSPACE;
    fs::write(manifest, text)?;
    // The packed lock file names the other crates in the registry.
    fs::remove_file(package.join("Cargo.lock"))?;
    let build = outside_target_dir();
    process::run(in_package(cargo().arg("build"), &package, &build))?;
    process::run(Command::new(build.join("debug").join(WITNESS)).arg("--version"))
}

/// Unpacks `file` into `directory`, which holds nothing else afterwards.
fn unpack(file: &Path, directory: &Path) -> Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    fs::create_dir_all(directory)?;
    // `m` resets the modification times. The packed files are dated years back, so cargo would not rebuild them.
    let mut tar = program("tar");
    tar.arg("-xmzf")
        .arg(file)
        .arg("-C")
        .arg(directory)
        .arg("--strip-components=1");
    process::run(&mut tar)?;
    for name in REQUIRED {
        if !directory.join(name).is_file() {
            bail!("{} has no {name}", file.display());
        }
    }
    Ok(())
}

/// Copies the program `name` beside the unpacked crates and returns its directory.
fn lay_out(name: &str, directory: &Path) -> Result<PathBuf> {
    let from = root().join("xtask/consumer").join(name);
    let to = directory.join(name);
    fs::create_dir_all(to.join("src"))?;
    let copy = |source: &str, copy: &str| {
        fs::copy(from.join(source), to.join(copy))
            .with_context(|| format!("cannot copy {source} of {}", from.display()))
    };
    copy("Cargo.toml.in", "Cargo.toml")?;
    if !from.join("src").exists() {
        return Ok(to);
    }
    for entry in fs::read_dir(from.join("src"))? {
        let file = format!("src/{}", entry?.file_name().to_string_lossy());
        copy(&file, &file)?;
    }
    Ok(to)
}

/// Runs `command` in the directory of another package, with `build` as its target directory.
fn in_package<'a>(command: &'a mut Command, package: &Path, build: &Path) -> &'a mut Command {
    let manifest = package.join("Cargo.toml");
    command
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .arg("--manifest-path")
        .arg(manifest)
        .arg("--target-dir")
        .arg(build)
}
