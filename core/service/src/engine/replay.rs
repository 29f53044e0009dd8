//! [`Replay`]: keeps a second copy of the state up to date.

use alloc::vec::Vec;

use raftbare::replica::Payload;

use super::Engine;
use crate::driver::Stall;
use crate::driver::{ReplicatedState as _, command_at};
use crate::raw::RawMachine;
use crate::state::replicated::Replicated;

/// Commands that an engine has applied, to be replayed on a copy of its state, usually on another thread.
#[derive(Debug)]
pub struct Replay<P> {
    /// The commands as (index, payload, whether the command is skipped), in log order.
    commands: Vec<(u64, P, bool)>,
    end: u64,
}

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Returns the commands that a copy lacks if it has applied the log up to `after`.
    ///
    /// Returns `None` if the copy is up to date, or must first load the snapshot of a [`Job::Load`](super::Job::Load).
    pub fn replay(&self, after: u64) -> Option<Replay<P>> {
        let (replica, end) = (self.replica(), self.applied());
        let start = replica.node().log().snapshot_position().index.get();
        let command = |index| {
            let (_, payload) = command_at(replica, index)?;
            Some((index, payload.clone(), self.replicated().skips(index)))
        };
        (start..end).contains(&after).then(|| Replay {
            commands: (after.saturating_add(1)..=end)
                .filter_map(command)
                .collect(),
            end,
        })
    }
}

impl<P: Payload> Replay<P> {
    /// Returns the last applied index of the copy after the replay.
    pub fn end(&self) -> u64 {
        self.end
    }

    /// Applies the commands, and calls `applied` after each command.
    pub fn run<M: RawMachine>(
        self,
        copy: &mut Replicated<M>,
        mut applied: impl FnMut(&Replicated<M>, u64),
    ) -> Result<(), Stall> {
        for (index, payload, is_skipped) in self.commands {
            if is_skipped {
                copy.skip(index, payload.as_ref());
            }
            let result = copy.apply(index, payload.as_ref());
            result.map_err(|fault| Stall { index, fault })?;
            applied(copy, index);
        }
        Ok(())
    }
}
