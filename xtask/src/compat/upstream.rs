//! `cargo xtask compat`: runs the test suite of the published crate `raftbare`, whose API the core implements, against the
//! core.
//!
//! Cargo fetches the crate, and its tests are copied into the target directory, never into the repository. Some tests pick a
//! random seed, and assert what holds only for most seeds. So all tests run several times, with a fixed seed per round, which
//! makes the outcome reproducible.

use crate::util::{
    console,
    process::{self, cargo, root, target_dir},
};
use anyhow::{Context, Result, bail};
use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// The published crate of that name, which has the documented API.
const CRATE: &str = "raftbare";
const VERSION: &str = "0.2.2";

/// The tests that are skipped because they contradict the paper, each with the reason.
const AGAINST_THE_PAPER: &[(&str, &str)] = &[(
    "dynamic_membership",
    "its network takes up to 1,000 ticks for a vote or an entry, while a candidate waits for 100 to 1,000 only. \
     §5.6 asks for the opposite, so a leader need not last; the published crate fails it in one of nine runs",
)];

/// How often every test is run; the number of the round is its seed.
const ROUNDS: usize = 20;

/// The code with which the tests pick a random seed. It is replaced in the copies.
const DRAWS_SEED: &str = "rand::rng().random()";
const READS_SEED: &str = "std::env::var(\"SEED\").unwrap().parse().unwrap()";

pub(crate) fn run() -> Result<()> {
    let directory = target_dir().join("compat");
    let published = fetch(&directory.join("published"))?;
    let package = generate(&directory.join("tests"), &published)?;
    let test = || {
        let mut command = in_directory(cargo(), "test", &package);
        command
            .arg("--target-dir")
            .arg(directory.join("build"))
            .args(["--tests", "--no-fail-fast"])
            .env("RUST_BACKTRACE", "0");
        command
    };
    process::run(test().arg("--no-run"))?;
    for (name, why) in AGAINST_THE_PAPER {
        console::note(&format!("`{name}` is left out: {why}"));
    }
    let test = || {
        let mut command = test();
        command.args(["--", "--exact"]);
        for (name, _) in AGAINST_THE_PAPER {
            command.args(["--skip", name]);
        }
        command
    };
    console::command(&format!("{} ({ROUNDS} seeds)", process::shown(&test())));
    let mut passed = 0;
    for seed in 0..ROUNDS {
        let round = process::read(test().env("SEED", seed.to_string()))?;
        passed = check(&round).inspect_err(|_| eprintln!("{round}\nseed {seed}"))?;
    }
    console::note(&format!(
        "{passed} tests of {CRATE} {VERSION} pass, {ROUNDS} times each"
    ));
    Ok(())
}

/// Checks the output of one round; returns how many tests have passed.
fn check(output: &str) -> Result<usize> {
    let results = results(output);
    if results.is_empty() {
        bail!("no test was run");
    }
    if count(output, "running ") != count(output, "test result: ") {
        bail!("a test program ended before its tests did");
    }
    match results.iter().find(|(_, passed)| !passed) {
        Some((name, _)) => bail!("the test `{name}` of raftbare 0.2.2 failed"),
        None => Ok(results.len()),
    }
}

/// Counts the lines with this prefix.
fn count(output: &str, start: &str) -> usize {
    output
        .lines()
        .filter(|line| line.starts_with(start))
        .count()
}

/// The tests in the output of libtest, and whether each has passed.
fn results(output: &str) -> Vec<(&str, bool)> {
    let results = output
        .lines()
        .filter_map(|line| line.strip_prefix("test ")?.split_once(" ... "));
    results
        .map(|(name, result)| (name, result == "ok"))
        .collect()
}

/// Lets cargo fetch the published crate into `directory`, unless it is there, and returns its directory.
pub(super) fn fetch(directory: &Path) -> Result<PathBuf> {
    let published = directory.join("vendor").join(CRATE);
    let manifest = fs::read_to_string(published.join("Cargo.toml")).unwrap_or_default();
    if !manifest
        .lines()
        .any(|line| line == format!("version = \"{VERSION}\""))
    {
        let dependency = format!("[dependencies]\n{CRATE} = \"={VERSION}\"\n");
        write_package(directory, "documented-source", &dependency)?;
        let mut vendor = in_directory(cargo(), "vendor", directory);
        process::run(
            vendor
                .arg("--quiet")
                .arg(directory.join("vendor"))
                .stdout(Stdio::null()),
        )
        .context("cargo cannot fetch raftbare 0.2.2")?;
    }
    Ok(published)
}

