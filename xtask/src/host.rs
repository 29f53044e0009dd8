//! The steps that need nothing but the active toolchain: formatting, documentation, tests, counts.

use crate::{
    firmware, kv,
    process::{ask, cargo, program, run, target_dir},
    sqlite_bench,
    workspace::{self, cargo_all},
};
use anyhow::{Context, Result};

/// The programs of `package.rs`, which are built elsewhere and belong to no package here.
const CONSUMERS: [&str; 3] = [
    "xtask/consumer/std/src/main.rs",
    "xtask/consumer/no_std/src/lib.rs",
    "xtask/consumer/no_std/src/main.rs",
];

/// The workspace that stands beside the main one, so that its dependencies do.
const BENCH: [&str; 2] = ["--manifest-path", "tests/bench/Cargo.toml"];

/// Another one, with the comparison of servers.
const BENCH_SERVERS: [&str; 2] = ["--manifest-path", "tests/bench/servers/Cargo.toml"];

/// Libraries with documentation for users.
const DOCUMENTED: [&str; 5] = [
    "raftbare",
    "raftbare-rules",
    "raftbare-server",
    "raftbare-service",
    "raftbare-sim",
];

const WORLDS: [&str; 3] = ["raftbare-explore", "raftbare-fuzz", "raftbare-sim"];
const EMBEDDED: [&str; 1] = ["raftbare-embedded"];

/// Checks the formatting of every package.
pub(crate) fn fmt() -> Result<()> {
    ask(cargo().args(["fmt", "--version"])).context(
        "rustfmt is missing; install it with `rustup component add rustfmt`, or, where Rust is Debian's, with \
         `apt-get install rustfmt-web`",
    )?;
    run(cargo().args(["fmt", "--all", "--check"]))?;
    firmware::fmt()?;
    for other in [
        BENCH,
        BENCH_SERVERS,
        sqlite_bench::OURS,
        sqlite_bench::HIQLITE,
    ] {
        run(cargo().arg("fmt").args(other).arg("--check"))?;
    }
    run(program("rustfmt")
        .args(["--edition", "2024", "--check"])
        .args(CONSUMERS))
}

/// Lints the comparisons of servers, which have many dependencies of their own.
pub(crate) fn bench_lint() -> Result<()> {
    for workspace in [BENCH_SERVERS, sqlite_bench::OURS, sqlite_bench::HIQLITE] {
        run(cargo()
            .args(["clippy", "--locked"])
            .args(workspace)
            .arg("--target-dir")
            .arg(target_dir())
            .args(["--", "-D", "warnings"]))?;
    }
    Ok(())
}

/// Builds the documentation of the libraries with their private items. That also finds public links to these.
pub(crate) fn docs() -> Result<()> {
    run(cargo()
        .env("RUSTDOCFLAGS", "-D warnings")
        .args(["doc", "--locked", "--no-deps", "--all-features"])
        .args(DOCUMENTED.iter().flat_map(|name| ["-p", name]))
        .arg("--document-private-items"))
}

/// Runs the simulated clusters, the exhaustive searches and the fuzz targets.
pub(crate) fn worlds() -> Result<()> {
    workspace::run_all(&workspace::tests(&WORLDS)?)
}

/// Runs the tests of the library for microcontrollers, on this machine.
pub(crate) fn embedded() -> Result<()> {
    workspace::run_all(&workspace::tests(&EMBEDDED)?)
}

/// Runs the tests of the packages that have no step of their own, and all examples in the documentation.
pub(crate) fn tests() -> Result<()> {
    let others = [&kv::PACKAGES[..], &WORLDS, &EMBEDDED].concat();
    let mut tests = workspace::tests(&[])?;
    tests.retain(|tests| !others.contains(&&*tests.package));
    workspace::run_all(&tests)?;
    run(cargo_all("test").arg("--doc"))
}

/// Runs the same programs on this crate and on others of its shape.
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

/// Runs the tests of exact counts and shows their numbers.
pub(crate) fn counts() -> Result<()> {
    run(cargo()
        .args([
            "test",
            "--locked",
            "-p",
            "raftbare-tests",
            "--test",
            "counts",
        ])
        .args(["--", "--nocapture"]))
}
