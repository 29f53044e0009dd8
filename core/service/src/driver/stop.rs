//! [`Stop`]: the end of a node.

use core::fmt;

/// Why a node has stopped. It must not go on: restart it from what is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Stop {
    /// The state machine could not read the committed command at this index.
    UnreadableCommand(u64),
    /// The state machine could not read or write a snapshot of its state.
    UnreadableSnapshot,
    /// A batch was not stored.
    StoreFailed,
    /// The data is of this version, which is below `OLDEST_VERSION`.
    Retired(u32),
    /// `upgrade` has not read the state of an older version.
    NoUpgrade { stored: u32, program: u32 },
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnreadableCommand(index) => write!(
                f,
                "this program cannot read the committed command {index}: it needs the version that has written it, or \
                 a newer one. Or the data is that of another service"
            ),
            Self::UnreadableSnapshot => f.write_str(
                "this program cannot read or write a snapshot of its state. If the type of the state has changed, raise \
                 `VERSION` and implement `upgrade`. Or the data is that of a newer program, or of another service",
            ),
            Self::Retired(version) => write!(
                f,
                "the data is of version {version}, which is below `OLDEST_VERSION`: first upgrade all nodes with a program \
                 that still supports version {version}"
            ),
            Self::NoUpgrade { stored, program } => write!(
                f,
                "this program of version {program} cannot read the state of version {stored}: let `upgrade` read it"
            ),
            Self::StoreFailed => {
                f.write_str("the store has failed: restart this node when its disk works again")
            }
        }
    }
}

impl core::error::Error for Stop {}
