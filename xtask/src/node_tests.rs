//! What the tasks do without Node.js, and with a version that is too old.
//!
//! Each case runs in a child process whose `PATH` has only mocks. The mock of cargo fails, so nothing is built.

use crate::{cli, npm::install_packages, run_task_or_step};
use anyhow::Result;
use std::{env, fs, os::unix::fs::PermissionsExt, path::Path, process::Command, thread};
use tempfile::TempDir;

/// Makes a test the child process, and has its input.
const INPUT: &str = "RAFTBARE_CHILD_INPUT";

/// The commands that run Node.js, most of them after a build.
const WITH_NODE: [&str; 16] = [
    "visualizer",
    "site",
    "npm",
    "bundlers",
    "page",
    "e2e",
    "released-npm",
    "firefox-npm",
    "test --only page",
    "npm --pack",
    "release",
    "firmware emulate pico-lights",
    "pico",
    "package",
    "released-boards",
    "tutorials",
];

/// Runs the current test in a child process with this version of Node.js, and returns its errors and notes.
fn in_child(input: &str, node: Option<&str>) -> Result<String> {
    let path = TempDir::new()?;
    let mut child = Command::new(env::current_exe()?);
    child
        .args([thread::current().name().unwrap(), "--exact", "--nocapture"])
        .env_clear()
        .env(INPUT, input)
        .env("PATH", path.path())
        .env("CARGO_TARGET_DIR", path.path().join("target"))
        .envs(node.map(|version| ("NODE_VERSION", version)));
    Ok(String::from_utf8(child.output()?.stderr)?)
}

/// In the child process, writes the mocks and returns the input. The parent must not write them: a process that another
/// test starts meanwhile would inherit the open file, and running the mock would then fail.
fn input_of_child() -> Result<Option<String>> {
    let Ok(input) = env::var(INPUT) else {
        return Ok(None);
    };
    let mut mocks = vec![
        ("cargo", "echo 'ran cargo' >&2; exit 1"),
        ("rustc", "exit 1"),
    ];
    if env::var_os("NODE_VERSION").is_some() {
        mocks.push(("node", "echo $NODE_VERSION"));
        mocks.push(("npm", "echo \"ran npm $1\" >&2"));
    }
    for (name, script) in mocks {
        let file = Path::new(&env::var("PATH")?).join(name);
        fs::write(&file, format!("#!/bin/sh\n{script}\n"))?;
        fs::set_permissions(file, fs::Permissions::from_mode(0o755))?;
    }
    Ok(Some(input))
}

fn run_line(line: &str) -> Result<()> {
    run_task_or_step(&cli().get_matches_from(["xtask"].into_iter().chain(line.split(' '))))
}

#[test]
fn a_missing_node_is_reported_before_any_build() -> Result<()> {
    if let Some(line) = input_of_child()? {
        return run_line(&line);
    }
    for line in WITH_NODE {
        let text = in_child(line, None)?;
        assert!(
            text.contains("from nodejs.org, or with your system's"),
            "{line}: {text}"
        );
        assert!(!text.contains("$ "), "{line}: {text}");
    }
    Ok(())
}

#[test]
fn an_old_node_is_refused() -> Result<()> {
    if let Some(line) = input_of_child()? {
        return run_line(&line);
    }
    for (node, works) in [
        ("v9.11.2", false),
        ("v25.9.0", false),
        ("v26.0.0", true),
        ("v100.0.0", true),
    ] {
        let text = in_child("visualizer", Some(node))?;
        assert_eq!(text.contains("ran cargo"), works, "{node}: {text}");
        assert_eq!(
            text.contains("Node.js 26 or newer is needed"),
            !works,
            "{node}: {text}"
        );
    }
    Ok(())
}

#[test]
fn packages_are_installed_again_by_another_version_of_node() -> Result<()> {
    if let Some(directory) = input_of_child()? {
        return install_packages(directory.as_ref());
    }
    let package = TempDir::new()?;
    fs::write(package.path().join("package-lock.json"), "{}")?;
    fs::create_dir(package.path().join("node_modules"))?;
    for (node, installs) in [("v26.0.0", true), ("v26.0.0", false), ("v26.1.0", true)] {
        let text = in_child(package.path().to_str().unwrap(), Some(node))?;
        assert_eq!(text.contains("ran npm ci"), installs, "{node}: {text}");
    }
    Ok(())
}
