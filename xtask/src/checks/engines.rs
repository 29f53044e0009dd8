//! `cargo xtask engines`: runs the browser tests of the npm package and of the visualizer in Firefox and WebKit.

use crate::{
    npm,
    setup::{
        debian::{Found, install},
        engines::{find, in_engine},
    },
    util::{
        console,
        long::LONG,
        process::{root, run},
    },
    visualizer,
};
use anyhow::Result;
use std::{env, fs, path::Path};

/// The main scenarios. A long run has all tests that use a browser.
const PACKAGE: [&str; 3] = [
    "booking.test.mjs",
    "service-browser.test.mjs",
    "tabs-engines.test.mjs",
];
const VISUALIZER: [&str; 1] = ["e2e/stage.test.ts"];

pub(crate) fn test() -> Result<()> {
    if let Found::Debian(packages) = find() {
        install(&packages)?;
    }
    if let Found::Missing(reason) = find() {
        console::note(&reason);
        return Ok(());
    }
    let (build, page) = visualizer::built()?;
    let mut vitest = visualizer::in_browser(&build, &page)?;
    let (directory, mut node) = npm::consumer("engines", &npm::packed())?;
    vitest
        .arg("--no-file-parallelism")
        .env("RAFTBARE_SCENARIOS", directory.join("scenarios"));
    if env::var_os(LONG).is_some() {
        install_frameworks(&directory.join("frameworks"))?;
        npm::with_servers(&mut node)?.args(browser_tests(&directory)?);
        visualizer::with_servers(&mut vitest)?.arg("e2e/");
    } else {
        node.args(PACKAGE);
        vitest.args(VISUALIZER);
    }
    for engine in ["firefox", "webkit"] {
        run(&mut in_engine(engine, &node))?;
        run(&mut in_engine(engine, &vitest))?;
    }
    Ok(())
}

/// Installs the dependencies of `frameworks.test.mjs`, which cannot reach a registry from the network namespace.
fn install_frameworks(directory: &Path) -> Result<()> {
    npm::copy(&root().join("wasm/js/examples/frameworks"), directory)?;
    npm::install_packed(&npm::packed(), directory)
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
