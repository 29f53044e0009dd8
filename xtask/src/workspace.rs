//! The programs and tests of the main workspace.
//!
//! Cargo chooses the features of shared dependencies by the packages that it is asked for, and compiles these dependencies
//! again for each choice. So the steps of the test command always ask for all packages. A command for itself only asks for
//! what it needs.

use crate::{
    once::TOGETHER,
    process::{JSON, cargo, compile_and_read, cores, run, target_dir},
    toolchain::clippy_driver,
};
use anyhow::{Context, Result, anyhow, bail, ensure};
use serde_json::Value;
use std::{
    env::{self, consts::EXE_SUFFIX},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::Mutex,
    thread,
};

/// The features that tests need. `defmt` is not among them: its logger is at home on a microcontroller, and a program on
/// this machine only links if it logs nothing.
const FEATURES: &str = "raftbare-server/sqlite,raftbare-server/tls,raftbare-server/web,raftbare-sim/service,raftbare-wasm/simulator";

/// `cargo <task>` for all packages. Where clippy is installed, it compiles them, so that it need not read them again.
pub(crate) fn cargo_all(task: &str) -> Command {
    let mut command = cargo();
    command.args([task, "--locked", "--workspace", "--features", FEATURES]);
    command.envs(clippy_driver().map(|driver| ("RUSTC_WORKSPACE_WRAPPER", driver)));
    command
}

/// `cargo <task>` for these packages, or for all.
fn cargo_for(task: &str, packages: &[&str]) -> Command {
    if packages.is_empty() || env::var_os(TOGETHER).is_some() {
        return cargo_all(task);
    }
    let is_of = |feature: &&str| {
        packages
            .iter()
            .any(|name| feature.split('/').next() == Some(name))
    };
    let features: Vec<_> = FEATURES.split(',').filter(is_of).collect();
    let mut command = cargo();
    command.args([task, "--locked", "--features", &features.join(",")]);
    command.args(packages.iter().flat_map(|name| ["-p", name]));
    command
}

/// Compiles the program of a package, and returns it.
pub(crate) fn program(package: &str) -> Result<PathBuf> {
    built(package, package)
}

/// Compiles the examples of a package, and returns one of them.
pub(crate) fn example(package: &str, name: &str) -> Result<PathBuf> {
    built(package, &format!("examples/{name}"))
}

/// Compiles all tests, programs and examples.
pub(crate) fn build() -> Result<()> {
    compile_and_read(cargo_all("test").args(NO_RUN))?;
    compile_and_read(cargo_all("build").args(PROGRAMS)).map(drop)
}

/// The arguments with which cargo compiles programs on the libraries of the tests.
const PROGRAMS: [&str; 5] = ["--bins", "--examples", "--profile", "test", JSON];

fn built(package: &str, file: &str) -> Result<PathBuf> {
    compile_and_read(cargo_for("build", &[package]).args(PROGRAMS))?;
    let file = target_dir()
        .join("debug")
        .join(format!("{file}{EXE_SUFFIX}"));
    ensure!(file.is_file(), "cargo has not built {}", file.display());
    Ok(file)
}

/// A compiled program with tests.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Tests {
    /// Its package and its name, such as `raftbare-tests paper`.
    name: String,
    pub(crate) package: String,
    program: PathBuf,
    /// The folder of the package, in which tests run.
    folder: PathBuf,
}

/// Compiles the tests of these packages, or of all.
pub(crate) fn tests(packages: &[&str]) -> Result<Vec<Tests>> {
    let messages = compile_and_read(cargo_for("test", packages).args(NO_RUN))?;
    let mut tests = tests_in(&messages)?;
    tests.retain(|tests| packages.is_empty() || packages.contains(&&*tests.package));
    ensure!(!tests.is_empty(), "cargo has built no tests");
    Ok(tests)
}

/// The arguments with which cargo compiles tests, and names their programs on standard output.
pub(crate) const NO_RUN: [&str; 2] = ["--no-run", JSON];

