//! A production `main`: flags, signals, logging, exit codes and the admin subcommands. This module needs the feature `cli`.
//!
//! ```no_run
//! # use raftbare_server::{Context, StateMachine};
//! # #[derive(Default, serde::Serialize, serde::Deserialize)]
//! # struct Counter(i64);
//! # impl StateMachine for Counter {
//! #     type Command = i64;
//! #     type Answer = i64;
//! #     fn apply(&mut self, add: i64, _: &Context) -> i64 { self.0 += add; self.0 }
//! # }
//! fn main() -> std::process::ExitCode {
//!     raftbare_server::cli::main::<Counter>(|builder| builder)
//! }
//! ```
//!
//! For your own flags, subcommands or tasks, put [`Serve`] and [`ctl::Command`] into your own clap parser.
//!
//! # Shutdown
//!
//! At SIGTERM or Ctrl-C, the node stops being ready. An application that has called `shutdown.requested()` gets ten seconds to
//! return; any other is cancelled. Then a leader hands over, and the node closes its store. After a second signal, or 20 seconds
//! in all, the process exits with 1 and loses no acknowledged write. SIGHUP is ignored.
//!
//! The node obeys the signal even if the cluster cannot serve without it, or if no other server takes over the leadership. It
//! then logs a warning, and still exits with 0.
//!
//! # Logs
//!
//! A missing member or leader is normal during a start or a restart, so it becomes a warning only after 30 seconds. The status
//! and the metrics do not wait. A node warns of an unknown `RAFTBARE_` variable.
//!
//! A separate thread writes the log to standard error. If nobody reads it, 10,000 lines wait, further lines are dropped, and the
//! log later says how many. Each event or panic is one line with escaped control characters, so a client's text cannot forge a line.

// May import `ctl` and the modules before it in `lib.rs`.

mod environment;
mod log;
mod serve;
mod supervisor;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use raftbare_service::StateMachine;

use crate::telemetry::log::{LEVELS, LevelFilter, parse_level, subscriber};
use crate::{Builder, ctl};
pub use serve::Serve;
pub use supervisor::{ApplicationError, Shutdown};

/// Runs a node of this service, or administers its cluster
#[derive(Debug, Parser)]
#[command(after_help = ctl::EXIT_CODES)]
struct Cli {
    #[command(subcommand)]
    command: Command,
    /// The level of the log on standard error
    #[arg(long, global = true, value_parser = parse_level, value_name = LEVELS, display_order = 990)]
    log_level: Option<LevelFilter>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a node
    Serve(Serve),
    #[command(flatten)]
    Admin(ctl::Command),
}

/// Parses the arguments of this process, and runs `serve` or an admin subcommand. `configure` adds the settings that have no
/// flag, such as [`Builder::queries`].
///
/// Call this from a plain `fn main`, without `#[tokio::main]`, and return its result.
pub fn main<M: StateMachine + Send>(configure: impl FnOnce(Builder<M>) -> Builder<M>) -> ExitCode {
    let cli = Cli::parse();
    match cli.command {
        Command::Serve(node) => node.run(configure, async |_, _| Ok(())),
        Command::Admin(command) => {
            if let Some(level) = cli.log_level {
                // The application may have its own subscriber.
                let _ = subscriber(level).try_init();
            }
            command.run_for::<M>()
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn no_two_arguments_conflict() {
        <super::Cli as clap::CommandFactory>::command().debug_assert();
    }

    #[test]
    fn each_subcommand_takes_a_log_level() {
        for line in [
            "app status -d x --log-level warn",
            "app serve -d x --peers y --log-level warn",
            "app --log-level warn serve -d x --peers y",
        ] {
            let cli = <super::Cli as clap::Parser>::try_parse_from(line.split(' ')).unwrap();
            let parsed = format!("{cli:?}");
            assert!(
                parsed.contains("WARN") && !parsed.contains("INFO"),
                "{parsed}"
            );
        }
    }
}
