//! [`Failure`]: the error of a subcommand, with its exit code.

use std::fmt;

use raftbare_server::internal::listen::unless_protected;
use raftbare_server::internal::text::one_line;
use raftbare_server::{Problem, Stop};

/// The ways to start a node whose address is not loopback.
pub(crate) const LOOPBACK_ONLY: &str = "raftbare-kv has no TLS, so use a loopback address, or pass --trusted-network if only trusted \
                                        machines can reach the port";

/// Why a subcommand failed: a message for the operator, and an exit code for scripts.
#[doc(alias = "Error")]
#[derive(Debug)]
pub struct Failure {
    pub code: u8,
    pub message: String,
}

impl Failure {
    /// Standard output was closed, as after `| head -1`. The command ends early, and counts as successful.
    pub const UNREAD: u8 = 0;
    /// The request could not be fulfilled.
    pub const FAILED: u8 = 1;
    /// Invalid usage. clap exits with the same code.
    pub const USAGE: u8 = 2;
    /// The store cannot be used, or has failed.
    pub const STORE: u8 = 3;

    pub fn new(code: u8, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
        }
    }

    pub fn failed(message: impl Into<String>) -> Self {
        Self::new(Self::FAILED, message)
    }

    pub fn usage(message: impl Into<String>) -> Self {
        Self::new(Self::USAGE, message)
    }
}

impl From<Stop> for Failure {
    fn from(stop: Stop) -> Self {
        let code = if stop.is_unreadable_data() {
            Self::STORE
        } else {
            stop.exit_code()
        };
        let message = one_line(stop).replace(
            "move that directory aside, and start the node with its peer list, or else with `join` and a node ID that was never used",
            "run `serve` with an --id that was never used, and `add-node`",
        );
        // A witness would advise TLS.
        let advice = unless_protected(false, false).unwrap_or_default();
        Self::new(code, message.replace(advice, LOOPBACK_ONLY))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Failure {}

/// Describes a problem, with a remedy in terms of this binary's subcommands.
pub(crate) fn explain(problem: Problem) -> String {
    match problem {
        Problem::NotJoined => "this node is not a member of a cluster: it waits for `add-node`, or for the node at which `raftbare-kv init` has created a new cluster. If it has had data, check its volume and --data-dir".into(),
        Problem::WitnessAhead { node } => format!("this node lacks log entries that node {node} has committed with the witness, so the cluster waits: start node {node}. If it is lost, `recover` gives up any writes among them"),
        Problem::Troubled { .. } => raftbare_server::Finding::of(problem).to_string(),
        other => other.to_string(),
    }
}