/// The programs in cargo's messages, one message per line.
pub(crate) fn tests_in(messages: &str) -> Result<Vec<Tests>> {
    let mut tests = Vec::new();
    for line in messages.lines() {
        let message: Value = serde_json::from_str(line).context("cargo writes no JSON")?;
        if message["profile"]["test"] != true {
            continue;
        }
        let Some(program) = message["executable"].as_str() else {
            continue;
        };
        let manifest = message["manifest_path"].as_str().map(Path::new);
        let folder = manifest.and_then(Path::parent).context("no manifest")?;
        let package = message["package_id"].as_str().and_then(package_name);
        let package = package.context("a package without a name")?;
        let target = message["target"]["name"].as_str().unwrap_or_default();
        tests.push(Tests {
            name: format!("{package} {target}"),
            package: package.to_owned(),
            program: program.into(),
            folder: folder.to_owned(),
        });
    }
    Ok(tests)
}

/// The name in `path+file:///folder/name#0.1.0` or `path+file:///folder#name@0.1.0`.
fn package_name(id: &str) -> Option<&str> {
    let (path, rest) = id.rsplit_once('#')?;
    match rest.split_once('@') {
        Some((name, _)) => Some(name),
        None => path.rsplit('/').next(),
    }
}

impl Tests {
    /// The program, as cargo would start it.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command
            .current_dir(&self.folder)
            .env("CARGO_MANIFEST_DIR", &self.folder)
            .stdin(Stdio::null());
        command
    }
}

/// Runs the programs one after the other, for tests that want the machine for themselves.
pub(crate) fn run_alone(tests: &[Tests]) -> Result<()> {
    let run = |tests: &Tests| run(&mut tests.command()).with_context(|| tests.name.clone());
    tests.iter().try_for_each(run)
}

/// Runs the programs, one on each core. The output of each is shown when it ends. After a failure, no other one starts.
pub(crate) fn run_all(tests: &[Tests]) -> Result<()> {
    let (waiting, failed) = (Mutex::new(tests.iter()), Mutex::new(None));
    let next = || {
        let is_failed = failed.lock().is_ok_and(|failed| failed.is_some());
        let next = || waiting.lock().ok()?.next();
        if is_failed { None } else { next() }
    };
    let work = || {
        while let Some(tests) = next() {
            if let Err(error) = run_and_show(tests)
                && let Ok(mut failed) = failed.lock()
            {
                failed.get_or_insert(error);
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..cores() {
            scope.spawn(work);
        }
    });
    match failed.into_inner() {
        Ok(None) => Ok(()),
        Ok(Some(error)) => Err(error),
        Err(_) => Err(anyhow!("a thread has panicked")),
    }
}

fn run_and_show(tests: &Tests) -> Result<()> {
    let Tests { name, .. } = tests;
    let output = tests.command().output();
    let output = output.with_context(|| format!("cannot start {name}"))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    println!("{name}:\n{}", text(&output.stdout));
    if !output.status.success() {
        eprintln!("{}", text(&output.stderr));
        bail!("{name} failed ({})", output.status);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_with_tests_are_found_in_the_messages() {
        let message = |id: &str, is_test: bool, program: &str| {
            format!(
                r#"{{"reason":"compiler-artifact","package_id":"path+file:///x/{id}","manifest_path":"/x/core/Cargo.toml","target":{{"name":"paper"}},"profile":{{"test":{is_test}}},"executable":{program}}}"#
            )
        };
        let messages = [
            message("core#raftbare@0.1.4", true, r#""/t/paper-1""#),
            message("raftbare-kv#0.0.0", true, r#""/t/paper-2""#),
            message("core#raftbare@0.1.4", false, r#""/t/program""#),
            message("core#raftbare@0.1.4", true, "null"),
            r#"{"reason":"build-finished","success":true}"#.to_owned(),
        ];
        let found = tests_in(&messages.join("\n")).unwrap();
        let names: Vec<_> = found.iter().map(|tests| &*tests.name).collect();
        assert_eq!(names, ["raftbare paper", "raftbare-kv paper"]);
        assert_eq!(found[0].folder, Path::new("/x/core"));
        assert_eq!(found[1].program, Path::new("/t/paper-2"));
        assert!(tests_in("error: no such package").is_err());
    }

    #[test]
    fn all_locked_packages_build_with_the_rust_of_the_readme() {
        use crate::process::{ask, root};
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
