//! Runs the browser tests of the npm package and of the visualizer in Firefox and WebKit.

use crate::{
    npm,
    setup::{engines::in_engine, tools::Tool},
    util::process::{root, run, target_dir},
    visualizer,
};
use anyhow::Result;
use std::{fs, path::Path};

pub(crate) fn package_in_firefox() -> Result<()> {
    test_package("firefox")
}

pub(crate) fn package_in_webkit() -> Result<()> {
    test_package("webkit")
}

pub(crate) fn visualizer_in_firefox() -> Result<()> {
    test_visualizer("firefox")
}

pub(crate) fn visualizer_in_webkit() -> Result<()> {
    test_visualizer("webkit")
}

fn test_package(engine: &str) -> Result<()> {
    Tool::Engines.require()?;
    let packed = npm::pack_all()?;
    let (directory, mut node) = npm::consumer(engine, &packed)?;
    install_frameworks(&packed, &directory.join("frameworks"))?;
    npm::with_servers(&mut node)?.args(browser_tests(&directory)?);
    run(&mut in_engine(engine, &node))
}

fn test_visualizer(engine: &str) -> Result<()> {
    Tool::Engines.require()?;
    let (build, page) = visualizer::built()?;
    let mut vitest = visualizer::in_browser(&build, &page)?;
    let scenarios = target_dir().join(format!("visualizer/scenarios-{engine}"));
    visualizer::with_servers(&mut vitest)?
        .args(["--no-file-parallelism", "e2e/"])
        .env("RAFTBARE_SCENARIOS", scenarios);
    run(&mut in_engine(engine, &vitest))
}

/// Installs the dependencies of `frameworks.test.mjs`, which cannot reach a registry from the network namespace.
fn install_frameworks(packed: &Path, directory: &Path) -> Result<()> {
    npm::copy(&root().join("wasm/js/examples/frameworks"), directory)?;
    npm::install_packed(packed, directory)
}

/// The names of the package's test files that use a browser.
fn browser_tests(directory: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.ends_with(".test.mjs")
            && fs::read_to_string(directory.join(&name))?.contains("\"./browser.mjs\"")
        {
            names.push(name);
        }
    }
    Ok(names)
}
