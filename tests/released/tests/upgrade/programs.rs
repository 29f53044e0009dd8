//! The key-value servers that `cargo xtask released` has built.

use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

use crate::versions::{Version, built};

/// A key-value server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Program {
    Of(Version),
    /// The server of 0.1.0 on today's core.
    Adapted,
    /// Today's server, which keeps a rollback to 0.1.3 possible.
    TodayInOldFormat,
    /// Today's server with a store in the form of 0.1.0, for a rollback.
    TodayWithRedb,
}

impl Program {
    pub(crate) fn path(self) -> PathBuf {
        match self {
            Self::Of(version) => version.program("KV"),
            Self::Adapted => built("KV_ADAPTED"),
            Self::TodayInOldFormat | Self::TodayWithRedb => Version::Today.program("KV"),
        }
    }

    /// Runs the program until it exits.
    pub(crate) fn run(self, arguments: &[&str]) -> Output {
        let mut command = Command::new(self.path());
        let output = command.args(arguments).stdin(Stdio::null()).output();
        output.expect("the program starts")
    }
}
