//! `cargo xtask bundlers`: builds a small program with the packed npm package and every bundler that it supports, and
//! runs the bundles.
//!
//! `wasm/js/bundlers/package-lock.json` names the bundlers. They take several hundred megabytes, so this is not a step of
//! `test`.

use crate::{
    npm,
    setup::javascript,
    util::process::{root, run as run_command, target_dir},
};
use anyhow::{Context, Result};
use std::fs;

/// Files of the package's tests that these tests use, too.
const SHARED: [&str; 2] = ["browser.mjs", "tools.mjs"];

pub(crate) fn run() -> Result<()> {
    javascript::require_node()?;
    let browser = npm::find_browser()?;
    let packed = npm::pack_all()?;
    let directory = target_dir().join("bundlers");
    let js = root().join("wasm/js");
    npm::copy(&js.join("bundlers"), &directory)?;
    for name in SHARED {
        fs::copy(js.join("test").join(name), directory.join(name))
            .with_context(|| format!("cannot copy {name}"))?;
    }
    npm::install_packages(&directory)?;
    npm::install_packed(&packed, &directory)?;
    run_command(npm::node_tests(&directory, &packed, &browser).arg("bundlers.test.mjs"))
}