/// Writes a package into `directory` that has the published crate's tests, and our core in its place.
fn generate(directory: &Path, published: &Path) -> Result<PathBuf> {
    let manifest = fs::read_to_string(published.join("Cargo.toml"))?;
    let core = root().join("core");
    let dependencies = format!(
        "[dependencies]\n{CRATE} = {{ path = {:?} }}\n\n{}\n\
         [profile.test]\nopt-level = 1\ndebug = false\nincremental = false\ncodegen-units = 1\ndebug-assertions = true\noverflow-checks = true\n",
        core.display().to_string(),
        dev_dependencies(&manifest)
    );
    write_package(directory, "documented-tests", &dependencies)?;
    let copies = directory.join("tests");
    if copies.exists() {
        fs::remove_dir_all(&copies)?;
    }
    fs::create_dir(&copies)?;
    let mut texts = String::new();
    for test in fs::read_dir(published.join("tests"))? {
        let test = test?;
        let text = fs::read_to_string(test.path())?;
        fs::write(
            copies.join(test.file_name()),
            text.replace(DRAWS_SEED, READS_SEED),
        )?;
        texts += &text;
    }
    if !texts.contains(DRAWS_SEED) {
        bail!("the tests do not draw their seed as expected: {DRAWS_SEED}");
    }
    for (name, _) in AGAINST_THE_PAPER {
        if !texts.contains(&format!("fn {name}()")) {
            bail!("there is no test `{name}` to leave out");
        }
    }
    Ok(directory.to_path_buf())
}

/// Writes an empty package that belongs to no workspace. Unchanged files keep their modification times.
fn write_package(directory: &Path, name: &str, rest: &str) -> Result<()> {
    let manifest = format!(
        "[package]\nname = \"{name}\"\nversion = \"0.0.0\"\nedition = \"2024\"\npublish = false\n\n\
         [workspace]\n\n{rest}"
    );
    fs::create_dir_all(directory.join("src"))?;
    for (file, text) in [("Cargo.toml", manifest.as_str()), ("src/lib.rs", "")] {
        let path = directory.join(file);
        if fs::read_to_string(&path).ok().as_deref() != Some(text) {
            fs::write(path, text)?;
        }
    }
    Ok(())
}

fn in_directory(mut command: Command, subcommand: &str, directory: &Path) -> Command {
    command
        .arg(subcommand)
        .arg("--manifest-path")
        .arg(directory.join("Cargo.toml"));
    command
}

/// The `[dev-dependencies…]` tables of a manifest, as they are there.
fn dev_dependencies(manifest: &str) -> String {
    let mut inside = false;
    let is_inside = |line: &&str| {
        if line.starts_with('[') {
            inside = line.starts_with("[dev-dependencies");
        }
        inside
    };
    manifest
        .lines()
        .filter(is_inside)
        .map(|line| format!("{line}\n"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dev_dependencies_are_taken_as_they_are() {
        let manifest = "[package]\nname = \"x\"\n\n[dependencies]\na = \"1\"\n\n\
                        [dev-dependencies.rand]\nversion = \"0.9.2\"\n\n[lints]\nb = \"2\"\n";
        let expected = "[dev-dependencies.rand]\nversion = \"0.9.2\"\n\n";
        assert_eq!(dev_dependencies(manifest), expected);
        assert_eq!(dev_dependencies("[dependencies]\na = \"1\"\n"), "");
    }

    const ROUND: &str = "running 2 tests\ntest election ... ok\ntest restart ... FAILED\n\n\
                         test result: FAILED. 1 passed; 1 failed\n";

    #[test]
    fn results_are_read_from_the_output() {
        assert_eq!(results(ROUND), [("election", true), ("restart", false)]);
    }

    #[test]
    fn a_program_that_dies_is_a_failure() {
        let died = "running 2 tests\ntest election ... ok\n";
        assert!(check(died).is_err());
        assert!(check(&format!("{died}test result: ok.\n")).is_ok());
    }

    #[test]
    fn a_failed_test_is_a_failure() {
        assert!(check(ROUND).is_err());
        assert!(check("error: could not compile\n").is_err());
    }
}
