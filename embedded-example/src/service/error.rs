//! [`Error`]: why a call has failed. [`Stop`]: why a node has stopped.

use core::fmt;

use raftbare_service::engine;

use crate::store::{ERASE, OpenError, StoreError};

/// Follows `format yes` in a message, because an application need not have a console.
const OR_TOOL: &str = " or `cargo xtask firmware erase`";

/// Ends a message about a value that does not survive its encoding.
pub(super) const JSON_ATTRIBUTES: &str =
    ". Avoid serde's skip_serializing_if, flatten, tag and untagged";

/// What helps if the answers of earlier writes leave no room in a snapshot.
pub(super) const ANSWER_REMEDIES: &str =
    "shorten the answers, enlarge the store, or let the answers expire in 24 hours of uptime";

/// Ends a message about data that this firmware cannot read.
pub(super) fn advise_erase(f: &mut fmt::Formatter<'_>) -> fmt::Result {
    write!(
        f,
        ". If the data is from another application: {ERASE}{OR_TOOL}"
    )
}

/// Ends a message about a firmware that would change the data.
fn advise_previous_firmware(remedy: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    write!(
        f,
        ", which would change the data: install the previous firmware. {remedy}. Only if old data may get a new meaning, call \
         `accept_changed_data()`"
    )
}

/// The reason why a call has failed.
///
/// | Error | Was the command applied? | What you can do |
/// |---|---|---|
/// | `TooLong`, `Unwritable`, `Unreadable` | no | change the command |
/// | `Refused` | no | change the request: the text says how |
/// | `Busy` | no | try again later |
/// | `NeedsVersion` | no | install the new firmware on all boards |
/// | `Outdated` | no | install the new firmware on this board |
/// | `StateTooLong` | no | remove data from a large state, or enlarge the [store](crate::store::Layout) or the heap: [`Usage`](super::Usage) shows which is full. If the state is small, [old answers](super::Usage#old-answers) take the room |
/// | `Panicked` | no | correct the firmware: see [`Status::panic`](super::Status::panic) |
/// | `TimedOut` | unknown: perhaps later, at most once | read the state before you send it again |
/// | `Excluded` | as for `TimedOut` | call `remove_node` at another node. After that has succeeded, erase this flash and call `replace_node` |
/// | `Removed` | unknown | call at a member |
/// | `Stopped` | unknown | see [`Stop`] |
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// The command has more bytes than this.
    TooLong(usize),
    /// The command cannot be serialized.
    Unwritable,
    /// The membership change is not possible.
    Refused(Refused),
    /// Too many calls are waiting at this node, or its memory is nearly full.
    Busy,
    /// The command would make the state grow beyond its [limits](super::Usage), or its answer has no room. Other commands
    /// still work.
    StateTooLong,
    /// No response has arrived in time, perhaps because no majority of the nodes is up. Or the leader has refused a retry.
    TimedOut,
    /// This node has stopped.
    Stopped(Stop),
    /// The leader cannot deserialize the command: its firmware is older, or the command is nested too deeply. Or the command,
    /// or the state after it, has a serde attribute that works only with JSON.
    Unreadable,
    /// The leader has excluded this node, because its flash was rolled back to older content.
    Excluded,
    /// The command needs this version, which the cluster has not finalized yet.
    /// [`version_problem`](super::Service::version_problem) names the node that it waits for.
    NeedsVersion(u32),
    /// This node has no state, because its firmware is too old. It still votes.
    Outdated,
    /// The command has made a board panic, or this node has no state since a panic.
    Panicked,
    /// The cluster has removed or replaced this node.
    Removed,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLong(max) => engine::Error::TooLong(*max).fmt(f),
            Self::Unwritable => {
                engine::Error::Unwritable.fmt(f)?;
                f.write_str(JSON_ATTRIBUTES)
            }
            Self::Unreadable => {
                f.write_str("cannot decode the command or the state after it: check the leader's version and MAX_COMMAND_DEPTH")?;
                f.write_str(JSON_ATTRIBUTES)
            }
            Self::NeedsVersion(version) => engine::Error::NeedsVersion(*version).fmt(f),
            Self::Outdated => engine::Error::Outdated.fmt(f),
            Self::Excluded => write!(f, "this node {}", crate::lost_data::EXCLUDED),
            Self::Removed => f.write_str("this node was removed from its cluster: try at a member"),
            Self::Refused(refused) => refused.fmt(f),
            Self::Busy => engine::Error::Busy.fmt(f),
            Self::StateTooLong => write!(
                f,
                "the state is full, or old answers fill the snapshot. If the state is small, {ANSWER_REMEDIES} (then \
                 restart one board if needed). If it is large, remove data from it, or enlarge the store or the heap"
            ),
            Self::Panicked => engine::Error::Panics.fmt(f),
            Self::TimedOut => engine::Error::TimedOut.fmt(f),
            Self::Stopped(stop) => write!(f, "this node has stopped: {stop}"),
        }
    }
}

