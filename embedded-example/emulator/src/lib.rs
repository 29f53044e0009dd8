//! A cluster of emulated microcontrollers. QEMU runs the firmware; this crate controls the power, the wires and the
//! consoles.
//!
//! `cluster` starts a `machine` for each node and connects them with `wires`. `session` reads commands from a script or
//! the keyboard, and `execute` executes them. On a terminal, `view` collects the events, and `screen` draws them.
//! [`witness`] runs one board for two servers on this machine.
#![cfg(unix)]

mod cluster;
mod command;
mod execute;
mod machine;
mod screen;
mod session;
mod tear;
mod terminal;
mod view;
mod wires;
pub mod witness;

use anyhow::Result;
use clap::Parser;
use std::{path::PathBuf, process::ExitCode};

/// Run a cluster of emulated microcontrollers
#[derive(Debug, Parser)]
#[command(name = "raftbare-emulator")]
struct Options {
    /// Firmware for QEMU's board mps2-an385: an ELF file
    firmware: PathBuf,
    /// Number of microcontrollers, 2 to 5
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(2..=5))]
    nodes: u8,
    /// Run the commands in this file, then exit (can be repeated)
    #[arg(long = "script", value_name = "FILE")]
    scripts: Vec<PathBuf>,
    /// Write the traffic on the wires to this file, for the example `decode` of raftbare-embedded
    #[arg(long, value_name = "FILE")]
    wires: Option<PathBuf>,
    /// Run one witness in place of a cluster, with its flash in this directory
    #[arg(long, value_name = "DIR", conflicts_with_all = ["nodes", "scripts", "wires"])]
    witness: Option<PathBuf>,
}

/// Runs the emulator. Exit codes: 0 success, 1 a script or the cluster failed, 2 wrong usage.
#[must_use]
pub fn main() -> ExitCode {
    match run(&Options::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            for cause in error.chain().skip(1) {
                eprintln!("  because: {cause}");
            }
            ExitCode::FAILURE
        }
    }
}

fn run(options: &Options) -> Result<()> {
    let Options {
        firmware, scripts, ..
    } = options;
    if let Some(dir) = &options.witness {
        return witness::run(firmware, dir);
    }
    let wires = options.wires.as_deref();
    if scripts.is_empty() {
        return session::interactive(firmware, usize::from(options.nodes), wires);
    }
    scripts
        .iter()
        .try_for_each(|script| session::script(firmware, script, wires))
}
