//! The tasks of this workspace: `cargo xtask --help`.
//!
//! Exit codes: 0 success, 1 a step failed, 2 wrong usage.
//!
//! Each module imports only from the rows above it:
//!
//! | Module | Purpose |
//! |---|---|
//! | `util`, `help` | child processes, console output, builds of the workspace; the help text |
//! | `setup` | finds and installs toolchains and external tools |
//! | `npm` | builds and tests the npm package |
//! | `firmware` | builds, flashes and emulates the firmware |
//! | `visualizer` | builds, serves and tests the visualizer |
//! | `release` | the files that users install, and the packaged crates |
//! | `site` | the manual, the API documentation, the visualizer and downloads as one static site |
//! | `measure` | benchmarks, code size, coverage, mutation testing |
//! | `checks` | lints, cargo tests, examples, fuzzing, chaos tests |
//! | `compat` | tests against released versions |
//! | `ci` | `test`, whose steps are tasks of the other modules |

mod checks;
mod ci;
mod compat;
mod firmware;
mod help;
mod measure;
#[cfg(all(test, unix))]
mod node_tests;
mod npm;
mod release;
mod setup;
mod site;
mod util;
mod visualizer;

use crate::{
    checks::{chaos, faults, fuzz, host, paper, proof, search, targets, tutorials, windows},
    measure::{bench, coverage, failover, mutants},
    npm::bundlers,
    util::console,
};
use anyhow::Result;
use clap::{
    ArgMatches, Command, CommandFactory, FromArgMatches, Parser, Subcommand,
    builder::PossibleValuesParser,
};
use std::{ffi::OsString, process::ExitCode};

#[derive(Debug, Parser)]
#[command(
    name = "cargo xtask",
    bin_name = "cargo xtask",
    about = "The tasks of the raftbare workspace"
)]
struct Cli {
    #[command(subcommand)]
    task: Task,
}

