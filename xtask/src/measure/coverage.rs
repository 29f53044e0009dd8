//! `cargo xtask coverage`: shows the lines of the core that no test reaches, with `cargo llvm-cov`.

use crate::util::process::{ask, cargo, run};
use anyhow::{Context, Result};

/// The percentage of lines that the tests must reach.
const MIN_PERCENT: &str = "99";
/// The packages whose tests count.
const PACKAGES: [&str; 3] = ["raftbare", "raftbare-tests", "raftbare-sim"];
/// The sources of these packages and their dependencies that are outside `core/src`.
const NOT_THE_CORE: &str = r"tests[/\\]|core[/\\](examples|rules|service)[/\\]";

pub(crate) fn report() -> Result<()> {
    ask(cargo().args(["llvm-cov", "--version"]))
        .context("cargo-llvm-cov is missing; install it with `cargo install cargo-llvm-cov`")?;
    run(cargo()
        .args(["llvm-cov", "--locked", "--tests", "--show-missing-lines"])
        .args(PACKAGES.iter().flat_map(|name| ["-p", name]))
        .args(["--ignore-filename-regex", NOT_THE_CORE])
        .args(["--fail-under-lines", MIN_PERCENT]))
}
