//! [`Admission`]: lets the leader reject a command before it enters the log, for example after a dry run on a copy of
//! the state.
//!
//! If the command is ever committed, it directly follows the last entry of this leader's log. So a dry run after that
//! entry has the same result as the real apply. Only the leader decides, so nodes can have different limits.
//!
//! A runtime can also admit every command, and [mark](Admission::mark) it with the outcome of the dry run. The outcome is then
//! in the log, and stays the same whichever code applies the command later.
//!
//! This is not backpressure: `requests` limits the number of pending requests.

use alloc::vec::Vec;

use raftbare::replica::{Payload, Replica};
use serde::{Deserialize, Serialize};

use super::error::Error;
use super::requests::LeaderRequest;
use crate::driver::command_at;
use crate::state::entry::Entry;
use crate::state::replicated::Replicated;

/// Why admission control has rejected a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Rejection {
    /// The command would make the state too large.
    Full,
    /// The command has panicked in a dry run.
    Panics,
}

/// Admission control: decides on the leader which commands enter the log.
pub trait Admission<M, P> {
    /// Admits or rejects a command.
    fn judge(&mut self, proposal: &Proposal<'_, M, P>) -> Result<(), Rejection>;

    /// Tries a command that [`judge`](Self::judge) has admitted. Its sender gets the error, which can be [`Error::Full`],
    /// [`Error::Panics`], or [`Error::Unreadable`] if the state after the command could not be decoded.
    fn dry_run(&mut self, proposal: &Proposal<'_, M, P>) -> Result<(), Error> {
        let _ = proposal;
        Ok(())
    }

    /// Returns whether the engine calls [`mark`](Self::mark). Where it is always `false`, the program has no code for marks.
    fn marks(&self) -> bool {
        false
    }

    /// Returns a byte to append to an admitted command, from which all nodes learn the outcome of the dry run. The command
    /// can still miss the log, for example because the log already has it.
    fn mark(&mut self, proposal: &Proposal<'_, M, P>) -> Option<u8> {
        let _ = proposal;
        None
    }

    /// Returns `false` while no command may enter the log. Writes then wait, and do not fail.
    fn is_open(&self) -> bool {
        true
    }
}

/// Admits all commands.
impl<M, P> Admission<M, P> for () {
    fn judge(&mut self, _: &Proposal<'_, M, P>) -> Result<(), Rejection> {
        Ok(())
    }
}

/// A command that is about to enter the log.
#[derive(Debug)]
pub struct Proposal<'a, M, P> {
    /// The leader's state, which has not applied the [pending](Self::pending) entries.
    pub state: &'a Replicated<M>,
    /// The leader's replica.
    pub replica: &'a Replica<P>,
    /// The encoded command.
    pub command: &'a [u8],
    entry: Entry<'a>,
}

impl<M, P: Payload> Proposal<'_, M, P> {
    /// Returns the entries that are applied after the state and before the command, each with its index.
    pub fn pending(&self) -> impl Iterator<Item = (u64, &[u8])> {
        let indexes = (self.replica.delivered_index().get()..self.index()).skip(1);
        indexes.filter_map(|index| Some((index, command_at(self.replica, index)?.1.as_ref())))
    }

    /// Returns the index that the command would get.
    pub fn index(&self) -> u64 {
        let last = self.replica.node().log().last_position();
        last.index.get().saturating_add(1)
    }

    /// Returns the payload of the log entry that would hold the command.
    pub fn entry(&self) -> Vec<u8> {
        self.entry.encode().unwrap_or_default()
    }
}

/// A write that admission control has rejected.
pub(super) struct Rejected {
    pub(super) session: u64,
    pub(super) seq: u64,
    pub(super) error: Error,
}

impl From<Rejection> for Error {
    fn from(rejection: Rejection) -> Self {
        match rejection {
            Rejection::Full => Self::Full,
            Rejection::Panics => Self::Panics,
        }
    }
}

/// Returns the command of a write with its [mark](Admission::mark), if it gets one.
pub(super) fn mark<M, P: Payload, A: Admission<M, P>>(
    admission: &mut A,
    (replica, state): (&Replica<P>, &Replicated<M>),
    entry: Entry<'_>,
) -> Option<Vec<u8>> {
    let Entry::Write { command, .. } = &entry else {
        return None;
    };
    // While the log is full, thousands of waiting writes are proposed again in each turn. None of them needs a dry run.
    if replica.refusal(command.len()).is_some() {
        return None;
    }
    let command = *command;
    let proposal = Proposal {
        state,
        replica,
        command,
        entry,
    };
    Some([command, &[admission.mark(&proposal)?]].concat())
}

/// Runs admission control if the request is a write. The state must have applied all commands that the replica has delivered.
pub(super) fn check<M, P>(
    admission: &mut impl Admission<M, P>,
    (replica, state): (&Replica<P>, &Replicated<M>),
    request: &LeaderRequest<'_>,
    time_ms: u64,
) -> Option<Rejected> {
    let &LeaderRequest::Write {
        session,
        seq,
        first_unacked,
        command,
    } = request
    else {
        return None;
    };
    let entry = Entry::Write {
        session,
        seq,
        first_unacked,
        time_ms,
        command,
    };
    let proposal = Proposal {
        state,
        replica,
        command,
        entry,
    };
    let judged = admission.judge(&proposal).map_err(Error::from);
    let error = judged.and_then(|()| admission.dry_run(&proposal)).err()?;
    Some(Rejected {
        session,
        seq,
        error,
    })
}
