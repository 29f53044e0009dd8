//! The tasks of this workspace: `cargo xtask --help`. Each task has a file. `test` runs its steps, which are tasks, too.
//!
//! Exit codes: 0 success, 1 a step failed, 2 wrong usage.

mod areas;
mod bench;
mod bundlers;
mod callgrind;
mod chaos;
mod checksums;
mod chips;
mod compat;
mod coverage;
mod deadline;
mod debian;
mod examples;
mod failover;
mod faults;
mod firmware;
mod fuzz;
mod help;
mod host;
mod javascript;
mod kv;
mod lanes;
mod lints;
mod long;
mod mutants;
mod npm;
mod once;
mod package;
mod panics;
mod paper;
mod pico;
mod prepare;
mod process;
mod readme;
mod recordings;
mod release;
mod released;
mod say;
mod schedule;
mod search;
mod shop;
mod sqlite_bench;
mod stamps;
mod steps;
mod targets;
mod test;
mod toolchain;
mod tools;
mod visualizer;
mod windows;
mod workspace;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand, builder::PossibleValuesParser};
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

/// The tasks. Each is in a group of `help.rs`, or a step of `test`.
#[derive(Debug, Subcommand)]
enum Task {
    /// Run all tests, step by step, as CI does
    #[command(after_help = test::steps())]
    Test(test::Options),
    /// Test the core against the Raft paper: quick, and needs only Rust
    Paper,
    /// Compile all tests and programs for this machine
    Build,
    /// Build the firmware that runs in emulators
    Images,
    /// Build the firmware for the chips that have no emulator, and check its size
    Chips,
    /// Compile the WebAssembly modules, and pack the npm package
    Pack,
    /// Check that the servers compile for Windows; with `--wine`, test them
    Windows(windows::Options),
    /// Restore, recover, move and replace the nodes of a service under its clients
    Faults(faults::Options),
    /// Check the formatting of the Rust code
    Fmt,
    /// Run clippy with and without features; warnings are errors
    Clippy,
    /// Build the documentation, including private items; warnings are errors
    Docs,
    /// Run clippy on the comparison with other servers
    BenchLint,
    /// Run the simulated clusters, the exhaustive searches and the fuzz targets
    Worlds,
    /// Test the library for microcontrollers on this machine
    Embedded,
    /// Run the tests of the core and the tools, and all doc-tests
    #[command(alias = "host")]
    Rust,
    /// Run the same scenarios on this crate, `raftbare` 0.2.2 and `noraft`
    #[command(alias = "peers")]
    Compare,
    /// Run the example programs
    Examples,
    /// Check the core for microcontrollers without atomic operations, or for other targets; installs missing ones
    Targets {
        /// Check for this target (can be repeated)
        #[arg(long = "target", value_name = "TARGET", value_parser = PossibleValuesParser::new(targets::TARGETS))]
        only: Vec<String>,
    },
    /// Check that the core cannot panic on a microcontroller; show its code size and stack
    Panics,
    /// Package the crates, and build sample programs with the packages
    Package,
    /// Run the test suite of the published `raftbare` 0.2.2 against this crate
    #[command(alias = "documented")]
    Compat,
    /// Build the npm package, and test it in Node.js and Chromium
    Npm(npm::Options),
    /// Test the npm package as a client of running servers
    NpmClients,
    /// Test the npm package with each JavaScript bundler (installs several hundred megabytes)
    Bundlers,
    /// Build the visualizer, and serve it on this machine
    Visualizer(visualizer::Options),
    /// Check the types of the visualizer, and run its unit tests
    Page,
    /// Test the visualizer in a browser
    #[command(name = "e2e", alias = "journeys")]
    EndToEnd,
    /// Test the visualizer on running servers and emulated boards
    #[command(name = "e2e-live")]
    EndToEndLive,
    /// Run a cluster of emulated microcontrollers; build or flash firmware
    Firmware(firmware::Options),
    /// Test the firmware in QEMU
    #[command(alias = "boards")]
    FirmwareTest,
    /// Test the Raspberry Pi Pico's firmware on emulated chips
    Pico,
    /// Run the fuzz targets; with `--seconds`, search for new inputs with libFuzzer
    Fuzz(fuzz::Options),
    /// Check the limits for instructions, counted by valgrind
    #[command(alias = "gates")]
    Limits,
    /// Compare times and instructions with other Raft crates, or servers with etcd and hiqlite
    Bench(bench::Options),
    /// Test the servers with killed processes, cut connections and power failures
    Kv,
    /// Kill two key-value servers in turns, with a witness on an emulated board
    KvBoard,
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
    /// Run released programs on today's crates, and mixed clusters of released and current servers
    Released,
    /// Compile released firmware on today's board packages, and run it in emulators
    ReleasedBoards,
    /// Run released JavaScript programs on today's npm package
    ReleasedNpm,
    /// Kill, stop and disconnect real servers and check their answers
    Chaos(chaos::Options),
    /// Show exact numbers of messages, entries and timers
    Counts,
    /// Search all states of a small cluster for violations
    #[command(disable_help_flag = true)]
    Explore {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Show the lines of the core that no test covers
    Coverage,
    /// Change the core in one place at a time, and show which changes no test notices
    Mutants(mutants::Options),
    /// Simulate clusters with random faults
    #[command(disable_help_flag = true)]
    Simulate {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
}

fn main() -> ExitCode {
    let matches = help::grouped(Cli::command()).get_matches();
    let task = match Cli::from_arg_matches(&matches) {
        Ok(cli) => cli.task,
        Err(error) => error.exit(),
    };
    let done = match task {
        Task::Test(options) => test::run(&options),
        Task::Paper => paper::run(),
        Task::Build => workspace::build(),
        Task::Images => firmware::emulated(),
        Task::Chips => chips::run(),
        Task::Pack => npm::pack_all().map(drop),
        Task::Windows(options) => windows::run_with(&options),
        Task::Faults(options) => faults::run(&options),
        Task::Fmt => host::fmt(),
        Task::Clippy => lints::check(),
        Task::Docs => host::docs(),
        Task::BenchLint => host::bench_lint(),
        Task::Worlds => host::worlds(),
        Task::Embedded => host::embedded(),
        Task::Rust => host::tests(),
        Task::Compare => host::compare(),
        Task::Examples => examples::run(),
        Task::Targets { only } if only.is_empty() => targets::strictest(),
        Task::Targets { only } => targets::build(&only),
        Task::Panics => panics::run_all(),
        Task::Package => package::run(),
        Task::Compat => compat::run(),
        Task::Npm(options) => npm::run_with(&options),
        Task::NpmClients => npm::test_clients(),
        Task::Bundlers => bundlers::run(),
        Task::Visualizer(options) => visualizer::run(&options),
        Task::EndToEndLive => visualizer::test_live(),
        Task::Page => visualizer::test_units(),
        Task::EndToEnd => visualizer::test(),
        Task::Firmware(options) => firmware::run(&options),
        Task::FirmwareTest => firmware::tests(),
        Task::Pico => pico::tests(),
        Task::Fuzz(options) => fuzz::run_with(&options),
        Task::Limits => bench::check_limits(),
        Task::Bench(options) => bench::run_with(&options),
        Task::Kv => kv::run(),
        Task::KvBoard => failover::test(),
        Task::Failover(options) => failover::run(&options),
        Task::Release => release::run(),
        Task::Released => released::run(),
        Task::ReleasedBoards => released::boards(),
        Task::ReleasedNpm => released::npm(),
        Task::Chaos(options) => chaos::run(&options),
        Task::Counts => host::counts(),
        Task::Explore { arguments } => search::explore(&arguments),
        Task::Coverage => coverage::run_all(),
        Task::Mutants(options) => mutants::run_with(&options),
        Task::Simulate { arguments } => search::simulate(&arguments),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            say::error(&error);
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_line_is_well_formed() {
        help::grouped(Cli::command()).debug_assert();
    }

    #[test]
    fn every_step_is_a_subcommand_with_all_its_names() {
        let cli = Cli::command();
        for step in steps::STEPS {
            let names = [Some(step.name), step.earlier_name()];
            for name in names.into_iter().flatten() {
                let command = cli.find_subcommand(name);
                let found = command.map(clap::Command::get_name);
                assert_eq!(found, Some(step.name), "subcommand `{name}`");
            }
        }
    }

    #[test]
    fn every_command_is_in_one_group_or_a_step() {
        let cli = Cli::command();
        let grouped: Vec<_> = help::GROUPS.iter().flat_map(|(_, names)| *names).collect();
        for command in cli.get_subcommands() {
            let name = command.get_name();
            let count = grouped.iter().filter(|grouped| **grouped == &name).count();
            let is_step = steps::STEPS.iter().any(|step| step.name == name);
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
