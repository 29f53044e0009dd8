//! One turn of an [`Engine`]: forwards requests to the leader, applies committed commands, and emits responses.
//!
//! [`Engine::outputs_with`] has the steps in order, with the reasons for that order. Inputs and steps only queue their frames
//! and responses, and the end of the turn emits them. So both queues are empty after a turn, unless the node had already stopped.
//!
//! Most steps have nothing to do in most turns. They test for that first, because even an empty `drain` or `retain` has a cost.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::{ChangeOutcome, Payload};

use super::admission::{self, Admission};
use super::error::{Error, RequestId};
use super::frame::{Frame, Packet};
use super::members::{Change, NodeInfo, Progress, half_removed};
use super::requests::LeaderRequest;
use super::retry::Probe;
use super::write_index::WriteKey;
use super::{Engine, Output, Stop};
use crate::driver::Event;
use crate::raw::RawMachine;
use crate::state::entry::Entry;
use crate::state::sessions::{ACK_ONLY, Written};

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Acknowledges the responses of a session below `first_unacked`, so that the cluster can drop them. This is best
    /// effort: there are no retries.
    pub fn acknowledge(&mut self, session: u64, first_unacked: u64, now_ms: u64) {
        self.acknowledge_for(self.replica().node().id(), session, first_unacked, now_ms);
    }

    /// Handles an acknowledgement of the node `origin`. Its entry takes a slot of the leader's window, as a write does.
    pub(super) fn acknowledge_for(
        &mut self,
        origin: NodeId,
        session: u64,
        first_unacked: u64,
        now_ms: u64,
    ) {
        let time_ms = self.time_ms(now_ms);
        let Some(leader) = self.replica().node().leader_id() else {
            return;
        };
        if first_unacked == ACK_ONLY {
            return;
        }
        if !self.is_leader() {
            let frame = Frame::Write {
                session,
                seq: ACK_ONLY,
                first_unacked,
                command: &[],
            };
            self.send(leader, &frame);
        } else if self.takes_commands() {
            let entry = Entry::Write {
                session,
                seq: ACK_ONLY,
                first_unacked,
                time_ms,
                command: &[],
            };
            let replica = self.driver.replica_mut();
            let reservations = &mut self.leader_state.reservations;
            reservations.expire(time_ms, self.requests.retry_ms);
            if reservations.admit(origin, replica, time_ms) {
                let is_accepted = entry.propose(replica).is_some();
                reservations.record(origin, is_accepted, replica, time_ms);
            }
        }
    }

    /// Fails a write that the leader has refused.
    pub(super) fn fail_write(&mut self, session: u64, seq: u64, error: Error) {
        let response = self.requests.on_refusal(session, seq, error);
        self.responses.extend(response);
    }

    /// Sends a frame at the end of this turn.
    pub(super) fn send(&mut self, to: NodeId, frame: &Frame<'_>) {
        self.frames.extend(frame.encode().map(|bytes| (to, bytes)));
    }

    /// Executes the next step of a membership change, if this node is the leader.
    pub(super) fn step_change(&mut self, change: &Change, now_ms: u64) -> Option<Progress> {
        // Each step is derived from the membership, so the state must not be behind.
        if !self.driver.is_current() {
            return None;
        }
        // A removal waits for proof that the remaining voters work. Otherwise the leader could append a joint configuration
        // that it cannot commit.
        if let Change::Remove(id) = *change
            && let progress @ (Ok(false) | Err(_)) = self.may_remove(NodeId::new(id), now_ms)
        {
            return Some(progress);
        }
        let time_ms = self.time_ms(now_ms);
        let (replica, state) = self.driver.parts();
        self.change_executor
            .step(replica, state.membership(), change, time_ms)
    }

    /// Handles the leader's progress with a change that this node has requested, and responds if the change has ended.
    pub(super) fn on_change_progress(&mut self, id: RequestId, progress: Progress, now_ms: u64) {
        let changes = &mut self.changes;
        let response = changes.on_change_progress(id, progress, now_ms, self.timeout_ms);
        self.responses.extend(response);
    }

    /// Runs one turn: handles timeouts, applies committed commands, and passes each [`Output`] to `emit`. After an
    /// error, the node must not continue.
    ///
    /// Call this after any input, and at the [`deadline`](Self::deadline). Pass on all received packets first:
    /// otherwise a busy node would time out on a leader whose heartbeat is waiting in its queue.
    pub fn outputs(&mut self, now_ms: u64, emit: impl FnMut(Output<'_, P>)) -> Result<(), Stop> {
        self.outputs_with(&mut (), now_ms, emit)
    }

    /// Like [`outputs`](Self::outputs), with admission control for this node's own writes.
    pub fn outputs_with(
        &mut self,
        admission: &mut impl Admission<M, P>,
        now_ms: u64,
        mut emit: impl FnMut(Output<'_, P>),
    ) -> Result<(), Stop> {
        // The timeout comes first, because it can change the role on which all other steps depend.
        self.driver.begin_turn(now_ms)?;
        // Loading a snapshot can have advanced the cluster time.
        self.clock.set(self.time_ms(now_ms), now_ms);
        // This can reset the clock, so it precedes the steps that put a timestamp into an entry.
        self.probe_quorum(now_ms);
        // This can propose a version, which the commands of this turn must follow in the log.
        self.exchange_reports(now_ms);
        self.forward_requests(admission, now_ms);
        self.forward_changes(now_ms);
        self.wake_machine(now_ms);

        // This takes the outputs of the replica, so it follows all steps that propose. After an error, the turn still emits
        // the responses to the commands that were applied.
        let old_version = self.replicated().version();
        let result = self.apply_committed(now_ms, &mut emit);
        if self.replicated().version() > old_version {
            // After this snapshot, the node no longer needs the code for older versions.
            self.driver.save_soon();
        }
        let state = self.driver.state();
        if let Some(max) = state.max_sessions() {
            self.requests.watch_eviction(state.sessions(), max);
        }

        // Timeouts follow apply, so that a request that completes in this turn does not fail.
        let applied = self.applied();
        self.requests
            .finish_due(applied, now_ms, &mut self.responses);
        self.changes.time_out(now_ms, &mut self.responses);

        if !(self.frames.is_empty() && self.responses.is_empty()) {
            self.emit_queued(&mut emit);
        }
        // The successor's vote request can be the next input. The diagnostics would then see no transfer.
        self.was_transferring = self.replica().node().transfer_target().is_some();
        result
    }

    fn emit_queued(&mut self, emit: &mut impl FnMut(Output<'_, P>)) {
        for (to, bytes) in self.frames.drain(..) {
            emit(Output::Send(to, Packet::Frame(bytes)));
        }
        for (id, response) in self.responses.drain(..) {
            emit(Output::Answer(id, response));
        }
    }

    /// Sends this node's reads and writes to the leader, or accepts them if this node is the leader.
    fn forward_requests(&mut self, admission: &mut impl Admission<M, P>, now_ms: u64) {
        let node = self.replica().node();
        let term = node.current_term();
        let Some(leader) = node.leader_id() else {
            return;
        };
        if !self.requests.may_send(term, now_ms) {
            return;
        }
        let is_leader = leader == node.id();
        let time_ms = self.time_ms(now_ms);
        let date = self.date(time_ms);
        let applied = self.applied();
        let version = self.finalized_version();
        let takes_commands = self.takes_commands() && admission.is_open();
        let (replica, state) = self.driver.parts();
        let leader_state = &mut self.leader_state;
        leader_state
            .reservations
            .expire(time_ms, self.requests.retry_ms);
        let frames = &mut self.frames;
        // `send_due` borrows the requests, so rejected writes fail afterwards.
        let mut rejected = Vec::new();
        // The closure returns `false` for a request that must be retried soon.
        self.requests
            .send_due(term, is_leader, (applied, version), now_ms, |request| {
                if is_leader {
                    // Reads continue while writes wait, for example for a finalization.
                    let is_read = matches!(request, LeaderRequest::Read { .. });
                    if !(takes_commands || is_read) {
                        return false;
                    }
                    if let Some(write) =
                        admission::check(admission, (replica, state), &request, time_ms)
                    {
                        rejected.push(write);
                        return true;
                    }
                    let parts = (&mut *replica, state);
                    return leader_state.accept(admission, parts, request, None, time_ms, date);
                }
                let frame = match request {
                    LeaderRequest::Write {
                        session,
                        seq,
                        first_unacked,
                        command,
                    } => Frame::Write {
                        session,
                        seq,
                        first_unacked,
                        command,
                    },
                    LeaderRequest::Read { read_id } => Frame::Read { read_id },
                };
                frames.extend(frame.encode().map(|bytes| (leader, bytes)));
                true
            });
        for write in rejected {
            self.fail_write(write.session, write.seq, write.error);
        }
    }

    /// Sends the membership changes that are due to the leader, including the registration of this node's address.
    fn forward_changes(&mut self, now_ms: u64) {
        let node = self.driver.replica().node();
        let id = node.id();
        let Some(leader) = node.leader_id() else {
            return;
        };
        let membership = self.driver.state().membership();
        // A change without a request ID is this node's own, and gets no response.
        let mut due = self.changes.take_due(now_ms);
        if let Some(info) = &self.node_info
            && self.driver.is_current()
            && node.config().voters.contains(&id)
            && self
                .changes
                .must_register(id.get(), info, membership, now_ms)
        {
            let NodeInfo { address, store } = info.clone();
            let id = id.get();
            due.push((None, Change::Add { id, address, store }));
        }
        // The leader completes a removal whose requester has left the configuration, and can no longer ask for the last step.
        if leader == id
            && self.retires_node_ids
            && self.driver.is_current()
            && let Some(gone) = half_removed(membership, node.config())
        {
            due.push((None, Change::Remove(gone)));
        }
        if due.is_empty() {
            return;
        }
        for (request, change) in due {
            if leader != id {
                let frame = Frame::Change {
                    id: request,
                    change,
                };
                self.send(leader, &frame);
                continue;
            }
            let progress = self.step_change(&change, now_ms);
            if let (Some(request), Some(progress)) = (request, progress) {
                self.on_change_progress(request, progress, now_ms);
            }
        }
    }

    /// On the leader, advances the cluster time if the state machine's timer is due.
    fn wake_machine(&mut self, now_ms: u64) {
        let time_ms = self.time_ms(now_ms);
        if self.wakes_at().is_some_and(|at| at <= time_ms) {
            let date = self.date(time_ms);
            self.leader_state
                .wake(self.driver.replica_mut(), time_ms, date);
        }
    }

    /// Applies the committed commands, and completes the requests that were waiting for them.
    fn apply_committed(
        &mut self,
        now_ms: u64,
        emit: &mut impl FnMut(Output<'_, P>),
    ) -> Result<(), Stop> {
        // A leader does not set its clock from its own entries: their timestamps are late by the commit latency.
        let term = self.replica().node().current_term();
        let own_term = self.is_leader().then_some(term);
        // The closure cannot borrow the whole engine, so it collects the reads and writes that need a response.
        let mut reads = Vec::new();
        let mut writes = Vec::new();
        let awaits_writes =
            self.requests.has_writes() || !self.leader_state.write_origins.is_empty();
        let leader_state = &mut self.leader_state;
        let change_executor = &mut self.change_executor;
        let clock = &mut self.clock;
        let result = self.driver.outputs(now_ms, |event| match event {
            Event::Send(to, envelope) => emit(Output::Send(to, Packet::Envelope(envelope))),
            Event::Applied {
                position,
                ticket,
                outcome,
                state,
            } => {
                if awaits_writes && let Some(written) = outcome {
                    writes.push(written);
                }
                if let Some(ticket) = ticket {
                    leader_state.on_proposal_done(ticket);
                }
                if own_term != Some(position.term) {
                    clock.set(state.time_ms(), now_ms);
                }
            }
            Event::ConfigCommitted { outcome, .. } => {
                if let Some(ChangeOutcome::Abandoned(ticket)) = outcome {
                    change_executor.on_abandoned(ticket);
                }
            }
            Event::Rejected(ticket) | Event::Unknown(ticket) => {
                leader_state.on_proposal_done(ticket);
            }
            Event::ReadReady(ticket) => {
                // The condition is constant, so only state machines that opt in contain this code.
                if M::quorum_time_since_raw().is_some() {
                    self.quorum_time.on_read_ready(ticket, now_ms);
                }
                reads.extend(leader_state.take_read_origin(ticket));
            }
            // The origin of the read retries.
            Event::ReadLost(ticket) => drop(leader_state.take_read_origin(ticket)),
        });
        if writes.is_empty() && reads.is_empty() {
            return result;
        }
        for written in writes {
            self.respond(written);
        }
        for origin in reads {
            let read_id = origin.read_id;
            let is_probe = read_id & Probe::MARK != 0;
            let index = if is_probe {
                // The sender wants to know how far to apply the log before it takes a command for lost.
                self.replica().node().log().last_position().index.get()
            } else {
                self.replica().delivered_index().get()
            };
            match origin.from {
                None => self.requests.on_read_index(read_id, index),
                Some(from) => self.send(from, &Frame::ReadIndex { read_id, index }),
            }
        }
        result
    }

    /// Sets whether this node, if it leads, gives no results to the nodes that forward writes. They retry. A quarantined
    /// leader needs this, or the results of its diverged state would reach clients through other nodes.
    pub(crate) fn withhold_results(&mut self, withholds: bool) {
        self.leader_state.withholds_results = withholds;
    }

    /// Delivers the outcome of a write to a local client, and to the node that has forwarded the write.
    fn respond(&mut self, written: Written) {
        let Written {
            session,
            number: seq,
            answer: response,
            is_skipped,
        } = written;
        let origin = self
            .leader_state
            .write_origins
            .take(WriteKey { session, seq });
        if is_skipped {
            // A forwarding node learns of the skip from its own log.
            // The retries of a remote client are several requests for one write.
            while let Some(id) = self.requests.remove_write(session, seq) {
                self.responses.push((id, Err(Error::Skipped)));
            }
            return;
        }
        if let Some(from) = origin.filter(|_| !self.leader_state.withholds_results) {
            let frame = Frame::WriteResult {
                session,
                seq,
                response: response.as_deref(),
            };
            self.send(from, &frame);
        }
        // A remote client's command can be older than this process. If it has panicked in an earlier process, the leader may
        // be skipping it on that evidence. So a follower passes on only the leader's result. Without maintenance, `upgrade`
        // is `None`, and the node reports no such evidence.
        let may_use_own_result =
            self.upgrade.is_none() || self.is_leader() || self.requests.is_own(session);
        if may_use_own_result {
            self.requests
                .on_write_result(session, seq, response, &mut self.responses);
        }
    }
}
