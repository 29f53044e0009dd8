//! `cargo xtask bench` compares the core's time and instruction counts with those of similar crates. With `--servers`, it
//! compares the key-value server with etcd; with `--sqlite` and `--sizes`, it measures replicated SQLite. `cargo xtask
//! limits` checks that the instruction counts stay within their limits.
//!
//! Times are ratios within one run, and are meaningful only on an idle machine. Instruction counts are exact, but depend on
//! the toolchain's standard library. All crates share that library, so the limits are fractions of the count of the published
//! crate `raftbare` for the same workload. The limits of [`equal_work`] grow with that crate's count for a commit.

use crate::measure::callgrind::Bench;
use crate::{
    measure::{equal_work, sqlite_bench},
    setup::size_limits::MAY_BE_RAISED,
    util::process::{cargo, program, run, target_dir},
};
use anyhow::{Result, ensure};
use clap::Args;
use std::ffi::OsString;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Compare the key-value server with etcd, which must be installed. It takes about 10 minutes
    #[arg(long, group = "nodes")]
    servers: bool,
    /// Compare replicated SQLite with hiqlite, on Linux. It takes about 5 minutes, after a long build
    #[arg(long, group = "nodes")]
    sqlite: bool,
    /// Run the job queue on SQLite with 2 million jobs, on Linux. It takes about 4 minutes, and 5 GB of disk
    #[arg(long, group = "nodes")]
    sizes: bool,
    /// Measure writes with retry tokens at up to a million sessions, in memory and with SQLite, on Linux. It takes about 10 minutes
    #[arg(long, group = "nodes")]
    tokens: bool,
    /// Further arguments for `--servers`, `--sqlite`, `--sizes` or `--tokens`; `-- --help` lists them
    #[arg(last = true, requires = "nodes")]
    arguments: Vec<OsString>,
}

pub(crate) fn run_with(options: &Options) -> Result<()> {
    match options {
        Options { servers: true, .. } => servers(&options.arguments),
        Options { sqlite: true, .. } => sqlite_bench::compare(&options.arguments),
        Options { sizes: true, .. } => sqlite_bench::sizes(&options.arguments),
        Options { tokens: true, .. } => sqlite_bench::tokens(&options.arguments),
        _ => run_all(),
    }
}

/// Compares three nodes of the key-value server with three nodes of etcd.
fn servers(arguments: &[OsString]) -> Result<()> {
    let build = "build --locked --release -p raftbare-kv -p raftbare-server --bin raftbare-kv --example locks";
    run(cargo().args(build.split(' ')))?;
    let server = target_dir().join("release/raftbare-kv");
    run(cargo()
        .args(["run", "--locked", "--release"])
        .args(["--manifest-path", "tests/bench/servers/Cargo.toml"])
        .arg("--target-dir")
        .arg(target_dir().join("bench-servers"))
        .args(["--", "--raftbare"])
        .arg(server)
        .arg("--locks")
        .arg(target_dir().join("release/examples/locks"))
        .args(arguments))
}

/// Instructions that callgrind has counted.
struct Counted {
    workload: &'static str,
    rounds: u64,
    /// Commands, messages or the like in a round.
    units: u64,
    /// The limit for this crate, as a fraction of the reference's instructions.
    limit: Option<f64>,
}

const fn counted(workload: &'static str, rounds: u64, units: u64, limit: Option<f64>) -> Counted {
    Counted {
        workload,
        rounds,
        units,
        limit,
    }
}

const COUNTED: [Counted; 8] = [
    counted("commit-3", 1_000, 1, Some(0.674)),
    counted("commit-5", 1_000, 1, Some(0.699)),
    counted("commit-7", 1_000, 1, Some(0.711)),
    counted("commit-101", 20, 1, None),
    counted("pipeline-256", 20, 256, Some(0.074)),
    counted("heartbeat", 1_000, 1, Some(0.869)),
    counted("repair", 500, 1, None),
    counted("repair-terms", 50, 1, None),
];

/// Returns the messages per commit: one request and one response for each follower.
const fn messages(voters: u64) -> f64 {
    2.0 * (voters - 1) as f64
}

/// The reference's instructions for a commit of three voters, with the toolchain that the limits of [`equal_work`] are for.
const REFERENCE_COMMIT: f64 = 4_641.0;

/// Prints the instructions of `Replica` and `Engine`, and then the times and instructions of `Node`.
fn run_all() -> Result<()> {
    equal_work::compare()?;
    let program_file = built()?.join("release/raftbare-bench");
    run(program(&program_file).arg("times"))?;
    let bench = Bench::new(program_file)?;
    let crates: Vec<&str> = bench.crates().collect();
    counted_table(&bench, &crates).map(drop)
}

