//! [`ReplicatedState`], to which a driver applies commands, and [`Event`], with which it reports.

use alloc::vec::Vec;

use raftbare::replica::{Envelope, ReadTicket, Ticket};
use raftbare::{ClusterConfig, LogPosition, NodeId};

use super::fault::Fault;
use crate::codec::format::FormatError;

/// A state that follows from the commands in the log, in bytes.
pub trait ReplicatedState {
    /// The result of a command, beside the new state.
    type Outcome;
    type Error: Into<Fault>;

    /// Applies the command at this index of the log.
    fn apply(&mut self, index: u64, command: &[u8]) -> Result<Self::Outcome, Self::Error>;

    /// Appends the state to `bytes`.
    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError>;

    /// Replaces the state by one that [`save`](Self::save) has written.
    fn load(&mut self, bytes: &[u8]) -> Result<(), Self::Error>;

    /// Returns whether the command at this index will not be run.
    fn skips(&self, _index: u64) -> bool {
        false
    }

    /// Returns whether some members could not read a snapshot of this state yet.
    fn is_ahead(&self) -> bool {
        false
    }
}

/// Something that has happened, or must happen at once.
#[derive(Debug)]
pub enum Event<'a, S: ReplicatedState, P> {
    /// Send this to a node. It can get lost.
    Send(NodeId, Envelope<'a, P>),
    /// A committed command was applied.
    Applied {
        position: LogPosition,
        /// The proposal of this node, if it is one.
        ticket: Option<Ticket>,
        outcome: S::Outcome,
        /// The new state.
        state: &'a S,
    },
    /// See [`raftbare::replica::Output::ConfigCommitted`].
    ConfigCommitted {
        position: LogPosition,
        config: ClusterConfig,
        ticket: Option<Ticket>,
    },
    /// See [`raftbare::replica::Output::Rejected`].
    Rejected(Ticket),
    /// See [`raftbare::replica::Output::Unknown`].
    Unknown(Ticket),
    /// The read can be answered as soon as the state [has](super::Driver::applied) all entries that the replica has given out.
    ReadReady(ReadTicket),
    /// See [`raftbare::replica::Output::ReadLost`].
    ReadLost(ReadTicket),
}
