//! The part of the checker that remembers the proposals of clients, and checks the answers that they get.

use alloc::format;

use raftbare::{Event, LogPosition, NodeId, ReadStatus};

use super::{Checker, Verdict, violation};
use crate::integration::Answer;

impl Checker {
    /// A client's command was accepted at `position`. (If the only voter crashes before its term is stored, it may use
    /// a position again.)
    pub fn note_proposed(&mut self, position: LogPosition, command: u64) {
        self.proposed.insert(position, command);
    }

    /// A message contains a command with an entry: it must be the one that was proposed there.
    pub fn check_carried(&self, from: NodeId, position: LogPosition, command: u64) -> Verdict {
        let proposed = self.proposed.get(&position).copied();
        if proposed == Some(command) {
            Ok(())
        } else {
            violation(
                "A command is sent as proposed",
                format!("{from} sends {command} at {position}, {proposed:?} was proposed"),
            )
        }
    }

    /// The events of a node must be true. These disks lose no stored data, so a report of lost data is a violation.
    pub fn check_event(&self, id: NodeId, event: Event) -> Verdict {
        match event {
            Event::ConfigCommitted(position)
                if position.index.get() > self.base_index
                    && self.committed_at(position.index).map(|it| it.position)
                        != Some(position) =>
            {
                violation("Committed is final", format!("{id}: {event}"))
            }
            Event::FollowerLostTail(_) | Event::LeaderLacksCommits => {
                violation("Stored stays", format!("{id}: {event}"))
            }
            _ => Ok(()),
        }
    }

    /// The answers to clients must agree with the committed entries.
    pub fn check_answer(&self, id: NodeId, answer: Answer) -> Verdict {
        let committed = |index| self.committed_at(index).map(|known| known.position);
        match answer {
            Answer::Applied(index, _) if index.get() <= self.base_index => Ok(()),
            Answer::Applied(index, command) => {
                let position = committed(index);
                let stored = position.and_then(|at| self.stored.get(&(at.index, at.term)));
                match stored {
                    Some((_, content)) if content.command == command => Ok(()),
                    _ => violation(
                        "Applied is what was committed",
                        format!("{id} applies {command:?} at {position:?}, stored is {stored:?}"),
                    ),
                }
            }
            Answer::Committed(position) if committed(position.index) != Some(position) => {
                violation(
                    "Committed is final",
                    format!(
                        "{id} reports {position} as committed, but {:?} is committed",
                        committed(position.index)
                    ),
                )
            }
            Answer::Rejected(position) if !self.can_never_commit(position) => violation(
                "Rejected is final",
                format!(
                    "{id} reports {position} as rejected, but {:?} is committed",
                    committed(position.index)
                ),
            ),
            Answer::Committed(_) | Answer::Rejected(_) => Ok(()),
            Answer::Read { bound, seen } => Self::check_read(id, bound, ReadStatus::Ready(seen)),
        }
    }

    /// Returns whether the entry at this position can never be committed: another entry is committed at its index, or an
    /// entry of a later term is committed before it (§5.4.2).
    fn can_never_commit(&self, position: LogPosition) -> bool {
        match self.committed_at(position.index) {
            Some(known) => known.position != position,
            None => {
                let last = self.committed.last();
                last.is_some_and(|last| last.position.term > position.term)
            }
        }
    }
}
