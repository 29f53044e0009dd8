//! `cargo xtask package`: packs the crates as for a registry, and builds and runs programs against the packed files.
//!
//! The programs are in `xtask/consumer` and in the README. They are placed beside the unpacked crates, outside every
//! workspace, so that they cannot depend on anything else in this workspace.

use crate::{
    firmware::cargo_like_boards,
    util::{
        process::{self, cargo, program, root, target_dir},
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
/// The crates, in dependency order.
const CRATES: [&str; 3] = ["raftbare", "raftbare-service", "raftbare-server"];
/// Files that every packed crate must contain.
const REQUIRED: [&str; 5] = [
    "Cargo.toml",
    "README.md",
    "LICENSE-MIT",
    "LICENSE-APACHE",
    "src/lib.rs",
];

pub(crate) fn run() -> Result<()> {
    let folder = target_dir().join("consumer");
    for (name, file) in CRATES.iter().zip(pack()?) {
        unpack(&file, &folder.join(name))?;
    }
    for name in ["std", "no_std"] {
        let package = lay_out(name, &folder)?;
        let build = folder.join("build");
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
    let package = lay_out("server", &folder)?;
    fs::write(package.join("src/main.rs"), readme::program()?)?;
    let build = folder.join("build");
    process::run(in_package(cargo().arg("build"), &package, &build))?;
    let program = build.join("debug/consumer-server");
    readme::run(&program, &folder.join("nodes"))
}

/// Packs the crates and returns the packed files. The programs compile them, so cargo need not.
fn pack() -> Result<Vec<PathBuf>> {
    let folder = target_dir().join("package");
    for old in packed_files(&folder) {
        fs::remove_file(old)?;
    }
    process::run(
        cargo()
            .args(["package", "--locked", "--allow-dirty", "--no-verify"])
            .args(CRATES.iter().flat_map(|name| ["-p", name]))
            .arg("--target-dir")
            .arg(target_dir()),
    )?;
    let mut packed = packed_files(&folder);
    // raftbare-0, raftbare-server-0, raftbare-service-0
    packed.sort();
    let [core, server, service] = &packed[..] else {
        bail!(
            "three packed files expected in {}, found {packed:?}",
            folder.display()
        );
    };
    Ok(vec![core.clone(), service.clone(), server.clone()])
}

fn packed_files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let is_packed = |path: &PathBuf| path.extension().is_some_and(|end| end == "crate");
    entries
        .map(|entry| entry.path())
        .filter(is_packed)
        .collect()
}

/// Unpacks `file` into `folder`, which holds nothing else afterwards.
fn unpack(file: &Path, folder: &Path) -> Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(folder)?;
    // `m` resets the modification times. The packed files are dated years back, so cargo would not rebuild them.
    let mut tar = program("tar");
    tar.arg("-xmzf")
        .arg(file)
        .arg("-C")
        .arg(folder)
        .arg("--strip-components=1");
    process::run(&mut tar)?;
    for name in REQUIRED {
        if !folder.join(name).is_file() {
            bail!("{} has no {name}", file.display());
        }
    }
    Ok(())
}

/// Copies the program `name` beside the unpacked core and returns its directory.
fn lay_out(name: &str, folder: &Path) -> Result<PathBuf> {
    let from = root().join("xtask/consumer").join(name);
    let to = folder.join(name);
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
