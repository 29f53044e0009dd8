//! Applies the queued outputs of a replica to the state machine, and responds to clients.

use alloc::format;

use raftbare::replica::Ticket;
use raftbare::{LogIndex, LogPosition};

use super::clients::RawViolation;
use super::owned_output::OwnedOutput;
use super::{Command, ReplicaServer};
use crate::integration::Answer;

impl<P: Command> ReplicaServer<P> {
    /// Executes the next queued output. Returns whether that has changed the state.
    pub(super) fn apply_queued(&mut self) -> Result<bool, RawViolation> {
        let next_index = self.state.applied + LogIndex::new(1);
        while let Some(next) = self.apply_queue.pop_front() {
            match next {
                OwnedOutput::Loaded(state) => {
                    self.state = state;
                    self.counters.loaded += 1;
                    return Ok(true);
                }
                OwnedOutput::Apply(position, ..) | OwnedOutput::Config(position, _)
                    if next_index < position.index =>
                {
                    // Entries such as a leader's no-op have no output.
                    self.apply(next_index, None)?;
                    self.apply_queue.push_front(next);
                    return Ok(true);
                }
                OwnedOutput::Apply(position, command, ticket) => {
                    self.apply(position.index, command)?;
                    self.monitor
                        .applied
                        .extend(command.map(|it| (position, it)));
                    self.record_outcome(position, command, ticket)?;
                    return Ok(true);
                }
                OwnedOutput::Config(position, ticket) => {
                    self.apply(position.index, None)?;
                    self.record_outcome(position, None, ticket)?;
                    return Ok(true);
                }
                OwnedOutput::AppliedThrough(index) => {
                    if self.state.applied < index {
                        self.apply_queue.push_front(next);
                        self.apply(next_index, None)?;
                        return Ok(true);
                    }
                }
                other => self.respond(&other)?,
            }
        }
        Ok(false)
    }

    /// Records the answer for the client of the applied entry at `position`.
    fn record_outcome(
        &mut self,
        position: LogPosition,
        command: Option<u64>,
        ticket: Option<Ticket>,
    ) -> Result<(), RawViolation> {
        let answer = ticket.map(|_| Answer::Committed(position));
        self.counters.committed += u64::from(answer.is_some());
        self.answers.extend(answer);
        self.clients.applied(position, command, ticket)
    }

    fn apply(&mut self, index: LogIndex, command: Option<u64>) -> Result<(), RawViolation> {
        let applied = self.state.applied;
        if index != applied + LogIndex::new(1) {
            let detail = format!("{index} is returned after {applied}");
            return Err(("A command is applied once, in its order", detail));
        }
        self.state.apply(index, command);
        self.answers.push_back(Answer::Applied(index, command));
        Ok(())
    }

    /// Returns the outcome of a proposal or read to its client.
    fn respond(&mut self, output: &OwnedOutput) -> Result<(), RawViolation> {
        let snapshot = self.replica.as_ref().and_then(|it| it.snapshot());
        let snapshot = snapshot.map_or(LogIndex::ZERO, |it| it.position().index);
        match *output {
            OwnedOutput::Rejected(ticket) => {
                self.counters.rejected += 1;
                self.answers.push_back(Answer::Rejected(ticket.position()));
                self.clients.rejected(ticket)
            }
            OwnedOutput::Unknown(ticket) => {
                self.counters.unknown += 1;
                self.clients.unknown(ticket, snapshot)
            }
            OwnedOutput::ReadReady(ticket) => {
                let bound = self.clients.read_ready(ticket)?;
                let seen = self.state.applied;
                self.answers.push_back(Answer::Read { bound, seen });
                Ok(())
            }
            OwnedOutput::ReadLost(ticket) => self.clients.read_lost(ticket, self.leader_term()),
            _ => Ok(()),
        }
    }
}
