//! A cluster of emulated microcontrollers. QEMU runs the firmware; this crate controls the power, the wires and the
//! consoles.
//!
//! `qemu` starts a `machine` for each node and connects them with `wires`; `cluster` follows their consoles. `session`
//! reads commands from a `script` or the keyboard, and `execute` executes them. On a terminal, `view` collects the
//! events, and `screen` draws them.
//!
//! `self_test` executes the same scripts on physical boards, and `devices` makes emulated boards look like those.
//! [`witness`] runs one board for two servers on this machine.
#![cfg(unix)]

mod cluster;
mod command;
mod console;
mod devices;
mod execute;
mod machine;
mod node;
mod pty;
mod qemu;
mod screen;
mod script;
mod self_test;
mod session;
mod status;
mod tear;
mod terminal;
mod view;
mod wires;
pub mod witness;

use anyhow::{Context, Result};
use clap::Parser;
use std::{path::PathBuf, process::ExitCode};

/// Run a cluster of emulated microcontrollers
#[derive(Debug, Parser)]
#[command(name = "raftbare-emulator")]
struct Options {
    /// Firmware for QEMU's board mps2-an385: an ELF file
    #[arg(required_unless_present = "self_test")]
    firmware: Option<PathBuf>,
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
    /// Offer the consoles as serial devices in this directory
    #[arg(long, value_name = "DIR", conflicts_with_all = ["scripts", "wires", "witness"])]
    devices: Option<PathBuf>,
    /// Run the scripts on three physical boards, at these serial devices
    #[arg(long, value_name = "DEVICE", num_args = 3, action = clap::ArgAction::Set, requires = "scripts")]
    #[arg(conflicts_with_all = ["firmware", "nodes", "wires", "witness", "devices"])]
    self_test: Vec<PathBuf>,
    /// Write the console output of the self-test to this file
    #[arg(long, value_name = "FILE", default_value = "self-test.log")]
    log: PathBuf,
}

/// Runs the emulator. Exit codes: 0 success, 1 a script or the cluster failed, 2 wrong usage.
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
    if !options.self_test.is_empty() {
        return self_test::run(&options.self_test, scripts, &options.log);
    }
    let firmware = firmware.as_ref().context("the firmware is missing")?;
    if let Some(dir) = &options.devices {
        return devices::run(firmware, usize::from(options.nodes), dir);
    }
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