/// The tasks, apart from the steps of `test` that have no options. `help.rs` puts them in groups.
#[derive(Debug, Subcommand)]
enum Task {
    /// Run the tests for each change, as CI does; with `--long`, all tests
    ///
    /// It first names the system packages that are missing. With XTASK_INSTALL_PACKAGES=1, as root on Debian, it
    /// installs them.
    #[command(after_help = ci::help())]
    Test(ci::Options),
    /// Test the core against the Raft paper: quick, and needs only Rust
    Paper,
    /// Check the proof of the protocol, and replay simulated clusters in its model
    ///
    /// Fails on `sorry`, on `native_decide` and on any axiom beyond Lean's three, if the model cannot explain a step of the
    /// code, or if a move of the model is never taken. It uses the Lean in PATH if that has the pinned version. Otherwise
    /// micromamba installs Lean from conda-forge, which takes 4 GB.
    Proof(proof::Options),
    /// Follow the tutorials of the manual, and check their output
    Tutorials(tutorials::Options),
    /// Check that the workspace compiles for Windows; with `--wine`, test the servers
    Windows(windows::Options),
    /// Restore, recover, move and replace the nodes of a service under client load
    Faults(faults::Options),
    /// Check the core for microcontrollers without atomic operations, or for other targets; installs missing ones
    Targets {
        /// Check for this target (can be repeated)
        #[arg(long = "target", value_name = "TARGET", value_parser = PossibleValuesParser::new(targets::TARGETS))]
        only: Vec<String>,
    },
    /// Build the npm package, and test it in Node.js and Chromium
    Npm(npm::Options),
    /// Test the npm package with each JavaScript bundler (installs several hundred megabytes)
    Bundlers,
    /// Build the visualizer, and serve it on this machine
    Visualizer(visualizer::Options),
    /// Build the manual, the API documentation, the visualizer and downloads as one static site
    ///
    /// The site is in target/site, and works from any web server and under any path. It needs Node.js, and installs mdBook
    /// and the link checker lychee into target/tools. The task then tests the links, and the downloads: the npm package and
    /// the firmware for the Pico.
    Site(site::Options),
    /// Run a cluster of emulated microcontrollers; build or flash firmware
    Firmware(firmware::Options),
    /// Run the fuzz targets; with `--seconds`, search for new inputs with libFuzzer
    Fuzz(fuzz::Options),
    /// Compare times and instructions with other Raft crates, or servers with etcd and hiqlite
    Bench(bench::Options),
    /// Measure the pauses and the speed of two servers with a witness on an emulated board
    ///
    /// Fails if an acknowledged write is lost, if a history is not linearizable, or if a figure misses its goal. It builds
    /// the optimised server, and then takes about 8 minutes, in which the machine should do nothing else. It needs QEMU.
    Failover(failover::Options),
    /// Build all files that users install: the server, the npm package and the firmware
    ///
    /// They are in target/release-files, with their checksums. On two cores this takes about 15 minutes when nothing is
    /// built yet. It needs Node.js, and installs missing targets.
    Release,
    /// Kill, pause and partition real servers, and check their responses
    Chaos(chaos::Options),
    /// Show exact numbers of messages, entries and timers
    Counts,
    /// Search all states of a small cluster for violations
    #[command(disable_help_flag = true)]
    Explore {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Show the lines of the core that no test covers; needs cargo-llvm-cov
    Coverage,
    /// Run mutation tests on the core, and show the mutants that survive
    Mutants(mutants::Options),
    /// Simulate clusters with random faults
    #[command(disable_help_flag = true)]
    Simulate {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
}

fn main() -> ExitCode {
    match run_task_or_step(&cli().get_matches()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            console::error(&error);
            ExitCode::FAILURE
        }
    }
}

fn cli() -> Command {
    help::grouped(ci::add_steps(Cli::command()))
}

fn run_task_or_step(matches: &ArgMatches) -> Result<()> {
    let name = matches.subcommand_name().unwrap_or_default();
    match Cli::from_arg_matches(matches) {
        Ok(cli) => run(cli.task),
        Err(_) if ci::is_step(name) => ci::run_alone(name),
        Err(error) => error.exit(),
    }
}

fn run(task: Task) -> Result<()> {
    match task {
        Task::Test(options) => ci::run(&options),
        Task::Paper => paper::run(),
        Task::Proof(options) => proof::run_with(&options),
        Task::Tutorials(options) => tutorials::run_with(&options),
        Task::Windows(options) => windows::run_with(&options),
        Task::Faults(options) => faults::run(&options),
        Task::Targets { only } if only.is_empty() => targets::strictest(),
        Task::Targets { only } => targets::build(&only),
        Task::Npm(options) => npm::run_with(&options),
        Task::Bundlers => bundlers::run(),
        Task::Visualizer(options) => visualizer::run(&options),
        Task::Site(options) => site::run(&options),
        Task::Firmware(options) => firmware::run(&options),
        Task::Fuzz(options) => fuzz::run_with(&options),
        Task::Bench(options) => bench::run_with(&options),
        Task::Failover(options) => failover::run(&options),
        Task::Release => release::run(),
        Task::Chaos(options) => chaos::run(&options),
        Task::Counts => host::counts(),
        Task::Explore { arguments } => search::explore(&arguments),
        Task::Coverage => coverage::report(),
        Task::Mutants(options) => mutants::run_with(&options),
        Task::Simulate { arguments } => search::simulate(&arguments),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_line_is_well_formed() {
        cli().debug_assert();
    }

    #[test]
    fn steps_and_groups_of_steps_are_subcommands() {
        for name in ["chips", "engines", "fmt", "released-npm"] {
            let matches = cli().try_get_matches_from(["xtask", name]).unwrap();
            let is_step = ci::is_step(matches.subcommand_name().unwrap());
            assert!(is_step, "`{name}` runs no step");
        }
    }

    #[test]
    fn every_command_is_in_one_group_or_a_step() {
        let cli = cli();
        let grouped: Vec<_> = help::GROUPS.iter().flat_map(|(_, names)| *names).collect();
        for command in cli.get_subcommands() {
            let name = command.get_name();
            let count = grouped.iter().filter(|grouped| **grouped == &name).count();
            let is_step = ci::is_step(name);
            assert!(
                count == 1 || count == 0 && is_step,
                "`{name}` is in {count} groups"
            );
        }
        for name in grouped {
            assert!(
                cli.find_subcommand(name).is_some(),
                "no subcommand `{name}`"
            );
        }
    }
}
