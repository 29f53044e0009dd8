//! [`Stop`]: the fatal errors of a node.

use core::fmt;

/// A fatal error. The node must not continue: restart it from its store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
#[doc(alias("Fatal"))]
pub enum Stop {
    /// The state machine could not decode the committed command at this index.
    UnreadableCommand(u64),
    /// The state machine could not decode or encode a snapshot.
    UnreadableSnapshot,
    /// A batch was not stored.
    StoreFailed,
    /// The data has this version, which is below `OLDEST_VERSION`.
    Retired(u32),
    /// `upgrade` could not decode the state of an older version.
    NoUpgrade {
        /// The version of the stored state.
        stored: u32,
        /// The version of this binary.
        program: u32,
    },
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnreadableCommand(index) => write!(
                f,
                "this binary cannot read the committed command {index}, or write its answer. If a command has changed, undo \
                 that, and append a variant such as `AddV2`. An answer cannot have serde's `flatten`. Or the data belongs to a \
                 newer binary, or to another service"
            ),
            Self::UnreadableSnapshot => f.write_str(
                "this binary cannot read or write a snapshot of its state. If the type of the state has changed, raise \
                 `VERSION` and implement `upgrade`. Or the data belongs to a newer binary, or to another service, or was \
                 written with a serde attribute for JSON",
            ),
            Self::Retired(version) => write!(
                f,
                "the data is of version {version}, which is below `OLDEST_VERSION`: first upgrade all nodes to a binary \
                 that still supports version {version}"
            ),
            Self::NoUpgrade { stored, program } => write!(
                f,
                "this binary of version {program} cannot read the state of version {stored}: let `upgrade` read it"
            ),
            Self::StoreFailed => {
                f.write_str("the store has failed: restart this node when its disk works again")
            }
        }
    }
}

impl core::error::Error for Stop {}
