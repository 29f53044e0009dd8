//! `cargo xtask failover` and `kv-board`: two key-value servers, with a witness on an emulated board.

use crate::{
    firmware,
    setup::tools::Tool,
    util::{
        process::{self, cargo, program, target_dir},
        workspace,
    },
};
use anyhow::{Result, ensure};
use clap::Args;
use std::{
    path::{self, Path, PathBuf},
    process::Command,
};

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Kill the leader and the follower alternately, this many times; 0 skips the measurement
    #[arg(long, default_value_t = 200)]
    kills: u64,
    /// Compare the speed with that of three servers, this many times; 0 skips the measurement
    #[arg(long, default_value_t = 5)]
    rounds: u64,
    /// A directory on the disk to measure [default: the system's temporary directory]
    #[arg(long)]
    dir: Option<PathBuf>,
}

/// Measures optimised servers, and fails if a figure misses its goal.
pub(crate) fn run(options: &Options) -> Result<()> {
    let board = board()?;
    let build = "build --locked --release -p raftbare-kv --bin raftbare-kv --example failover";
    process::run(cargo().args(build.split(' ')))?;
    let built = target_dir().join("release");
    let mut command = command(
        &built.join("examples/failover"),
        &built.join("raftbare-kv"),
        &board,
    );
    command.args(["--kills", &options.kills.to_string()]);
    command.args(["--rounds", &options.rounds.to_string()]);
    if let Some(dir) = &options.dir {
        command.arg("--dir").arg(path::absolute(dir)?);
    }
    process::run(&mut command)
}

/// Kills each server once as the leader and once as the follower, without checking timing goals.
pub(crate) fn test() -> Result<()> {
    let board = board()?;
    let (example, server) = (workspace::example("failover")?, workspace::kv_server()?);
    process::run(command(&example, &server, &board).args(["--kills=4", "--rounds=0", "--any-time"]))
}

/// Builds the emulator and the firmware.
fn board() -> Result<[PathBuf; 2]> {
    ensure!(
        cfg!(unix),
        "the serial links to the board are pseudo-terminals: run this on Linux or macOS"
    );
    Tool::Qemu.require()?;
    Ok([workspace::emulator()?, firmware::emulated_witness()?])
}

fn command(example: &Path, server: &Path, [emulator, firmware]: &[PathBuf; 2]) -> Command {
    let mut command = program(example);
    command.arg("--server").arg(server);
    command.arg("--emulator").arg(emulator);
    command.arg("--firmware").arg(firmware);
    command
}
