//! [`Failure`]: the error of a subcommand, with its exit code.

use std::fmt;

use raftbare_server::internal::text::one_line;
use raftbare_server::{Error, Stop};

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
        let message = one_line(&stop)
            .replace("`trusted_network`", "--trusted-network")
            .replace("`tls`", "--tls-ca, --tls-certificate and --tls-key");
        Self::new(stop.exit_code(), message)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::failed(error.to_string())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Failure {}
