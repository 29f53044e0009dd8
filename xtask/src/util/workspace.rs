//! Builds the binaries and examples of the main workspace that other tasks run.
//!
//! Cargo chooses the features of shared dependencies by the packages that it is asked for. So these builds ask for the
//! whole workspace in the profile of the tests, and reuse what `cargo test` has compiled.

use crate::util::process::{cargo, run, target_dir};
use anyhow::Result;
use std::{env::consts::EXE_SUFFIX, path::PathBuf, process::Command};

/// `cargo build` for the whole workspace. The caller selects the targets.
pub(crate) fn cargo_build() -> Command {
    let mut command = cargo();
    command.args(["build", "--locked", "--workspace", "--profile=test"]);
    command
}

/// Builds a binary, and returns its path.
pub(crate) fn binary(name: &str) -> Result<PathBuf> {
    build(&["--bin", name], name)
}

/// Builds an example, and returns its path.
pub(crate) fn example(name: &str) -> Result<PathBuf> {
    build(&["--example", name], &format!("examples/{name}"))
}

/// Builds the key-value server, and returns its path.
pub(crate) fn kv_server() -> Result<PathBuf> {
    // With an example among the targets, the server's library has the same features as in the tests.
    build(&["--bin=raftbare-kv", "--example=failover"], "raftbare-kv")
}

/// Builds the program that runs firmware in QEMU, and returns its path.
pub(crate) fn emulator() -> Result<PathBuf> {
    // With a test among the targets, its libraries have the same features as in the tests.
    build(
        &["--bin=raftbare-emulator", "--test=serial"],
        "raftbare-emulator",
    )
}

fn build(targets: &[&str], file: &str) -> Result<PathBuf> {
    run(cargo_build().args(targets))?;
    Ok(target_dir().join(format!("debug/{file}{EXE_SUFFIX}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    #[test]
    fn all_locked_packages_build_with_the_rust_of_the_readme() {
        use crate::util::process::{ask, root};
        let numbers = |text: &str| -> Vec<u32> {
            text.split('.')
                .chain(["0"])
                .take(3)
                .map(|it| it.parse().unwrap())
                .collect()
        };
        let readme = std::fs::read_to_string(root().join("README.md")).unwrap();
        let named = readme
            .split_once("You need Rust ")
            .unwrap()
            .1
            .split(' ')
            .next()
            .unwrap();
        let all = ask(cargo().args([
            "metadata",
            "--locked",
            "--all-features",
            "--format-version=1",
        ]));
        let all: Value = serde_json::from_str(&all.unwrap()).unwrap();
        let packages = all["packages"].as_array().unwrap().iter();
        let needs = packages
            .filter_map(|it| Some((numbers(it["rust_version"].as_str()?), it["name"].as_str()?)));
        let (highest, name) = needs.max().unwrap();
        assert!(
            highest <= numbers(named),
            "{name} needs Rust {highest:?}, and the README says {named}"
        );
    }
}
