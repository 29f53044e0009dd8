//! Request IDs, and the errors with which requests fail.

use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

/// Identifies a request. Unique within the life of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct RequestId(pub(super) u64);

/// Why a request has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// The command is longer than this many bytes. It was not applied, and never will be.
    TooLong(usize),
    /// The command cannot be serialized.
    Unwritable,
    /// Backpressure: too many requests are pending. The request was not submitted, so you can retry it later.
    #[doc(alias("backpressure"))]
    Busy,
    /// No response has arrived in time, or the leader has refused a retry. A command can still be applied later, at most once.
    TimedOut,
    /// The leader has refused the membership change.
    Refused(Refused),
    /// The state machine cannot decode the command, or the state after its dry run. The command has not entered the log.
    Unreadable,
    /// The session of a remote client has expired, or is newer than the backup from which the cluster was restored.
    UnknownSession,
    /// The command needs this version, which the cluster has not finalized. The command has not entered the log.
    NeedsVersion(u32),
    /// This node cannot apply the log, because its binary is too old, or has changed a command. The request was not submitted.
    Outdated,
    /// The state machine could not apply the command, so the cluster has skipped it.
    Skipped,
    /// The leader's admission control has rejected the command, because the state would grow too large.
    Full,
    /// The leader's admission control has rejected the command, because a dry run has panicked.
    Panics,
    /// This node has diverged from the majority, and is quarantined. The request was not submitted.
    Quarantined,
}

impl fmt::Display for Error {
    // Firmware formats only a few known variants. Inlining lets the compiler drop the texts of all others.
    #[cfg_attr(target_os = "none", inline(always))]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLong(max) => write!(f, "the command is longer than {max} bytes"),
            Self::Unwritable => f.write_str("the command cannot be serialized"),
            Self::Busy => f.write_str("too many requests are waiting: try again later"),
            Self::TimedOut => f.write_str(
                "no answer in time: perhaps no majority of the nodes is up, and a write can still be applied later, at \
                 most once",
            ),
            Self::Refused(refused) => refused.fmt(f),
            Self::Unreadable => f.write_str(
                "the cluster cannot read the command: check that its type has no serde `tag`, `untagged` or `serde_json::Value`, \
                 that the cluster runs this service in this version, and that the command is not nested deeper than \
                 MAX_COMMAND_DEPTH",
            ),
            Self::NeedsVersion(version) => write!(
                f,
                "the command needs version {version}: send it when all nodes run that version"
            ),
            Self::Outdated => f.write_str(
                "this node's binary cannot read the data of its cluster: upgrade it if it is older, or else undo its change to a command",
            ),
            // Clients recognize a skip by the words before the comma.
            Self::Skipped => f.write_str(
                "`apply` has failed at this command, so it was skipped: the log of each node has the details",
            ),
            Self::Full => f.write_str("the state is full: remove data from it first"),
            Self::Panics => f.write_str("the state machine has panicked: see the status of the nodes"),
            Self::Quarantined => f.write_str("quarantined"),
            Self::UnknownSession => f.write_str("unknown session: begin a new one"),
        }
    }
}

impl core::error::Error for Error {}

/// A request ID with the result of the request.
pub(super) type Response = (RequestId, Result<Vec<u8>, Error>);

/// Why a membership change is refused. Unlike a timeout, this is the leader's final response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refused {
    /// The node ID belongs to another node, or to a removed node.
    #[doc(alias("NodeIdUsed"))]
    NumberUsed,
    /// The new node has not responded, and was removed again.
    Silent,
    /// The cluster would have no working majority, no members, or too many members.
    Impossible,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NumberUsed => {
                "the node ID belongs to another node, or to one that was removed: use an ID that was never used"
            }
            Self::Silent => {
                "the new node does not answer: check that it is running, and that the members can reach its address"
            }
            Self::Impossible => {
                "the cluster would have no working majority, or too many members: repair or remove failed members first"
            }
        })
    }
}
