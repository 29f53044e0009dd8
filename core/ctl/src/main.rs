//! `raftbare-ctl`: administers any service on `raftbare-server`. `raftbare-ctl --help`

use std::process::ExitCode;

use clap::Parser;
use raftbare_server::ctl;

/// Administers any service on raftbare-server, through the data directory of one of its nodes
#[derive(Debug, Parser)]
#[command(version, after_help = ctl::EXIT_CODES)]
struct Cli {
    #[command(subcommand)]
    command: ctl::Command,
}

fn main() -> ExitCode {
    Cli::parse().command.run()
}
