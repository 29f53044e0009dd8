//! [`ReplicatedState`], to which a driver applies commands, and [`Event`], the output of a turn.

use alloc::vec::Vec;

use raftbare::replica::{ChangeOutcome, Envelope, ReadTicket, Ticket};
use raftbare::{ClusterConfig, LogPosition, NodeId};

use super::fault::Fault;
use crate::codec::format::FormatError;

/// A state that is determined by the commands in the log. Commands and snapshots are bytes.
pub trait ReplicatedState {
    /// The result of applying a command.
    type Outcome;
    /// Why a command or a snapshot was not accepted.
    type Error: Into<Fault>;

    /// Applies the command at this index of the log.
    fn apply(&mut self, index: u64, command: &[u8]) -> Result<Self::Outcome, Self::Error>;

    /// Appends the state to `bytes`.
    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError>;

    /// Replaces the state with bytes that [`save`](Self::save) has written.
    fn load(&mut self, bytes: &[u8]) -> Result<(), Self::Error>;

    /// Returns whether the command at this index is skipped, so that applying it cannot fail.
    fn skips(&self, _index: u64) -> bool {
        false
    }

    /// Returns whether a snapshot of this state would have a version that the cluster has not finalized.
    fn is_ahead(&self) -> bool {
        false
    }

    /// Returns the version of the snapshot from which this state was loaded.
    fn loaded_version(&self) -> u32 {
        0
    }

    /// Returns whether the next command must wait until the runtime has committed the state to its database.
    fn needs_commit(&self) -> bool {
        false
    }
}

/// An output of a turn.
#[derive(Debug)]
pub enum Event<'a, S: ReplicatedState, P> {
    /// Send this message to a node. Delivery may fail.
    Send(NodeId, Envelope<'a, P>),
    /// A committed command was applied.
    Applied {
        /// The position of the entry in the log.
        position: LogPosition,
        /// The ticket, if this node proposed the command.
        ticket: Option<Ticket>,
        /// The result of the command.
        outcome: S::Outcome,
        /// The new state.
        state: &'a S,
    },
    /// See [`raftbare::replica::Output::ConfigCommitted`].
    ConfigCommitted {
        /// The position of the entry in the log.
        position: LogPosition,
        /// The committed configuration.
        config: ClusterConfig,
        /// The outcome, if this node proposed the change.
        outcome: Option<ChangeOutcome>,
    },
    /// See [`raftbare::replica::Output::Rejected`].
    Rejected(Ticket),
    /// See [`raftbare::replica::Output::Unknown`].
    Unknown(Ticket),
    /// The read can be served as soon as the state has [applied](super::Driver::applied) all entries that the replica
    /// has delivered.
    ReadReady(ReadTicket),
    /// See [`raftbare::replica::Output::ReadLost`].
    ReadLost(ReadTicket),
}
