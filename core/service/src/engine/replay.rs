//! [`Replay`]: keeps a copy of the state up to date, on another thread or on another node.

use alloc::vec::Vec;

use raftbare::replica::Payload;
use serde::{Deserialize, Serialize};

use super::Engine;
use crate::codec::format::{self, FormatError};
use crate::driver::Stall;
use crate::driver::{ReplicatedState as _, command_at};
use crate::raw::RawMachine;
use crate::state::replicated::Replicated;
use crate::state::sessions::Written;

/// Commands that an engine has applied, to be replayed on a copy of its state, usually on another thread.
#[derive(Debug)]
pub struct Replay<P> {
    /// The commands as (index, payload, whether the command is skipped), in log order.
    commands: Vec<(u64, P, bool)>,
    after: u64,
    end: u64,
}

/// An applied entry of an [encoded](Replay::encode) replay. The order of the fields is a wire format.
#[derive(Debug, Serialize, Deserialize)]
struct Record<'a> {
    index: u64,
    /// The number of entries directly before `index` that have no record, because they are not commands.
    omitted: u64,
    is_skipped: bool,
    /// Empty if the entry is not a command.
    #[serde(serialize_with = "format::at_once")]
    command: &'a [u8],
}

/// The result of [`Engine::apply_ahead`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ahead {
    /// The state now has the first entry, which took this many bytes.
    Applied(usize),
    /// The first entry is incomplete.
    NeedsBytes,
    /// Apply is paused, or the state needs a commit. Repeat the call in the next turn.
    Later,
    /// The entry does not continue the state, or has failed. Discard it and all later entries.
    Failed,
}

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Returns the commands that a copy lacks if it has applied the log up to `after`.
    ///
    /// Returns `None` if the copy is up to date, or must first load the snapshot of a [`Job::Load`](super::Job::Load).
    pub fn replay(&self, after: u64) -> Option<Replay<P>> {
        let replica = self.replica();
        let end = self.applied();
        let start = replica.node().log().snapshot_position().index.get();
        let command = |index| {
            let (_, payload) = command_at(replica, index)?;
            Some((index, payload.clone(), self.replicated().skips(index)))
        };
        (start..end).contains(&after).then(|| Replay {
            commands: (after.saturating_add(1)..=end)
                .filter_map(command)
                .collect(),
            after,
            end,
        })
    }

    /// Applies the first entry of another member's [encoded](Replay::encode) replays, although this node's log lacks the entry.
    /// Entries that the state already has are ignored.
    ///
    /// This is safe because the other member has applied the entry, which is therefore committed. The node acknowledges nothing
    /// for the entry, and the entry is not durable: sync the state before the replica gets a snapshot that relies on it.
    pub fn apply_ahead(&mut self, bytes: &[u8]) -> Ahead {
        let (record, rest) = match postcard::take_from_bytes::<Record<'_>>(bytes) {
            Ok(taken) => taken,
            Err(postcard::Error::DeserializeUnexpectedEnd) => return Ahead::NeedsBytes,
            Err(_) => return Ahead::Failed,
        };
        let applied = Ahead::Applied(bytes.len().saturating_sub(rest.len()));
        let first_covered = record.index.saturating_sub(record.omitted);
        if record.index <= self.applied() {
            return applied;
        }
        if first_covered > self.applied().saturating_add(1) || self.stall().is_some() {
            return Ahead::Failed;
        }
        if self.driver.must_wait_to_apply_ahead() {
            return Ahead::Later;
        }
        let command = Some(record.command).filter(|command| !command.is_empty());
        let mark_skipped = |state: &mut Replicated<M>| {
            if record.is_skipped {
                state.skip(record.index, record.command);
            }
        };
        match self.driver.apply_ahead(record.index, command, mark_skipped) {
            true => applied,
            false => Ahead::Failed,
        }
    }
}

impl<P: Payload> Replay<P> {
    /// Returns the last applied index of the copy after the replay.
    pub fn end(&self) -> u64 {
        self.end
    }

    /// Appends the entries to `bytes`, for [`Engine::apply_ahead`] on another node.
    pub fn encode(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
        let commands = self.commands.iter();
        let commands =
            commands.map(|(index, payload, is_skipped)| (*index, payload.as_ref(), *is_skipped));
        let mut previous = self.after;
        // The last record carries the state past entries that are not commands.
        for (index, command, is_skipped) in commands.chain([(self.end, &[][..], false)]) {
            if let Some(omitted) = index.checked_sub(previous.saturating_add(1)) {
                let record = Record {
                    index,
                    omitted,
                    is_skipped,
                    command,
                };
                format::write(&record, bytes)?;
            }
            previous = index;
        }
        Ok(())
    }

    /// Applies the commands, and calls `applied` after each command.
    pub fn run<M: RawMachine>(
        self,
        copy: &mut Replicated<M>,
        mut applied: impl FnMut(&Replicated<M>, u64),
    ) -> Result<(), Stall> {
        self.run_with_outcomes(copy, |copy, index, _| applied(copy, index))
    }

    /// Like [`run`](Self::run), but `applied` also gets the outcome of a write.
    pub fn run_with_outcomes<M: RawMachine>(
        self,
        copy: &mut Replicated<M>,
        mut applied: impl FnMut(&Replicated<M>, u64, Option<&Written>),
    ) -> Result<(), Stall> {
        for (index, payload, is_skipped) in self.commands {
            if is_skipped {
                copy.skip(index, payload.as_ref());
            }
            let result = copy.apply(index, payload.as_ref());
            let written = result.map_err(|fault| Stall { index, fault })?;
            applied(copy, index, written.as_ref());
        }
        Ok(())
    }
}
