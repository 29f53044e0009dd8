//! `cargo xtask mutants`: mutation testing. It changes the core in one place at a time, and checks that a test fails.
//!
//! The tests run in stages, those closest to the file first. A later stage only runs mutants that have survived so far,
//! so most mutants cost little more than a build of the core. A mutant that survives all stages needs a new test, or a
//! reason in `tests/mutants.md`.

use crate::util::process::{cargo, run, target_dir};
use anyhow::Result;
use clap::Args;
use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    path::Path,
    process::Command,
    thread,
    time::Instant,
};

/// Packages, and which tests of theirs.
type Tests<'a> = (&'a [&'a str], &'a [&'a str]);

/// All tests that need no simulated world.
const EXACT: Tests<'_> = (
    &["raftbare", "raftbare-tests"],
    &[
        "--lib",
        "--test=api",
        "--test=codec",
        "--test=counts",
        "--test=hostile",
        "--test=notation",
        "--test=paper",
        "--test=replica",
    ],
);
/// The slowest: scenarios, seeded worlds, and the fuzz targets.
const SIMULATED: Tests<'_> = (
    &["raftbare-sim", "raftbare-fuzz"],
    &["--test=scenarios", "--test=simulation", "--test=stable"],
);

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Files to change, relative to `core/src`, such as `node/follower.rs` or `codec/*.rs`
    #[arg(value_name = "FILE", default_value = "**")]
    files: Vec<String>,
    /// Number of mutants to build and test at a time, each in a copy of the workspace
    #[arg(long, short, value_name = "N", default_value_t = jobs())]
    jobs: usize,
}

/// A mutant keeps about one processor busy.
fn jobs() -> usize {
    thread::available_parallelism().map_or(1, |processors| processors.get().min(4))
}

/// The result of a mutant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum End {
    Killed,
    /// The tests timed out, because the mutant hangs or the machine was too busy.
    TimedOut,
    Survives,
    DoesNotCompile,
}

/// The mutants by name: `core/src/FILE:LINE:COLUMN: WHAT`.
type Ends = BTreeMap<String, End>;

pub(crate) fn run_with(options: &Options) -> Result<()> {
    let tools = target_dir().join("tools");
    run(cargo()
        .args(["install", "--locked", "--quiet", "cargo-mutants", "--root"])
        .arg(&tools))?;
    let path = env::var_os("PATH").unwrap_or_default();
    let path = env::join_paths(
        [tools.join("bin")]
            .into_iter()
            .chain(env::split_paths(&path)),
    )?;
    let nearest: BTreeSet<_> = options.files.iter().map(|it| nearest_test(it)).collect();
    let nearest = Vec::from_iter(nearest);
    let nearest: Tests<'_> = (&["raftbare-tests"], &nearest);
    let directory = target_dir().join("mutants");
    let results = directory.join("mutants.out");
    let mut ends = Ends::new();
    for tests in [nearest, EXACT, SIMULATED] {
        let start = Instant::now();
        check_unchanged(&directory, tests)?;
        // A timeout counts as a kill, so the unchanged tests must stay below it, even while all jobs share the processors.
        let timeout = start.elapsed().as_secs().max(40) * (options.jobs as u64 + 1);
        let mut mutants = mutants(options, &directory, tests);
        mutants.arg(format!("--timeout={timeout}"));
        match ends.is_empty() {
            // The random tests of replicas take longer than all others.
            true => mutants.args(["--", "--", "--skip=chaos"]),
            // Run only the mutants that have survived so far.
            false => mutants.arg("--iterate"),
        };
        let done = run(mutants.env("PATH", &path));
        // The command also fails if mutants survive, which is a result and not an error of this task.
        if !is_complete(&results) {
            return done;
        }
        record_results(&mut ends, &results)?;
        if !ends.values().any(|&end| end == End::Survives) {
            break;
        }
    }
    report(&ends);
    Ok(())
}

/// The quickest test that covers most of a file.
fn nearest_test(file: &str) -> &'static str {
    match file.split(['/', '.']).next() {
        Some("codec") => "--test=codec",
        Some("notation") => "--test=notation",
        Some("replica") => "--test=replica",
        _ => "--test=paper",
    }
}

/// Runs the tests on the unmodified core, where they must pass.
fn check_unchanged(directory: &Path, (packages, tests): Tests<'_>) -> Result<()> {
    let mut test = cargo();
    test.args(["test", "--quiet", "--locked"]).args(tests);
    test.args(packages.iter().flat_map(|it| ["-p", it]));
    run(test.arg("--target-dir").arg(directory.join("unchanged")))
}

/// The command that runs the tests over the mutants.
fn mutants(options: &Options, directory: &Path, (packages, tests): Tests<'_>) -> Command {
    let mut mutants = cargo();
    mutants
        // Each copy has its own target directory.
        .env_remove("CARGO_TARGET_DIR")
        // Most of the time is spent in building: unoptimised, without line numbers, and only these tests.
        .env("CARGO_PROFILE_DEV_DEBUG", "0")
        .args(["mutants", "-p", "raftbare", "--profile", "dev"])
        .args(["--baseline", "skip"])
        .args(tests.iter().map(|it| format!("--cargo-arg={it}")))
        .args(packages.iter().flat_map(|it| ["--test-package", it]))
        .args(["--jobs", &options.jobs.to_string(), "-o"])
        .arg(directory);
    for file in &options.files {
        mutants.args(["-f", &format!("core/src/{file}")]);
    }
    mutants
}

/// Whether a run has come to its end.
fn is_complete(results: &Path) -> bool {
    fs::read_to_string(results.join("outcomes.json"))
        .is_ok_and(|outcomes| !outcomes.contains(r#""end_time": null"#))
}

/// Adds the results of this run. A mutant that was killed once stays killed.
fn record_results(ends: &mut Ends, results: &Path) -> Result<()> {
    for (list, end) in [
        ("caught.txt", End::Killed),
        ("timeout.txt", End::TimedOut),
        ("missed.txt", End::Survives),
        ("unviable.txt", End::DoesNotCompile),
    ] {
        for mutant in fs::read_to_string(results.join(list))?.lines() {
            let known = ends.entry(mutant.to_owned()).or_insert(end);
            *known = end.min(*known);
        }
    }
    Ok(())
}

/// Shows what survives, and for each file the numbers of all, killed, surviving and uncompilable mutants.
fn report(ends: &Ends) {
    let mut files = BTreeMap::<_, [usize; 4]>::new();
    for (mutant, &end) in ends {
        match end {
            End::Survives => println!("survives: {mutant}"),
            End::TimedOut => println!("timed out: {mutant}"),
            End::Killed | End::DoesNotCompile => {}
        }
        let file = mutant.split(':').next().unwrap_or(mutant);
        let file = file.strip_prefix("core/src/").unwrap_or(file);
        files.entry(file).or_default()[end as usize] += 1;
    }
    for (file, ends) in files {
        let [killed, time_is_up, survive, do_not_compile] = ends;
        let (all, killed) = (ends.iter().sum::<usize>(), killed + time_is_up);
        println!("| `{file}` | {all} | {killed} | {survive} | {do_not_compile} |");
    }
}
