//! [`Replicated`]: all that the log determines, which is the user's state and the ledger.

use alloc::vec::Vec;

use crate::driver::ReplicatedState;
use crate::format::{self, FormatError};
use crate::ledger::{Ledger, Written};
use crate::machine::RawMachine;
use crate::predecessor::Predecessor;
use crate::roster::Roster;

/// The first bytes of a snapshot.
const FORMAT: [u8; 2] = [0, 1];

/// Returns the roster in a snapshot, of which the beginning is enough.
pub(crate) fn roster_in(snapshot: &[u8]) -> Option<Roster> {
    let bytes = snapshot.strip_prefix(&FORMAT)?;
    postcard::take_from_bytes(bytes)
        .ok()
        .map(|(roster, _)| roster)
}

/// A state machine with its ledger. Two that have applied the same log are equal, and so are their snapshots.
#[derive(Debug, Clone, Default)]
pub struct Replicated<M> {
    machine: M,
    ledger: Ledger,
    /// Most sessions, if there is a limit.
    max_sessions: Option<usize>,
}

impl<M: RawMachine> Replicated<M> {
    /// Takes a state machine to which no command was applied.
    pub fn new(machine: M) -> Self {
        Self {
            machine,
            ledger: Ledger::default(),
            max_sessions: None,
        }
    }

    /// Limits the number of sessions, in which a state remembers the writes that it has applied.
    pub(crate) fn with_max_sessions(self, max_sessions: Option<usize>) -> Self {
        Self {
            max_sessions,
            ..self
        }
    }

    /// Returns the state.
    pub fn machine(&self) -> &M {
        &self.machine
    }

    /// Returns the cluster time of the newest command.
    pub fn time_ms(&self) -> u64 {
        self.ledger.time_ms()
    }

    /// Returns who is who in the cluster.
    pub fn roster(&self) -> &Roster {
        self.ledger.roster()
    }

    /// Returns whether the sender of a write has moved on to later ones. Such a write gets no answer.
    pub fn is_overtaken(&self, session: u64, number: u64) -> bool {
        self.ledger.open_from(session) > Some(number)
    }

    /// Returns whether the state still has the format of a [`Predecessor`].
    pub fn is_inherited(&self) -> bool {
        M::predecessor_raw().is_some() && self.ledger.is_blank()
    }

    /// Applies an entry of a log that a predecessor can have begun.
    fn succeed(
        &mut self,
        predecessor: &Predecessor<M>,
        index: u64,
        entry: &[u8],
    ) -> Result<Option<Written>, FormatError> {
        let is_inherited = self.is_inherited();
        if (predecessor.owns)(entry) {
            if is_inherited {
                (predecessor.apply)(&mut self.machine, index, entry)?;
            }
            return Ok(None);
        }
        let sessions = is_inherited.then(|| (predecessor.hand_over)(&mut self.machine));
        // The entry comes first, because it brings the time at which the sessions count as used.
        let written = self.ledger.apply(&mut self.machine, index, entry)?;
        sessions
            .into_iter()
            .flatten()
            .for_each(|it| self.ledger.inherit(it));
        self.ledger.keep_sessions(predecessor.max_sessions);
        Ok(written)
    }
}

impl<M: RawMachine> ReplicatedState for Replicated<M> {
    /// The answer to a write, unless its sender has it already.
    type Outcome = Option<Written>;

    fn apply(&mut self, index: u64, command: &[u8]) -> Result<Option<Written>, FormatError> {
        if let Some(predecessor) = M::predecessor_raw() {
            return self.succeed(&predecessor, index, command);
        }
        let written = self.ledger.apply(&mut self.machine, index, command)?;
        if let Some(max) = self.max_sessions {
            self.ledger.keep_sessions(max);
        }
        Ok(written)
    }

    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
        if let Some(predecessor) = M::predecessor_raw()
            && self.is_inherited()
        {
            return (predecessor.save)(&self.machine, bytes);
        }
        bytes.extend_from_slice(&FORMAT);
        format::write(&self.ledger, bytes)?;
        self.machine.save(bytes)
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        if let Some(predecessor) = M::predecessor_raw()
            && !bytes.starts_with(&FORMAT)
        {
            self.ledger = Ledger::default();
            return (predecessor.load)(&mut self.machine, bytes);
        }
        let bytes = bytes.strip_prefix(&FORMAT).ok_or(FormatError)?;
        let (ledger, rest) = postcard::take_from_bytes(bytes).map_err(|_| FormatError)?;
        self.machine.load(rest)?;
        self.ledger = ledger;
        Ok(())
    }

    fn forget_cluster(&mut self) {
        self.ledger.forget_members();
    }
}