impl core::error::Error for Error {}

impl From<engine::Error> for Error {
    fn from(error: engine::Error) -> Self {
        match error {
            engine::Error::TooLong(max) => Self::TooLong(max),
            engine::Error::Unwritable => Self::Unwritable,
            engine::Error::Unreadable => Self::Unreadable,
            engine::Error::Refused(refused) => Self::Refused(refused.into()),
            engine::Error::Busy => Self::Busy,
            engine::Error::NeedsVersion(version) => Self::NeedsVersion(version),
            engine::Error::Outdated => Self::Outdated,
            engine::Error::Full => Self::StateTooLong,
            engine::Error::Panics => Self::Panicked,
            // Boards have no clients and skip no commands, so only the timeout is left.
            _ => Self::TimedOut,
        }
    }
}

/// The reason why a node cannot be added, replaced or removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refused {
    /// Another board has had the node ID, so the new board must [replace](super::Service::replace_node) it.
    NumberUsed,
    /// The new node does not respond.
    Silent,
    /// No majority would be left, or there would be too many nodes.
    Impossible,
    /// The member to replace still responds.
    Answers,
    /// The new board has the data of another cluster, or of a removed node, or cannot use its store.
    NotBlank,
    /// The cluster has no [ID](super::Members::cluster_id) yet, and another member is off.
    NotUpgraded,
    /// 15 blank boards have joined under this node ID. An attempt during which the blank board restarts can count too.
    TooManyReplacements,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NumberUsed => "another board has had this node ID: use `replace NODE`, or a new node ID",
            Self::Silent => "the new node does not answer: check its power, wires, node ID, firmware and console",
            Self::Answers => "that member still answers: it is replaced already, or the node ID is wrong. To replace it anyway, first type `remove NODE`. After `ok`, swap it for a blank board, and try again",
            Self::NotBlank => "that board has other data, perhaps the last copy: read it. Only if you do not need it, type `format yes` at its own console, and restart it",
            Self::NotUpgraded => "another member is off: start or remove it first",
            Self::TooManyReplacements => "this node ID was replaced 15 times: remove it, and add a new node ID",
            Self::Impossible => "the cluster would have no majority, or more than seven nodes",
        })
    }
}

impl From<engine::Refused> for Refused {
    fn from(refused: engine::Refused) -> Self {
        match refused {
            engine::Refused::NumberUsed => Self::NumberUsed,
            engine::Refused::Silent => Self::Silent,
            engine::Refused::Impossible => Self::Impossible,
        }
    }
}