/// Counts the instructions of this crate and of the reference, and fails if a limit is exceeded.
pub(crate) fn check_limits() -> Result<()> {
    let bench = Bench::new(built()?.join("release/raftbare-bench"))?;
    let (first, last) = (bench.crates().next(), bench.crates().last());
    let pair: Vec<&str> = first.into_iter().chain(last).collect();
    let own = counted_table(&bench, &pair)?;
    let count_of = |workload: &str| {
        let place = COUNTED.iter().position(|row| row.workload == workload);
        place
            .and_then(|place| own.get(place))
            .map_or(f64::NAN, |row| row.own)
    };
    let mut exceeded: Vec<String> = own.iter().filter_map(Shares::exceeded).collect();
    let growth = (count_of("commit-101") / messages(101)) / (count_of("commit-3") / messages(3));
    println!("instructions per message, 101 voters to 3: {growth:.2} (limit 1.20)");
    if growth.is_nan() || growth > 1.2 {
        exceeded.push(format!(
            "a message costs {growth:.2} times as much with 101 voters as with 3"
        ));
    }
    let terms = count_of("repair-terms") / count_of("repair");
    println!("a repair after 1,000 more terms: {terms:.2} (limit 1.15)");
    if terms.is_nan() || terms > 1.15 {
        exceeded.push(format!(
            "a repair costs {terms:.2} times as much in a log of 1,000 terms"
        ));
    }
    let reference = own
        .first()
        .map_or(REFERENCE_COMMIT, |row| row.own / row.share);
    exceeded.extend(equal_work::check_limits(
        (reference / REFERENCE_COMMIT).max(1.0),
    )?);
    ensure!(
        exceeded.is_empty(),
        "more instructions than the limits allow:\n  {}\n  \
         callgrind shows where they go. {MAY_BE_RAISED} in xtask/src/measure/bench.rs or equal_work.rs",
        exceeded.join("\n  ")
    );
    Ok(())
}

/// Builds the binary, and returns its directory.
fn built() -> Result<PathBuf> {
    let directory = target_dir().join("bench");
    run(cargo()
        .args(["build", "--locked", "--release"])
        .args(["--manifest-path", "tests/bench/Cargo.toml"])
        .arg("--target-dir")
        .arg(&directory))?;
    Ok(directory)
}

/// Instructions of this crate for one unit of a row, relative to the other crates.
struct Shares {
    unit: String,
    own: f64,
    share: f64,
    limit: Option<f64>,
}

impl Shares {
    /// The error message, if the share is over its limit.
    fn exceeded(&self) -> Option<String> {
        let limit = self.limit?;
        let Self { unit, share, .. } = self;
        let is_within = *share <= limit;
        (!is_within).then(|| format!("{unit}: {share:.3} of the reference, limit {limit:.3}"))
    }
}

/// Counts and shows the instructions of every row. The first crate is the reference, the last is this one.
fn counted_table(bench: &Bench, crates: &[&str]) -> Result<Vec<Shares>> {
    let header: String = crates.iter().map(|name| format!("{name:>16}")).collect();
    println!(
        "{:<28}{header}{:>10}{:>10}",
        "instructions", "share", "limit"
    );
    let mut rows = Vec::new();
    for row in &COUNTED {
        let unit = bench.unit_of(row.workload)?;
        print!("{unit:<28}");
        let mut counts = Vec::new();
        for name in crates {
            let per_unit = bench.per_round(name, row.workload, row.rounds)? / row.units as f64;
            print!("{per_unit:>16.0}");
            counts.push(per_unit);
        }
        let own = counts.last().copied().unwrap_or(f64::NAN);
        let share = own / counts.first().copied().unwrap_or(f64::NAN);
        print!("{share:>10.3}");
        if let Some(limit) = row.limit {
            print!("{limit:>10.3}");
        }
        println!();
        rows.push(Shares {
            unit,
            own,
            share,
            limit: row.limit,
        });
    }
    println!("Share: this crate's part of what the first one takes.");
    Ok(rows)
}

#[cfg(test)]
mod tests {
    use super::Shares;

    fn shares(share: f64) -> Shares {
        Shares {
            unit: "commit".to_owned(),
            own: 1.0,
            share,
            limit: Some(0.5),
        }
    }

    #[test]
    fn a_ratio_that_is_over_its_limit_or_not_a_number_is_reported() {
        assert_eq!(shares(0.5).exceeded(), None);
        let told = "commit: 0.501 of the reference, limit 0.500";
        assert_eq!(shares(0.501).exceeded().as_deref(), Some(told));
        assert!(shares(f64::NAN).exceeded().is_some());
        let without = Shares {
            limit: None,
            ..shares(9.0)
        };
        assert_eq!(without.exceeded(), None);
    }
}
