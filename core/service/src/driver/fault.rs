//! [`Fault`]: the reasons why a state cannot follow the log.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::codec::format::FormatError;

/// The reason why an entry was not applied, or a snapshot not loaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    /// The bytes do not match the types of this program.
    Unreadable,
    Panicked,
    /// This node has applied the command at this index, which the cluster has skipped.
    NotSkipped(u64),
    /// The data is of this version, which is above that of the program.
    Newer(u32),
    /// The data is of this version, which the program no longer supports.
    Retired(u32),
    /// [`upgrade`](crate::StateMachine::upgrade) has not read an older state.
    NoUpgrade {
        stored: u32,
        program: u32,
    },
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreadable => FormatError.fmt(f),
            fault => write!(f, "the state cannot follow the log: {fault:?}"),
        }
    }
}

impl core::error::Error for Fault {}

impl From<FormatError> for Fault {
    fn from(_: FormatError) -> Self {
        Self::Unreadable
    }
}

/// The entry before which a state waits. Its node still votes and stores the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stall {
    pub index: u64,
    pub fault: Fault,
}
