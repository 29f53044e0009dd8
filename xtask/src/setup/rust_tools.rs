//! Installs pinned tools that are written in Rust into the target directory.

use crate::util::{
    console,
    process::{cargo, is_installed, program, run, target_dir},
};
use anyhow::Result;
use std::{env::consts::EXE_SUFFIX, path::PathBuf};

/// A program with the same name and version on crates.io and on conda-forge. The version is conda-forge's newest, even if
/// crates.io has a later one, because a build from source takes minutes.
#[derive(Debug)]
pub(crate) struct RustTool {
    name: &'static str,
    version: &'static str,
    /// Whether a build from source is optimized. That does not pay for a large tool that seldom runs.
    is_optimized: bool,
}

pub(crate) const MDBOOK: RustTool = RustTool {
    name: "mdbook",
    version: "0.5.2",
    is_optimized: true,
};

/// The link checker.
pub(crate) const LYCHEE: RustTool = RustTool {
    name: "lychee",
    version: "0.23.0",
    is_optimized: true,
};

/// It reads rustdoc's unstable JSON, so a newer compiler can need a newer version.
pub(crate) const SEMVER_CHECKS: RustTool = RustTool {
    name: "cargo-semver-checks",
    version: "0.52.0",
    is_optimized: false,
};

/// `--debug` would not do, because a tool's own dev profile can optimize its dependencies.
const UNOPTIMIZED: [(&str, &str); 3] = [
    ("CARGO_PROFILE_RELEASE_OPT_LEVEL", "0"),
    ("CARGO_PROFILE_RELEASE_LTO", "off"),
    ("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "16"),
];

impl RustTool {
    /// Installs the tool unless an earlier call has done so, and returns its path.
    pub(crate) fn install(&self) -> Result<PathBuf> {
        let Self { name, version, .. } = self;
        let prefix = target_dir().join(format!("tools/{name}-{version}"));
        let file = prefix.join(format!("bin/{name}{EXE_SUFFIX}"));
        if file.exists() {
            return Ok(file);
        }
        // A download takes seconds. But conda has another layout on Windows, and lacks some platforms.
        if cfg!(unix) && is_installed("micromamba") {
            let mut micromamba = program("micromamba");
            micromamba
                .args(["create", "--quiet", "--yes", "--override-channels"])
                .args(["--channel=conda-forge", "--prefix"])
                .arg(&prefix)
                .arg(format!("{name}={version}"));
            match run(&mut micromamba) {
                Ok(()) => return Ok(file),
                Err(error) => console::note(&error.to_string()),
            }
        }
        console::note(&format!("compiling {name} once, which takes some minutes"));
        let mut cargo = cargo();
        if !self.is_optimized {
            cargo.envs(UNOPTIMIZED);
        }
        run(cargo
            .args(["install", "--locked", name, "--version", version, "--root"])
            .arg(&prefix))?;
        Ok(file)
    }
}
