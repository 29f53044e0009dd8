//! `cargo xtask proof`: checks the proof in `tests/proof`, and replays traces of the simulator in its model.

mod bugs;
mod sources;

use crate::{
    setup::{lean::Lean, tools::Tool},
    util::{
        console,
        long::LONG,
        process::{cargo, program, root, run as run_command, shown, target_dir},
    },
};
use anyhow::{Context, Result, bail, ensure};
use clap::{Args, value_parser};
use std::{
    env::{self, consts::EXE_SUFFIX},
    ops::Range,
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Output, Stdio},
    time::Instant,
};

/// Some clusters become idle before their last step, so ten million steps need a few more seeds.
const SEEDS: u64 = 10_080;
const STEPS: u64 = 1_000;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The seeds of the simulated clusters: from A to B, without B [default: 0..10080]
    #[arg(long, value_name = "A..B", value_parser = parse_seeds)]
    seeds: Option<Range<u64>>,
    /// The number of steps for each seed. A step is one call of a node
    #[arg(long, value_name = "N", default_value_t = STEPS, value_parser = value_parser!(u64).range(1..))]
    steps: u64,
    /// Instead, plant bugs in a copy of the core, and check that the traces of each bug are rejected
    #[arg(long)]
    bugs: bool,
}

fn parse_seeds(text: &str) -> Result<Range<u64>, &'static str> {
    let range = text.split_once("..");
    let range = range.and_then(|(start, end)| Some(start.parse().ok()?..end.parse().ok()?));
    let range = range.filter(|it: &Range<u64>| !it.is_empty());
    range.ok_or("expected A..B with A below B, such as 0..100")
}

pub(crate) fn run() -> Result<()> {
    run_with(&Options {
        seeds: None,
        steps: STEPS,
        bugs: false,
    })
}

/// In `cargo xtask test --long`, this replays both the core and the bugs.
pub(crate) fn run_with(options: &Options) -> Result<()> {
    let replay = Replay {
        checker: check_proof()?,
        seeds: options.seeds.clone().unwrap_or(0..SEEDS),
        steps: options.steps,
    };
    if !options.bugs {
        replay.accepts_the_core()?;
    }
    if options.bugs || env::var_os(LONG).is_some() {
        replay.rejects_each_bug()?;
    }
    Ok(())
}

/// Builds every Lean module, and checks the axioms of its declarations. Returns the path of the checker.
fn check_proof() -> Result<PathBuf> {
    Tool::Lean.require()?;
    let lean = Lean::install()?;
    let directory = target_dir().join("proof/sources");
    let modules = sources::copy_lean(&root().join("tests/proof"), &directory)?;
    let lake = |arguments: &[&str]| {
        let mut lake = lean.lake()?;
        run_command(lake.current_dir(&directory).args(arguments).args(&modules))
    };
    lake(&["build", "replay"]).context("the proof in tests/proof does not compile")?;
    lake(&["env", "lean", "--run", "Axioms.lean"])
        .context("the proof must not use `sorry`, `native_decide` or an axiom of its own")?;
    Ok(directory.join(format!(".lake/build/bin/replay{EXE_SUFFIX}")))
}

/// Builds the program that writes traces, with these further arguments for cargo. Returns its path.
fn build_writer(arguments: &[String]) -> Result<PathBuf> {
    let build = [
        "build",
        "--locked",
        "--profile=test",
        "-p",
        "raftbare-traces",
    ];
    run_command(cargo().args(build).args(arguments))?;
    Ok(target_dir().join(format!("debug/raftbare-traces{EXE_SUFFIX}")))
}

/// The checker, and the traces that it gets.
#[derive(Debug)]
struct Replay {
    checker: PathBuf,
    seeds: Range<u64>,
    steps: u64,
}

/// How the two ends of a pipe have ended.
#[derive(Debug)]
struct Piped {
    writer: ExitStatus,
    checker: Output,
}

impl Replay {
    fn accepts_the_core(&self) -> Result<()> {
        let mut writer = self.writer(&build_writer(&[])?);
        let mut checker = program(&self.checker);
        console::command(&format!("{} | {}", shown(&writer), shown(&checker)));
        let start = Instant::now();
        let piped = pipe(&mut writer, &mut checker)?;
        eprintln!("the replay took {} s", start.elapsed().as_secs());
        ensure!(
            piped.writer.success(),
            "the traces end early ({})",
            piped.writer
        );
        ensure!(
            piped.checker.status.success(),
            "the checker has rejected a trace, or a move of the model was never taken. A rejection means that the code breaks \
             a rule of tests/proof/Raft/Model.lean, or that the model lacks a move. `--seeds` repeats it"
        );
        Ok(())
    }

    fn rejects_each_bug(&self) -> Result<()> {
        let core = target_dir().join("proof/core");
        bugs::plant(&root().join("core"), &core)?;
        let paths = serde_json::to_string(&[core])?;
        let writer = build_writer(&["--config".to_owned(), format!("paths={paths}")])?;
        let mut missed = Vec::new();
        for (bug, number) in bugs::ALL.iter().zip(1..) {
            let mut writer = self.writer(&writer);
            writer.arg("--unchecked");
            writer.env(bugs::SWITCH, format!("{number}"));
            let mut checker = program(&self.checker);
            checker.arg("--first").stdout(Stdio::piped());
            let output = pipe(&mut writer, &mut checker)?.checker.stdout;
            let output = String::from_utf8_lossy(&output);
            let rejection = output.lines().find(|line| line.starts_with("rejected: "));
            println!(
                "bug {number}, {}\n  {}",
                bug.what,
                rejection.unwrap_or("not rejected")
            );
            if rejection.is_none() {
                missed.push(number);
            }
        }
        if !missed.is_empty() {
            bail!("the checker has rejected no trace of the bugs {missed:?}: try more `--seeds`");
        }
        Ok(())
    }

    fn writer(&self, path: &Path) -> Command {
        let mut command = program(path);
        command.args([self.seeds.start, self.seeds.end, self.steps].map(|it| it.to_string()));
        command
    }
}

/// Runs `writer | checker`.
fn pipe(writer: &mut Command, checker: &mut Command) -> Result<Piped> {
    let writing = writer.stdout(Stdio::piped()).spawn();
    let mut writing = writing.context("cannot start the writer of traces")?;
    let checking = checker
        .stdin(writing.stdout.take().context("no pipe")?)
        .spawn();
    // The command holds its end of the pipe. While that is open, the writer cannot notice that the checker has ended.
    checker.stdin(Stdio::null());
    let checker = checking
        .context("cannot start the checker")?
        .wait_with_output()?;
    let writer = writing.wait()?;
    Ok(Piped { writer, checker })
}
