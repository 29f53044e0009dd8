//! The tasks that are plain cargo commands for this machine.

use super::defmt;
use crate::util::{
    long::LONG,
    process::{cargo, run, target_dir},
    selected_tests,
};
use anyhow::Result;
use std::env;

/// The workspace that compares the core with other Raft crates.
pub(crate) const BENCH: [&str; 2] = ["--manifest-path", "tests/bench/Cargo.toml"];

/// Parts of the names of the tests that take longest in a long run. There, each has a step of its own.
pub(crate) const PUMP: &str = "the_pump_lasts_ten_years";

/// Runs all tests that need only Rust and a C compiler. A long run leaves the slowest to [`test_only`].
pub(crate) fn test() -> Result<()> {
    let mut command = cargo();
    command.args(["test", "--locked", "--no-fail-fast"]);
    if env::var_os(LONG).is_some() {
        command.args(["--", "--skip", PUMP]);
    }
    run(&mut command)
}

/// Runs the tests whose names contain `name`, with all their inputs.
pub(crate) fn test_only(name: &str) -> Result<()> {
    let arguments = ["test", "--locked", "--tests", name, "--", "--nocapture"];
    selected_tests::run(cargo().args(arguments).env(LONG, "1"))
}

/// Runs the ignored test of the server that provokes elections.
pub(crate) fn incidents() -> Result<()> {
    selected_tests::run(cargo().args(["test", "--locked", "--test=incidents", "--", "--ignored"]))
}

/// Runs the tests of a service's releases without debug assertions in the server, which then refuses more binaries.
pub(crate) fn release_checks() -> Result<()> {
    let setting = "profile.test.package.raftbare-server.debug-assertions=false";
    selected_tests::run(cargo().args(["test", "--locked", "--test=releases", "--config", setting]))
}

/// Runs the ignored test in which an operator follows the remedies of real nodes.
pub(crate) fn operator() -> Result<()> {
    selected_tests::run(
        cargo()
            .args(["test", "--locked", "--test=power", "operator::search"])
            .args(["--", "--ignored", "--nocapture"]),
    )
}

/// Runs the ignored tests that call servers with curl and Python.
pub(crate) fn json_api() -> Result<()> {
    selected_tests::run(
        cargo()
            .args(["test", "--locked", "--test=deployment"])
            .args(["scripts::", "--", "--ignored", "--skip=haproxy"]),
    )
}

/// Runs the ignored test that restarts servers behind HAProxy.
pub(crate) fn load_balancer() -> Result<()> {
    selected_tests::run(
        cargo()
            .args(["test", "--locked", "--test=deployment"])
            .args(["haproxy", "--", "--ignored"]),
    )
}

/// Builds the documentation with its private items, which also finds public links to private items, and types without a defmt format.
pub(crate) fn docs() -> Result<()> {
    run(cargo()
        .env("RUSTDOCFLAGS", "-D warnings")
        .args(["doc", "--locked", "--no-deps", "--all-features"])
        .arg("--document-private-items"))?;
    defmt::check(&target_dir().join("doc/raftbare"))
}

/// Runs the same scenarios on this crate and on other crates with a similar API.
pub(crate) fn compare() -> Result<()> {
    let bench = |task: &str| {
        let mut command = cargo();
        command
            .args([task, "--locked", "--all-targets"])
            .args(BENCH);
        command.arg("--target-dir").arg(target_dir().join("bench"));
        command
    };
    run(bench("clippy").args(["--", "-D", "warnings"]))?;
    run(&mut bench("test"))
}

/// Runs the tests of exact counts, and shows the counts.
pub(crate) fn counts() -> Result<()> {
    run(cargo()
        .args(["test", "--locked", "-p", "raftbare-tests"])
        .args(["--test", "counts", "--", "--nocapture"]))
}
