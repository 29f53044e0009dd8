//! The standard library for the active compiler, from conda-forge.
//!
//! It comes before Debian's packages, because Debian's compiler takes twice as long as that of the Rust project.

use crate::util::process::{is_installed, program, run, target_dir};
use std::{fs, path::PathBuf};

/// The target for which the library is installed ready-made. For all others, it is built from its sources.
pub(crate) const WINDOWS: &str = "x86_64-pc-windows-msvc";

/// Returns a sysroot with the library of this version. `None`: there is no `micromamba`, or it cannot install that.
pub(super) fn sysroot(version: &str) -> Option<PathBuf> {
    let directory = target_dir().join("library").join(version);
    let done = directory.join("installed");
    if done.exists() {
        return Some(directory);
    }
    if !is_installed("micromamba") {
        return None;
    }
    let mut install = program("micromamba");
    install
        .args([
            "create",
            "--quiet",
            "--yes",
            "--no-deps",
            "--override-channels",
            "--channel=conda-forge",
            "--prefix",
        ])
        .arg(&directory)
        .args([
            format!("rust-src={version}"),
            format!("rust-std-{WINDOWS}={version}"),
        ]);
    run(&mut install).ok()?;
    fs::write(done, "").ok().map(|()| directory)
}
