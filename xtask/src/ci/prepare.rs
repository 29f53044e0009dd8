//! Before the steps run: installs and downloads what they need, or says at once what is missing.

use super::{runner::logs, steps::Step};
use crate::{
    setup::{
        debian::{Found, install},
        tools::Tool,
    },
    util::{
        console,
        process::{ask, cargo, program, root, run, target_dir},
    },
};
use anyhow::{Context, Result, bail, ensure};
use std::fs;

/// Disk space that a whole run takes, in GB.
const SPACE: u64 = 12;

/// The lock files with what is downloaded for the steps.
const MANIFESTS: [&str; 4] = [
    "Cargo.toml",
    "embedded-example/boards/Cargo.toml",
    "tests/bench/Cargo.toml",
    "tests/bench/replica/Cargo.toml",
];

/// Installs and downloads what the steps need. If something is missing, the error names the steps that can run without it.
///
/// Returns a sentence on each optional tool that is missing. If `is_strict`, no tool is optional.
pub(crate) fn prepare(steps: &[&Step], is_strict: bool) -> Result<Vec<String>> {
    check_space()?;
    let mut untested = Vec::new();
    let mut missing = Vec::new();
    let mut packages = Vec::new();
    let mut tools: Vec<Tool> = steps.iter().flat_map(|step| step.tools).copied().collect();
    tools.sort_by_key(|tool| *tool as u8);
    tools.dedup();
    for tool in tools {
        match tool.find() {
            Found::Ready => {}
            Found::Debian(more) => packages.extend(more.into_iter().map(|package| (package, tool))),
            Found::Missing(remedy) if tool.is_optional() && !is_strict => {
                console::note(&remedy);
                untested.push(remedy);
            }
            Found::Missing(remedy) => missing.push((remedy, tool)),
        }
    }
    if !missing.is_empty() {
        let (remedies, tools): (Vec<_>, Vec<_>) = missing.into_iter().unzip();
        bail!("{}{}", remedies.join("\n"), without(steps, &tools));
    }
    if !packages.is_empty() {
        let (names, tools): (Vec<_>, Vec<_>) = packages.into_iter().unzip();
        install(&names).with_context(|| {
            let without = without(steps, &tools);
            format!(
                "cannot install {}. Is there a network?{without}",
                names.join(" ")
            )
        })?;
    }
    for manifest in MANIFESTS {
        let mut fetch = cargo();
        fetch.args(["fetch", "--quiet", "--locked", "--manifest-path", manifest]);
        run(&mut fetch).context("cannot download the libraries. Is there a network? `cargo xtask paper` needs only a few of them")?;
    }
    Ok(untested)
}

/// Says how to run those of the steps that do not need these tools, if there are any.
fn without(steps: &[&Step], tools: &[Tool]) -> String {
    let lacks = |step: &&&Step| step.tools.iter().any(|tool| tools.contains(tool));
    let names: Vec<_> = steps.iter().filter(lacks).map(|step| step.name).collect();
    if names.len() == steps.len() {
        return String::new();
    }
    format!("\nTo run the other steps, add --skip {}", names.join(","))
}

/// Fails if the disk has no room for a run.
fn check_space() -> Result<()> {
    let directory = target_dir();
    fs::create_dir_all(&directory)?;
    // After the first run, most files are only replaced.
    let needed = if logs().exists() { 1 } else { SPACE };
    let free = ask(program("df").arg("-Pk").arg(&directory)).and_then(|text| free_kilobytes(&text));
    let free = free.map_or(SPACE, |kilobytes| kilobytes / 1_000_000);
    ensure!(
        free >= needed,
        "only {free} GB of disk space are free in {}, and all tests need {needed} GB. Free some, or let \
         CARGO_TARGET_DIR name a directory on another disk. `cargo xtask paper` needs 0.5 GB",
        directory
            .strip_prefix(root())
            .unwrap_or(&directory)
            .display()
    );
    Ok(())
}

/// The column `Available` of `df -Pk`.
fn free_kilobytes(text: &str) -> Option<u64> {
    text.lines().nth(1)?.split_whitespace().nth(3)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_without_a_tool_are_named() {
        let steps = ["page", "docs"].map(|name| crate::ci::called(name).next().unwrap());
        assert!(without(&steps, &[Tool::Node]).ends_with(" --skip page"));
        assert_eq!(without(&steps[..1], &[Tool::Node]), "");
    }

    #[test]
    fn free_space_is_read() {
        let text =
            "Filesystem 1024-blocks Used Available Capacity Mounted on\n/dev/vda 100 60 40 60% /\n";
        assert_eq!(free_kilobytes(text), Some(40));
    }
}
