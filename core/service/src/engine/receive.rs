//! Incoming packets: hands Raft messages to the replica, and dispatches the frames of the service layer.

use raftbare::NodeId;
use raftbare::replica::Payload;

use super::Engine;
use super::admission::{self, Admission, Rejection};
use super::error::Error;
use super::frame::Frame;
use super::requests::LeaderRequest;
use crate::raw::RawMachine;
use crate::state::sessions::ACK_ONLY;

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Handles a packet from another node. Bytes that are not a valid packet are dropped.
    pub fn receive(&mut self, from: NodeId, bytes: &[u8], now_ms: u64) {
        self.receive_with(&mut (), from, bytes, now_ms);
    }

    /// Like [`receive`](Self::receive), with admission control for the writes that other nodes forward.
    pub fn receive_with(
        &mut self,
        admission: &mut impl Admission<M, P>,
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
        let request = match frame {
            // The sender retries.
            Frame::Write { .. }
                if !(self.is_leader() && self.takes_commands() && admission.is_open()) =>
            {
                return;
            }
            Frame::Write {
                session,
                seq: ACK_ONLY,
                first_unacked,
                command: [],
            } => {
                return self.acknowledge_for(from, session, first_unacked, now_ms);
            }
            Frame::Write {
                session,
                seq,
                first_unacked,
                command,
            } => {
                let earlier = || self.rejected_writes.find(session, seq);
                if let Some(error) = self.check_command(command).err().or_else(earlier) {
                    return self.send(from, &refusal(session, seq, error));
                }
                LeaderRequest::Write {
                    session,
                    seq,
                    first_unacked,
                    command,
                }
            }
            Frame::Read { read_id } => LeaderRequest::Read { read_id },
            frame => return self.on_frame(from, frame, now_ms),
        };
        let date = self.date(time_ms);
        let (replica, state) = self.driver.parts();
        if let Some(write) = admission::check(admission, (replica, state), &request, time_ms) {
            self.rejected_writes.insert(from, &write);
            return self.send(from, &refusal(write.session, write.seq, write.error));
        }
        self.leader_state
            .reservations
            .expire(time_ms, self.requests.retry_ms);
        // If this node is not the leader, or its log is full, the sender retries.
        let parts = (replica, state);
        let _ = self
            .leader_state
            .accept(admission, parts, request, Some(from), time_ms, date);
    }

    /// Handles every frame but a forwarded write or read.
    fn on_frame(&mut self, from: NodeId, frame: Frame<'_>, now_ms: u64) {
        match frame {
            Frame::Write { .. } | Frame::Read { .. } => {}
            Frame::WriteResult {
                session,
                seq,
                response,
            } => {
                let response = response.map(<[u8]>::to_vec);
                self.requests
                    .on_write_result(session, seq, response, &mut self.responses);
            }
            Frame::TooLong { session, seq, max } => {
                self.fail_write(session, seq, Error::TooLong(max));
            }
            Frame::Unreadable { session, seq } => self.fail_write(session, seq, Error::Unreadable),
            Frame::Rejected {
                session,
                seq,
                rejection,
            } => self.fail_write(session, seq, rejection.into()),
            Frame::ReadIndex { read_id, index } => self.requests.on_read_index(read_id, index),
            Frame::Change { id, change } => {
                let progress = self.step_change(&change, now_ms);
                if let (Some(id), Some(progress)) = (id, progress) {
                    self.send(from, &Frame::ChangeProgress { id, progress });
                }
            }
            Frame::ChangeProgress { id, progress } => self.on_change_progress(id, progress, now_ms),
            Frame::StepHashes(bytes) => self.on_step_hashes(from, bytes),
            Frame::Report {
                mut report,
                wants_reply,
            } => {
                report.unpack();
                if let Some(report) = self.pair_with_steps(from, report) {
                    self.reports.insert(from, report, now_ms);
                }
                if wants_reply {
                    self.report_to(from, false);
                }
            }
            Frame::NeverApplied { index } => self.reports.set_never_applied(from, index),
        }
    }
}

/// Returns the frame that tells the sender of a write why the leader refuses it.
fn refusal(session: u64, seq: u64, error: Error) -> Frame<'static> {
    let rejected = |rejection| Frame::Rejected {
        session,
        seq,
        rejection,
    };
    match error {
        Error::Full => rejected(Rejection::Full),
        Error::Panics => rejected(Rejection::Panics),
        Error::TooLong(max) => Frame::TooLong { session, seq, max },
        _ => Frame::Unreadable { session, seq },
    }
}
