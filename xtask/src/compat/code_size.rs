//! The part of `cargo xtask compare` that links one driver with `Node` and with similar crates, for a Cortex-M3.
//!
//! Each crate gets a copy of the package `xtask/footprint` in the target directory, with that crate as `raftbare`.

use super::upstream;
use crate::{
    measure::panics,
    util::process::{root, run, target_dir},
};
use anyhow::{Result, ensure};
use std::{fs, path::Path};

/// Prints the code sizes, and fails unless `Node` is the smallest.
pub(crate) fn compare() -> Result<()> {
    let directory = target_dir().join("code-size");
    let by_path = |path: &Path| format!("path = {:?}", path.display().to_string());
    let published = upstream::fetch(&directory.join("published"))?;
    remove_std(&published)?;
    let size = |name, dependency: &str, features| link(&directory.join(name), dependency, features);
    let own = size("own", &by_path(&root().join("core")), "")?;
    let raftbare = size("raftbare", &by_path(&published), "")?;
    let noraft = r#"package = "noraft", version = "=0.7.1""#;
    let noraft = size("noraft", noraft, "message-by-reference")?;
    println!("bytes of code: this `Node` {own}, raftbare 0.2.2 {raftbare}, noraft 0.7.1 {noraft}");
    ensure!(
        own < raftbare.min(noraft),
        "`Node` is no longer the smallest: correct the performance page, or make it smaller"
    );
    Ok(())
}

/// The published `raftbare` takes from `std` only what `core` and `alloc` have too.
fn remove_std(package: &Path) -> Result<()> {
    let file = package.join("src/lib.rs");
    let source = fs::read_to_string(&file)?;
    if !source.starts_with("#![no_std]") {
        let std =
            "extern crate alloc; extern crate self as std; use {alloc::collections, core::*};";
        fs::write(file, format!("#![no_std]\n{source}\n{std}\n"))?;
    }
    Ok(())
}

/// Links the driver in a package of its own, and returns the size of its code.
fn link(package: &Path, dependency: &str, features: &str) -> Result<u64> {
    let model = root().join("xtask/footprint");
    fs::create_dir_all(package.join("src"))?;
    for file in ["Cargo.lock", "build.rs", "src/driver.rs", "src/outside.rs"] {
        fs::copy(model.join(file), package.join(file))?;
    }
    let manifest = package.join("Cargo.toml");
    let text = fs::read_to_string(model.join("Cargo.toml"))?;
    fs::write(
        &manifest,
        text.replace(r#"path = "../../core""#, dependency),
    )?;
    run(panics::cargo_for("build", &manifest)?.args(["--bin=driver", "--features", features]))?;
    panics::code_size("driver")
}
