//! One turn of an [`Engine`]: requests go to the leader, committed commands are applied, and answers leave.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::Payload;

use super::admission::{self, Admission, Vetoed};
use super::error::{Error, RequestId};
use super::frame::{Frame, Packet};
use super::members::{Change, NodeInfo, Progress, half_removed};
use super::requests::Ask;
use super::retry::Probe;
use super::{Engine, Output, Stop};
use crate::driver::Event;
use crate::raw::RawMachine;
use crate::state::entry::Entry;
use crate::state::sessions::{RECEIPT, Written};

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Takes a packet that has arrived from a node. Other bytes are dropped.
    pub fn receive(&mut self, from: NodeId, bytes: &[u8], now_ms: u64) {
        self.receive_with(&mut (), from, bytes, now_ms);
    }

    /// As [`receive`](Self::receive), with a judge for new commands.
    pub fn receive_with(
        &mut self,
        judge: &mut impl Admission<M, P>,
        from: NodeId,
        bytes: &[u8],
        now_ms: u64,
    ) {
        let frame = match Frame::decode(bytes) {
            Some(Ok(frame)) => frame,
            Some(Err(_)) => return,
            None => {
                let _ = self.replica_mut().receive(bytes);
                return;
            }
        };
        let time_ms = self.time_ms(now_ms);
        let ask = match frame {
            // The sender asks again.
            Frame::Write { .. } if !(self.is_leader() && self.takes_commands()) => return,
            Frame::Write {
                session,
                number: RECEIPT,
                open_from,
                command: [],
            } => {
                return self.acknowledge(session, open_from, now_ms);
            }
            Frame::StepHashes(bytes) => return self.note_step_hashes(from, bytes),
            Frame::Report { report, asks } => {
                let report = self.pair_with_steps(from, report);
                self.reports.note(from, report, now_ms);
                if asks {
                    self.report_to(from, false);
                }
                return;
            }
            Frame::NeverApplied { index } => return self.reports.set_never_applied(from, index),
            Frame::Write {
                session,
                number,
                open_from,
                command,
            } => {
                if let Err(error) = self.check_command(command) {
                    let frame = match error {
                        Error::TooLong(max) => Frame::TooLong {
                            session,
                            number,
                            max,
                        },
                        _ => Frame::Unreadable { session, number },
                    };
                    return self.send(from, &frame);
                }
                Ask::Write {
                    session,
                    number,
                    open_from,
                    command,
                }
            }
            Frame::TooLong {
                session,
                number,
                max,
            } => return self.refuse(session, number, Error::TooLong(max)),
            Frame::Unreadable { session, number } => {
                return self.refuse(session, number, Error::Unreadable);
            }
            Frame::Vetoed {
                session,
                number,
                veto,
            } => return self.refuse(session, number, veto.into()),
            Frame::Read { question } => Ask::Read { question },
            Frame::Written {
                session,
                number,
                answer,
            } => {
                let ends = &mut self.ends;
                return self.requests.note_written(session, number, answer, ends);
            }
            Frame::ReadIndex { question, index } => {
                return self.requests.note_read_index(question, index);
            }
            Frame::Change { id, change } => {
                let progress = self.take_step(&change, time_ms);
                if let (Some(id), Some(progress)) = (id, progress) {
                    self.send(from, &Frame::Changed { id, progress });
                }
                return;
            }
            Frame::Changed { id, progress } => {
                return self.note_progress(id, progress, now_ms);
            }
        };
        let (replica, state) = self.driver.parts();
        if let Some(Vetoed {
            session,
            number,
            veto,
        }) = admission::hold(judge, (replica, state), &ask, time_ms)
        {
            return self.send(
                from,
                &Frame::Vetoed {
                    session,
                    number,
                    veto,
                },
            );
        }
        // If this node does not lead, or has no room, the other one asks again.
        let _ = self.leading.lead(replica, ask, Some(from), time_ms);
    }

    /// Lets the cluster drop the answers to the writes of a session below this number. The request can get lost.
    pub fn acknowledge(&mut self, session: u64, open_from: u64, now_ms: u64) {
        let (number, command, time_ms) = (RECEIPT, &[][..], self.time_ms(now_ms));
        match self
            .replica()
            .node()
            .leader_id()
            .filter(|_| open_from > number)
        {
            Some(leader) if !self.is_leader() => {
                self.send(
                    leader,
                    &Frame::Write {
                        session,
                        number,
                        open_from,
                        command,
                    },
                );
            }
            Some(_) if self.takes_commands() => {
                Entry::Write {
                    session,
                    number,
                    open_from,
                    time_ms,
                    command,
                }
                .propose(self.replica_mut());
            }
            _ => {}
        }
    }

    /// Ends a write that the leader has refused.
    fn refuse(&mut self, session: u64, number: u64, error: Error) {
        let id = self.requests.end_write(session, number);
        self.ends.extend(id.map(|id| (id, Err(error))));
    }

    /// Sends a frame at the end of this turn.
    pub(super) fn send(&mut self, to: NodeId, frame: &Frame<'_>) {
        self.frames.extend(frame.encode().map(|bytes| (to, bytes)));
    }

    /// Carries out the next step of a change, if this node leads.
    fn take_step(&mut self, change: &Change, time_ms: u64) -> Option<Progress> {
        // The roster must be the present one.
        if !self.driver.is_current() {
            return None;
        }
        let (replica, state) = self.driver.parts();
        self.steps
            .take(replica, state.membership(), change, time_ms)
    }

    fn note_progress(&mut self, id: RequestId, progress: Progress, now_ms: u64) {
        let changes = &mut self.changes;
        let end = changes.note_progress(id, progress, now_ms, self.timeout_ms);
        self.ends.extend(end);
    }

    /// Lets the node do all that is due, and gives out what must happen at once.
    ///
    /// Call this after the inputs, and at the [`deadline`](Self::deadline). Pass on all frames that have arrived before:
    /// if the timeout came first, a busy node would take its leader for dead.
    pub fn outputs(&mut self, now_ms: u64, run: impl FnMut(Output<'_, P>)) -> Result<(), Stop> {
        self.outputs_with(&mut (), now_ms, run)
    }

    /// As [`outputs`](Self::outputs), with a judge for new commands.
    pub fn outputs_with(
        &mut self,
        judge: &mut impl Admission<M, P>,
        now_ms: u64,
        mut run: impl FnMut(Output<'_, P>),
    ) -> Result<(), Stop> {
        self.driver.begin_turn(now_ms)?;
        // A snapshot can have brought a later time.
        self.clock.set(self.time_ms(now_ms), now_ms);
        self.use_reports(now_ms);
        self.ask_leader(judge, now_ms);
        self.ask_for_changes(now_ms);
        self.wake_machine(now_ms);
        let version = self.replicated().version();
        let applied = self.apply_committed(now_ms, &mut run);
        if self.replicated().version() > version {
            // After that, this node needs no branches for older versions.
            self.driver.save_soon();
        }
        let applied_index = self.applied();
        self.requests.end(applied_index, now_ms, &mut self.ends);
        self.changes.end(now_ms, &mut self.ends);
        for (to, bytes) in self.frames.drain(..) {
            run(Output::Send(to, Packet::Frame(bytes)));
        }
        for (id, answer) in self.ends.drain(..) {
            run(Output::Answer(id, answer));
        }
        applied
    }

    /// Sends the requests of this node to the leader.
    fn ask_leader(&mut self, judge: &mut impl Admission<M, P>, now_ms: u64) {
        let node = self.replica().node();
        let (id, term) = (node.id(), node.current_term());
        let Some(leader) = node.leader_id() else {
            return;
        };
        let time_ms = self.time_ms(now_ms);
        let (known, takes_commands) = (
            (self.applied(), self.agreed_version()),
            self.takes_commands(),
        );
        let ((replica, state), mut vetoed) = (self.driver.parts(), Vec::new());
        let (leading, frames) = (&mut self.leading, &mut self.frames);
        self.requests.ask(term, leader == id, known, now_ms, |ask| {
            if leader == id {
                let may = takes_commands || matches!(ask, Ask::Read { .. });
                if may && let Some(write) = admission::hold(judge, (replica, state), &ask, time_ms)
                {
                    vetoed.push(write);
                    return true;
                }
                return may && leading.lead(replica, ask, None, time_ms);
            }
            let frame = match ask {
                Ask::Write {
                    session,
                    number,
                    open_from,
                    command,
                } => Frame::Write {
                    session,
                    number,
                    open_from,
                    command,
                },
                Ask::Read { question } => Frame::Read { question },
            };
            frames.extend(frame.encode().map(|bytes| (leader, bytes)));
            true
        });
        for write in vetoed {
            self.refuse(write.session, write.number, write.veto.into());
        }
    }

    /// Asks the leader for changes of the members, one of which can be that it learns the address of this node.
    fn ask_for_changes(&mut self, now_ms: u64) {
        let node = self.driver.replica().node();
        let id = node.id();
        let Some(leader) = node.leader_id() else {
            return;
        };
        let roster = self.driver.state().membership();
        let mut asked = self.changes.ask(now_ms);
        if let Some(about) = &self.about
            && self.driver.is_current()
            && node.config().voters.contains(&id)
            && self.changes.must_introduce(id.get(), about, roster, now_ms)
        {
            let NodeInfo { address, store } = about.clone();
            let id = id.get();
            asked.push((None, Change::Add { id, address, store }));
        }
        if leader == id
            && self.retires_numbers
            && self.driver.is_current()
            && let Some(gone) = half_removed(roster, node.config())
        {
            asked.push((None, Change::Remove(gone)));
        }
        let time_ms = self.time_ms(now_ms);
        for (request, change) in asked {
            if leader != id {
                let id = request;
                self.send(leader, &Frame::Change { id, change });
                continue;
            }
            let progress = self.take_step(&change, time_ms);
            if let (Some(request), Some(progress)) = (request, progress) {
                self.note_progress(request, progress, now_ms);
            }
        }
    }

    /// Lets the leader bring the time to a state machine that waits for it.
    fn wake_machine(&mut self, now_ms: u64) {
        let time_ms = self.time_ms(now_ms);
        if self.wakes_at().is_some_and(|at| at <= time_ms) {
            self.leading.wake(self.driver.replica_mut(), time_ms);
        }
    }

    /// Applies the commands that are committed, and ends what was waiting for them.
    fn apply_committed(
        &mut self,
        now_ms: u64,
        run: &mut impl FnMut(Output<'_, P>),
    ) -> Result<(), Stop> {
        // A leader's clock runs freely: its own stamps are as old as their way through the log.
        let term = self.replica().node().current_term();
        let own_term = self.is_leader().then_some(term);
        let (mut reads, mut writes) = (Vec::new(), Vec::new());
        let (leading, steps, clock) = (&mut self.leading, &mut self.steps, &mut self.clock);
        let result = self.driver.outputs(now_ms, |event| match event {
            Event::Send(to, envelope) => run(Output::Send(to, Packet::Envelope(envelope))),
            Event::Applied {
                position,
                ticket,
                outcome,
                state,
            } => {
                writes.extend(outcome);
                ticket.into_iter().for_each(|it| leading.end(it));
                if own_term != Some(position.term) {
                    clock.set(state.time_ms(), now_ms);
                }
            }
            Event::ConfigCommitted { config, ticket, .. } => {
                if let Some(ticket) = ticket {
                    steps.end(ticket, |id| config.contains(id));
                }
            }
            Event::Rejected(ticket) | Event::Unknown(ticket) => leading.end(ticket),
            Event::ReadReady(ticket) => reads.extend(leading.take_reader(ticket)),
            Event::ReadLost(ticket) => drop(leading.take_reader(ticket)),
        });
        writes.into_iter().for_each(|it| self.answer(it));
        for reader in reads {
            let question = reader.question;
            let index = match question & Probe::MARK {
                0 => self.replica().applied().get(),
                _ => self.replica().node().log().last_position().index.get(),
            };
            match reader.from {
                None => self.requests.note_read_index(question, index),
                Some(from) => self.send(from, &Frame::ReadIndex { question, index }),
            }
        }
        result
    }

    /// Answers a write, for another node or for a user of this one.
    fn answer(&mut self, written: Written) {
        let Written {
            session,
            number,
            answer,
            is_skipped,
        } = written;
        if is_skipped {
            // Another node learns it from its own log.
            self.leading.take_writer(session, number);
            while let Some(id) = self.requests.end_write(session, number) {
                self.ends.push((id, Err(Error::Skipped)));
            }
            return;
        }
        let answer = answer.as_deref();
        self.requests
            .note_written(session, number, answer, &mut self.ends);
        if let Some(from) = self.leading.take_writer(session, number) {
            let frame = Frame::Written {
                session,
                number,
                answer,
            };
            self.send(from, &frame);
        }
    }
}
