//! How a command ends when it does not end well.

use std::fmt;

use raftbare_server::{Problem, Stop};

/// Why, for people, and as an exit code for scripts.
#[derive(Debug)]
pub struct Failure {
    pub code: u8,
    pub message: String,
}

impl Failure {
    /// The reader of the output is gone, as after `| head -1`. The command ends early, and counts as successful.
    pub const UNREAD: u8 = 0;
    /// The request could not be fulfilled.
    pub const FAILED: u8 = 1;
    /// Wrong usage: also clap's code.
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
        Self::new(code, stop.to_string())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Failure {}

/// Returns the text of a problem, with the remedy that this program has.
pub(crate) fn explain(problem: Problem) -> String {
    match problem {
        Problem::NotJoined => "this node is not a member of a cluster: it waits for `add-node`, or for a node with --create-cluster".into(),
        Problem::WitnessAhead { node } => format!("this node lacks writes that node {node} has made with the witness, so the cluster waits: start node {node}. If it is lost, `recover` gives them up"),
        other => other.to_string(),
    }
}