/// The reason why a node has stopped. Its text says what you can do.
///
/// The node still forwards the frames of the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
#[doc(alias = "fatal")]
pub enum Stop {
    /// The node ID or the [initial cluster](super::Config::first_nodes) is invalid.
    FirstNodes,
    /// The node with this ID is configured with a different initial cluster.
    OtherFirstNodes(u8),
    /// The node with this ID belongs to a bootstrapped cluster, but the store of the stopped node is empty.
    /// [`replace_node`](super::Service::replace_node) at a member ends this stop, without a restart.
    Forgotten(u8),
    /// The store cannot be opened.
    Open(OpenError),
    /// The flash has failed.
    Flash(StoreError),
    /// This firmware cannot read the committed command at this index, and no other node needs its vote.
    Command(u64),
    /// This firmware cannot read or write a snapshot of its state.
    Snapshot,
    /// The data is of this version, which is below [`OLDEST_VERSION`](crate::StateMachine::OLDEST_VERSION).
    Retired(u32),
    /// [`upgrade`](crate::StateMachine::upgrade) cannot read the state of an older firmware.
    NoUpgrade {
        /// The version that has written the state.
        stored: u32,
        /// The version of this firmware.
        program: u32,
    },
    /// The previous firmware had this field or variant at another position, or had a number with another encoding there. The text
    /// is a place in the command or the state, such as `Vehicle::Car` or `Tariff.day_cents`. The data is unchanged, so install the
    /// previous firmware. If the data would keep its meaning, see [`accept_changed_data`](super::Config::accept_changed_data).
    Reordered(&'static str),
    /// This firmware is [new to the board](crate::Board::image_id), and gets another state from the stored commands than the
    /// previous one. Either `apply` was edited, or the state depends on something else than the commands. The data is unchanged,
    /// so install the previous firmware. If the new state is right, see [`accept_changed_data`](super::Config::accept_changed_data).
    Changed,
    /// Somebody has typed `format yes` at the [console](super::Service::console).
    Erased,
}

impl Stop {
    /// Returns whether the store has data that this firmware cannot use, so that it may be erased.
    pub(super) fn has_unusable_data(self) -> bool {
        matches!(
            self,
            Self::Open(_)
                | Self::Command(_)
                | Self::Snapshot
                | Self::Reordered(_)
                | Self::Changed
                | Self::Retired(_)
                | Self::NoUpgrade { .. }
        )
    }
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FirstNodes => f.write_str(
                "call `first_nodes` with one to seven nodes. All node IDs must be from 1 to 15",
            ),
            Self::OtherFirstNodes(id) => write!(
                f,
                "node {id} has another list of first nodes: flash the same firmware to all boards"
            ),
            Self::Forgotten(id) => write!(
                f,
                "this flash is empty, and node {id} belongs to an existing cluster. Has this firmware moved the store? To \
                 remove the old board, type `replace` and this node's ID at a member. To give up the cluster, read its \
                 data, then erase and restart all boards: `format yes`{OR_TOOL}"
            ),
            Self::Open(error @ (OpenError::Blank | OpenError::Store(_))) => error.fmt(f),
            #[cfg(not(feature = "old-stores"))]
            Self::Open(error @ OpenError::OtherLayout) => error.fmt(f),
            Self::Open(error) => write!(f, "{error}{OR_TOOL}"),
            Self::Flash(error) => error.fmt(f),
            Self::Command(index) => {
                write!(f, "cannot read command {index}: install the firmware that wrote it")?;
                advise_erase(f)
            }
            Self::Snapshot => {
                f.write_str(
                    "cannot read or write a snapshot: if the type of the state has changed, raise `VERSION` and \
                     implement `upgrade`",
                )?;
                advise_erase(f)
            }
            Self::Reordered(place) => {
                write!(f, "`{place}` has moved or has another type")?;
                advise_previous_firmware("Only append variants, and convert a state in `upgrade`", f)
            }
            Self::Changed => {
                f.write_str("`apply` is edited or not deterministic")?;
                advise_previous_firmware("Raise `VERSION` for new rules", f)
            }
            Self::Retired(version) => {
                write!(
                    f,
                    "the data is of version {version}, below `OLDEST_VERSION`: first install a firmware that supports \
                     it on all boards"
                )?;
                advise_erase(f)
            }
            Self::NoUpgrade { stored, program } => {
                write!(f, "version {program} cannot read the state of version {stored}: let `upgrade` read it")?;
                advise_erase(f)
            }
            Self::Erased => f.write_str(
                "erased by `format yes`. For a new cluster, erase all boards, then restart them. To join a cluster, \
                 restart this board, and type `replace NODE` or `add NODE` at a member",
            ),
        }
    }
}

impl core::error::Error for Stop {}

impl From<OpenError> for Stop {
    fn from(error: OpenError) -> Self {
        match error {
            OpenError::Store(error) => Self::Flash(error),
            error => Self::Open(error),
        }
    }
}

impl From<StoreError> for Stop {
    fn from(error: StoreError) -> Self {
        Self::Flash(error)
    }
}

impl From<engine::Stop> for Stop {
    fn from(stop: engine::Stop) -> Self {
        match stop {
            engine::Stop::UnreadableCommand(index) => Self::Command(index),
            engine::Stop::Retired(version) => Self::Retired(version),
            engine::Stop::NoUpgrade { stored, program } => Self::NoUpgrade { stored, program },
            // A failure of the flash stops the node before the engine learns of it.
            _ => Self::Snapshot,
        }
    }
}
