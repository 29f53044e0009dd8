//! Counts instructions with callgrind.

use crate::{
    setup::tools::Tool,
    util::process::{ask, program, target_dir},
};
use anyhow::{Context, Result};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// The binary of `tests/bench`, with its crates and workloads.
pub(crate) struct Bench {
    program: PathBuf,
    /// The list that the program prints: one crate or workload per line.
    list: String,
}

impl Bench {
    /// Queries the binary for its crates and workloads. Installs valgrind if it is missing and can be installed.
    pub(crate) fn new(file: PathBuf) -> Result<Self> {
        Tool::Valgrind.require()?;
        let list =
            ask(program(&file).arg("list")).context("the program does not list its crates")?;
        Ok(Self {
            program: file,
            list,
        })
    }

    /// Returns the crates: the reference first, this crate last.
    pub(crate) fn crates(&self) -> impl Iterator<Item = &str> {
        self.named("crate")
            .filter_map(|words| words.get(1).copied())
    }

    /// The unit of a workload.
    pub(crate) fn unit_of(&self, workload: &str) -> Result<String> {
        let unit = self
            .named("workload")
            .find(|words| words.get(1) == Some(&workload))
            .and_then(|words| words.get(2).map(|unit| (*unit).to_owned()));
        unit.with_context(|| format!("no workload {workload}"))
    }

    fn named(&self, what: &'static str) -> impl Iterator<Item = Vec<&str>> {
        let lines = self
            .list
            .lines()
            .map(|line| line.split('\t').collect::<Vec<_>>());
        lines.filter(move |words| words.first() == Some(&what))
    }

    /// Returns the instructions per round, from the extra cost of a run with twice as many rounds.
    pub(crate) fn per_round(&self, library: &str, workload: &str, rounds: u64) -> Result<f64> {
        let once = self.count(library, workload, rounds)?;
        let twice = self.count(library, workload, 2 * rounds)?;
        Ok(twice.saturating_sub(once) as f64 / rounds as f64)
    }

    /// The instructions of one run.
    fn count(&self, library: &str, workload: &str, rounds: u64) -> Result<u64> {
        let name = format!("callgrind.{}.{workload}", library.replace(' ', "-"));
        let file = target_dir().join("bench").join(name);
        let mut valgrind = program("valgrind");
        valgrind
            .args(["--tool=callgrind", "--quiet"])
            .arg(format!("--callgrind-out-file={}", file.display()))
            .arg(&self.program)
            .args(["play", library, workload, &rounds.to_string()]);
        ask(&mut valgrind)
            .with_context(|| format!("callgrind of {workload} on {library} failed"))?;
        read_total(&file)
    }
}

/// One call of a measured function.
pub(crate) struct Call {
    /// The line that the program has printed for this call.
    pub(crate) line: String,
    pub(crate) instructions: u64,
}

/// Runs a program that prints one line for each call of `function`, and counts the instructions within each call.
pub(crate) fn count_calls(file: &Path, function: &str) -> Result<Vec<Call>> {
    Tool::Valgrind.require()?;
    let directory = target_dir().join("bench/calls");
    // The dumps of an earlier run must not stand in for missing ones.
    if directory.exists() {
        fs::remove_dir_all(&directory)?;
    }
    fs::create_dir_all(&directory)?;
    let dump = directory.join("callgrind");
    // callgrind counts each byte of a `rep movsb` as an instruction, so the C library must copy with vector loops.
    let tunables =
        "glibc.cpu.x86_rep_movsb_threshold=0x40000000:glibc.cpu.x86_rep_stosb_threshold=0x40000000";
    let lines = ask(program("valgrind")
        .env("GLIBC_TUNABLES", tunables)
        .args(["--tool=callgrind", "--quiet"])
        .arg(format!("--zero-before={function}"))
        .arg(format!("--dump-after={function}"))
        .arg(format!("--callgrind-out-file={}", dump.display()))
        .arg(file))
    .with_context(|| format!("callgrind failed: run {} alone to see why", file.display()))?;
    let calls = lines.lines().zip(1_u32..).map(|(line, number)| {
        Ok(Call {
            line: line.to_owned(),
            instructions: read_total(&dump.with_extension(number.to_string()))?,
        })
    });
    calls.collect()
}

fn read_total(file: &Path) -> Result<u64> {
    let counted =
        fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
    instructions_in(&counted).with_context(|| format!("no count in {}", file.display()))
}

/// Parses the total from callgrind's output.
fn instructions_in(counted: &str) -> Option<u64> {
    let line = counted
        .lines()
        .find_map(|line| line.strip_prefix("totals: "))?;
    line.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::instructions_in;

    #[test]
    fn the_instruction_total_is_parsed() {
        let counted = "# callgrind format\nevents: Ir\nsummary: 17\n\nfn=(1)\n+3 4\ntotals: 4711\n";
        assert_eq!(instructions_in(counted), Some(4711));
        assert_eq!(instructions_in("summary: 17\n"), None);
    }
}
