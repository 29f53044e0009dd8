//! `cargo xtask macos`: checks that the workspace, with its tests, compiles for Apple silicon.

use crate::{
    setup::{std_library::MACOS, toolchain::Toolchain},
    util::process::{run, target_dir},
};
use anyhow::Result;

pub(crate) fn check() -> Result<()> {
    run(Toolchain::for_target(MACOS)?
        .cargo("check")
        .args(["--locked", "--workspace", "--all-targets", "--target-dir"])
        .arg(target_dir().join("macos"))
        // Nothing is linked, so the build scripts of SQLite and AWS-LC need no real C compiler.
        .env("TARGET_CC", "true")
        .env("TARGET_AR", "true"))
}
