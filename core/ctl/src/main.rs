//! `raftbare-ctl`: administers any service on `raftbare-server`. `raftbare-ctl --help`

use std::process::ExitCode;

use clap::Parser;
use raftbare_server::ctl;
use raftbare_server::internal::log::{self, LevelFilter};

/// Administers any service on raftbare-server, through the data directory of one of its nodes
#[derive(Debug, Parser)]
#[command(version, after_help = ctl::EXIT_CODES)]
struct Cli {
    #[command(subcommand)]
    command: ctl::Command,
    /// The level of the log on standard error
    #[arg(long, global = true, default_value = "off", value_parser = log::parse_level, value_name = log::LEVELS, display_order = 990)]
    log_level: LevelFilter,
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    log::subscriber(cli.log_level).init();
    cli.command.run()
}
