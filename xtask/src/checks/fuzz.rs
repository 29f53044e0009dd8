//! `cargo xtask fuzz`: runs the fuzz targets on their corpus with any toolchain, or searches for new inputs with libFuzzer.

use crate::util::process::{ask, cargo, is_installed, program, root, run, target_dir};
use anyhow::{Result, bail};
use clap::{Args, builder::PossibleValuesParser};
use std::{fs, process::Command};

/// The package of the fuzz targets.
const DIRECTORY: &str = "tests/fuzz";

/// The targets, each with its maximum input length.
const TARGETS: [(&str, u32); 4] = [
    ("codec", 256),
    ("node", 600),
    ("replica", 600),
    ("schedule", 900),
];

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Search for new inputs with libFuzzer, for this many seconds per target (needs nightly and cargo-fuzz)
    #[arg(long, value_name = "N")]
    seconds: Option<u32>,
    /// Run only this target
    #[arg(requires = "seconds", value_parser = PossibleValuesParser::new(TARGETS.map(|(name, _)| name)))]
    target: Option<String>,
}

/// Runs the corpus, or libFuzzer if the options ask for it.
pub(crate) fn run_with(options: &Options) -> Result<()> {
    let Some(seconds) = options.seconds else {
        return stable();
    };
    let is_chosen = |name| {
        options
            .target
            .as_deref()
            .is_none_or(|chosen| chosen == name)
    };
    for (name, longest) in TARGETS.into_iter().filter(|&(name, _)| is_chosen(name)) {
        libfuzzer(name, seconds, longest)?;
    }
    Ok(())
}

/// Runs the corpus and a fixed number of seeded inputs, as the step `rust` does.
fn stable() -> Result<()> {
    run(cargo().args(["test", "--locked", "-p", "raftbare-fuzz"]))
}

/// One target under libFuzzer. New inputs go to the target directory, beside those of earlier runs.
fn libfuzzer(name: &str, seconds: u32, longest: u32) -> Result<()> {
    let build = target_dir().join("libfuzzer");
    let corpus = build.join("corpus").join(name);
    fs::create_dir_all(&corpus)?;
    let kept = root().join(DIRECTORY).join("inputs").join(name);
    run(cargo_fuzz()?
        .args(["run", "--fuzz-dir", DIRECTORY, "--features", "libfuzzer"])
        .arg("--target-dir")
        .arg(&build)
        .arg(name)
        .args([corpus, kept])
        .arg("--")
        .arg(format!("-max_total_time={seconds}"))
        .arg(format!("-max_len={longest}")))
}

/// Returns `cargo fuzz` on the nightly compiler that it needs, or an error that says what to install.
fn cargo_fuzz() -> Result<Command> {
    if !is_installed("cargo-fuzz") {
        bail!("cargo-fuzz is missing; install it with `cargo install cargo-fuzz`");
    }
    let is_nightly =
        ask(program("rustc").arg("--version")).is_some_and(|version| version.contains("-nightly"));
    let mut command = if is_nightly {
        cargo()
    } else if ask(program("rustup").args(["run", "nightly", "rustc", "--version"])).is_some() {
        let mut rustup = program("rustup");
        rustup.args(["run", "nightly", "cargo"]);
        rustup
    } else {
        bail!(
            "libFuzzer needs a nightly compiler; with rustup: `rustup toolchain install nightly`"
        );
    };
    command.arg("fuzz");
    Ok(command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_target_is_a_binary_with_kept_inputs() {
        let directory = root().join(DIRECTORY);
        let manifest = fs::read_to_string(directory.join("Cargo.toml")).unwrap();
        assert_eq!(manifest.matches("[[bin]]").count(), TARGETS.len());
        for (name, longest) in TARGETS {
            assert!(manifest.contains(&format!("path = \"fuzz_targets/{name}.rs\"")));
            let inputs = fs::read_dir(directory.join("inputs").join(name)).unwrap();
            for input in inputs
                .flatten()
                .filter(|input| input.file_name() != ".DS_Store")
            {
                let len = input.metadata().unwrap().len();
                assert!(len <= u64::from(longest), "{name}: {len} bytes");
            }
        }
    }
}
