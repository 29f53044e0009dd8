//! The servers that `cargo xtask released` has built.

use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

/// The program that an environment variable names.
pub(crate) fn built(variable: &str) -> PathBuf {
    let path = std::env::var_os(variable).map(PathBuf::from);
    path.unwrap_or_else(|| panic!("{variable} is not set: run `cargo xtask released`"))
}

/// A key-value server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Program {
    /// As version 0.1.0 was released.
    Released,
    /// As version 0.1.3 was released: the last one with a runtime of its own.
    Later,
    /// As version 0.1.4 was released: the first one on `raftbare-server`.
    Latest,
    /// The released server on today's core.
    Adapted,
    Today,
    /// Today's server, which keeps the way back open.
    TodayInOldFormat,
    /// Today's server with a store in the released form: the way back.
    TodayWithRedb,
}

impl Program {
    pub(crate) fn path(self) -> PathBuf {
        built(match self {
            Self::Released => "RAFTBARE_KV_0_1_0",
            Self::Later => "RAFTBARE_KV_0_1_3",
            Self::Latest => "RAFTBARE_KV_0_1_4",
            Self::Adapted => "RAFTBARE_KV_ADAPTED",
            Self::Today | Self::TodayInOldFormat | Self::TodayWithRedb => "RAFTBARE_KV_TODAY",
        })
    }

    /// Runs the program to its end.
    pub(crate) fn run(self, arguments: &[&str]) -> Output {
        let mut command = Command::new(self.path());
        let output = command.args(arguments).stdin(Stdio::null()).output();
        output.expect("the program starts")
    }
}
