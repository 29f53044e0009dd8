//! [`Stall`] and [`Fault`]: where and why apply is halted. Reports carry both, so they are a wire format.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::codec::format::FormatError;

/// Why an entry was not applied, or a snapshot was not loaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    /// The bytes do not match the types of this binary.
    Unreadable,
    /// The state machine has panicked.
    Panicked,
    /// This node has applied the command at this index, which the cluster has skipped.
    NotSkipped(u64),
    /// The data has this version, which is newer than the binary.
    Newer(u32),
    /// The data has this version, which the binary no longer supports.
    Retired(u32),
    /// [`upgrade`](crate::StateMachine::upgrade) could not decode an older state.
    NoUpgrade {
        /// The version of the stored state.
        stored: u32,
        /// The version of this binary.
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

/// Where and why apply is halted. The node still votes and stores the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[doc(alias("Halt"))]
pub struct Stall {
    /// The index of the entry or snapshot that was not applied.
    pub index: u64,
    /// The reason.
    pub fault: Fault,
}
