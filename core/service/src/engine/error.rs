//! The ends of requests.

use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

/// The name of a request, unique in the life of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId(pub(super) u64);

/// Why a request has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// The command has more bytes than this. It was not applied, and never will be.
    TooLong(usize),
    /// The command cannot be written as bytes.
    Unwritable,
    /// Too many requests are waiting. This one was not begun: try again later.
    Busy,
    /// No answer has come in time. A command can still be applied later, at most once.
    TimedOut,
    /// The members cannot change in this way.
    Refused(Refused),
    /// The state machine cannot read the command, so it has not entered the log.
    Unreadable,
    /// The session of a client elsewhere has expired, or is newer than the backup from which the cluster was restored.
    UnknownSession,
    /// The command needs this version, on which the cluster has not agreed. It has not entered the log.
    NeedsVersion(u32),
    /// This node has no state, because its program is too old. The request was not begun.
    Outdated,
    /// The state machine could not apply the command, so the cluster has skipped it.
    Skipped,
    /// The leader has tried the command, and the state would be too large.
    Full,
    /// The leader has tried the command, and has panicked.
    Panics,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLong(max) => write!(f, "the command is longer than {max} bytes"),
            Self::Unwritable => f.write_str("the command cannot be written as bytes"),
            Self::Busy => f.write_str("too many requests are waiting: try again later"),
            Self::TimedOut => f.write_str(
                "no answer in time: perhaps no majority of the nodes is up. The command can still be applied later, at \
                 most once",
            ),
            Self::Refused(refused) => refused.fmt(f),
            Self::Unreadable => f.write_str(
                "the cluster cannot read the command: check that it runs this service in this version, and that the \
                 command is not nested deeper than MAX_COMMAND_DEPTH",
            ),
            Self::NeedsVersion(version) => write!(
                f,
                "the command needs version {version}: send it when all nodes run that version"
            ),
            Self::Outdated => f.write_str("the program of this node is older than the data of its cluster: upgrade it"),
            Self::Skipped => f.write_str(
                "`apply` has failed at this command, so it was skipped: the log of each node has the details",
            ),
            Self::Full => f.write_str("the state is full: remove data from it first"),
            Self::Panics => f.write_str("the state machine has panicked: see the status of the nodes"),
            Self::UnknownSession => f.write_str("unknown session: begin a new one"),
        }
    }
}

impl core::error::Error for Error {}

/// The end of a request.
pub(super) type Response = (RequestId, Result<Vec<u8>, Error>);

/// Why a change of the members is refused for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refused {
    /// The number belongs to another node, or to one that was removed.
    NumberUsed,
    /// The new node has not answered, and was taken out again.
    Silent,
    /// Nobody would be left, or there would be too many members.
    Impossible,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NumberUsed => {
                "the number belongs to another node, or to one that was removed: take a number that was never used"
            }
            Self::Silent => {
                "the new node does not answer: check that it is running, and that the members can reach its address"
            }
            Self::Impossible => {
                "the cluster would have no members, or more than it can have"
            }
        })
    }
}
