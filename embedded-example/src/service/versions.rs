//! [`Versions`]: the progress of a firmware upgrade, for the tasks of a board.
//!
//! A board takes a snapshot at each compaction, and when a version is finalized. A board that cannot read its snapshot is
//! *outdated*: after a rollback, or when it falls behind during an upgrade and receives a snapshot from an upgraded board.
//!
//! An outdated board has no current state, and its calls return `Error::Outdated`. It still votes and stores entries, but
//! cannot compact its log. If the quorum depends on that board, the cluster accepts at most 96 more commands. Then calls
//! time out until the board is upgraded or another one returns. No acknowledged write is lost.

use core::fmt;

use raftbare::replica::{Payload, Problem};
use raftbare_service::StateMachine;
use raftbare_service::engine::Engine;

use super::error::advise_erase;
use crate::identity::address;

/// A board needs another firmware. The text says what you can do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum VersionProblem {
    /// The cluster cannot finalize the version of this firmware, because the node with this ID runs an older version or
    /// does not respond.
    WaitsFor(u8),
    /// This board votes, but has no current state: it needs a firmware of this version.
    Outdated(u32),
    /// This board votes, but has no current state: its firmware cannot read the command at this index.
    Command(u64),
    /// The node with this ID has one of the two problems above, or has panicked.
    OtherOutdated(u8),
}

// The `Display` of `Problem` would bring the texts of all problems into the firmware.
impl fmt::Display for VersionProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::WaitsFor(id) => write!(
                f,
                "the new version waits for node {id}: install the new firmware there, switch it on, or remove it"
            ),
            Self::Outdated(version) => {
                write!(
                    f,
                    "this node votes, but has no state: install the firmware of version {version}"
                )?;
                advise_erase(f)
            }
            Self::Command(index) => {
                write!(
                    f,
                    "this node votes, but cannot read command {index}: install the firmware that wrote it. A changed \
                     command type must still read old commands"
                )?;
                advise_erase(f)
            }
            Self::OtherOutdated(id) => write!(
                f,
                "node {id} votes, but has no state: its firmware is outdated or has panicked, see its console"
            ),
        }
    }
}

/// The finalized version and the most urgent problem, after the last turn of the node.
#[derive(Clone, Copy)]
pub(super) struct Versions {
    pub(super) agreed: Option<u32>,
    pub(super) problem: Option<VersionProblem>,
}

impl Versions {
    /// The node is not running.
    pub(super) const UNKNOWN: Self = Self {
        agreed: None,
        problem: None,
    };

    pub(super) fn of<M: StateMachine>(engine: &Engine<M, impl Payload>) -> Self {
        let problem = engine.problems().next().and_then(|problem| match problem {
            Problem::NotUpgraded { node, .. } => Some(VersionProblem::WaitsFor(address(node))),
            Problem::Outdated { version } => Some(VersionProblem::Outdated(version)),
            Problem::CommandUnreadable { index } => Some(VersionProblem::Command(index)),
            Problem::MemberStalled { node } => Some(VersionProblem::OtherOutdated(address(node))),
            // `Status` reports panics.
            _ => None,
        });
        Self {
            agreed: engine.is_current().then(|| engine.replicated().version()),
            problem,
        }
    }
}
