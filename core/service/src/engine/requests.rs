//! [`Requests`]: the pending reads and writes of this node's clients, with their retries and timeouts.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use raftbare::{NodeId, Term};

use super::Options;
use super::error::{Error, RequestId, Response};
use super::retry::{Probe, RETRY_MS, Retry, SMALL_COMMAND_BYTES, retry_at};
use super::write_index::WriteKey;
use super::write_queue::{Write, WriteQueue};
use crate::random::Random;
use crate::state::sessions::{FIRST_SEQ, SESSION_TTL_MS, Sessions};

/// The requests that have no response yet.
#[derive(Debug)]
pub(super) struct Requests {
    /// The session of this process's own writes. A new session replaces it after expiry or a long idle time.
    session: u64,
    next_seq: u64,
    /// Whether a write of the session has succeeded. Until then, writes must acknowledge nothing: otherwise the cluster
    /// would take the unknown session for an expired session.
    is_open: bool,
    /// Whether this node's state has had the session. The leader's response can arrive before the entry that opens it.
    was_in_table: bool,
    /// Whether the cluster has expired or evicted the session, or can evict it soon.
    is_expired: bool,
    next_id: u64,
    /// The local time of the session's last write.
    used_ms: u64,
    timeout_ms: u64,
    pub(super) retry_ms: u64,
    max_requests: usize,
    /// The term of the leader to which the requests were sent.
    term: Term,
    writes: WriteQueue,
    /// The reads that are not in a batch yet.
    new_reads: Vec<Read>,
    /// The read index request in flight. A read that arrives later must wait for the next batch.
    read_batch: Option<ReadBatch>,
    last_read_id: u64,
    probe: Probe,
    /// The reads that have their read index, and wait for the state to apply the log up to that index.
    confirmed: VecDeque<(u64, Vec<Read>)>,
}

/// A write of a remote client. Writes with the same session and sequence number are applied only once.
#[derive(Debug, Clone)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct ClientWrite {
    /// The session ID, which the client chooses at random.
    pub session: u64,
    /// The sequence number, which starts at 1.
    pub number: u64,
    /// The first unacknowledged sequence number: the client has received the responses to all lower numbers.
    pub open_from: u64,
    /// The encoded command.
    pub command: Vec<u8>,
}

#[derive(Debug)]
struct Read {
    id: RequestId,
    deadline_ms: u64,
}

/// Reads that share one read index request. A [`Probe`] is a batch without reads.
#[derive(Debug)]
struct ReadBatch {
    read_id: u64,
    reads: Vec<Read>,
    send_at_ms: u64,
}

/// A request that only the leader can serve.
#[derive(Debug, Clone, Copy)]
pub(super) enum LeaderRequest<'a> {
    Write {
        session: u64,
        seq: u64,
        first_unacked: u64,
        command: &'a [u8],
    },
    Read {
        read_id: u64,
    },
}

impl Requests {
    pub(super) fn new(session: u64, options: &Options) -> Self {
        Self {
            session,
            next_seq: FIRST_SEQ,
            is_open: false,
            was_in_table: false,
            is_expired: false,
            // IDs start at random, so that late responses to an earlier process of this node match no request.
            next_id: session >> 1,
            used_ms: 0,
            timeout_ms: options.timeout_ms,
            retry_ms: RETRY_MS,
            max_requests: options.max_requests,
            term: Term::ZERO,
            writes: WriteQueue::default(),
            new_reads: Vec::new(),
            read_batch: None,
            last_read_id: session >> 1,
            probe: Probe::default(),
            confirmed: VecDeque::new(),
        }
    }

    pub(super) fn write(
        &mut self,
        command: Vec<u8>,
        version: u32,
        now_ms: u64,
        random: &mut Random,
    ) -> Result<RequestId, Error> {
        let id = self.next_id()?;
        // An idle session eventually expires, so a new session begins long before that.
        let idle_ms = now_ms.saturating_sub(self.used_ms);
        let is_idle = self.is_expired || idle_ms > SESSION_TTL_MS / 24;
        if is_idle && self.writes.first_own_seq().is_none() && self.next_seq > FIRST_SEQ {
            self.session = random.next();
            self.next_seq = FIRST_SEQ;
            self.is_open = false;
            self.was_in_table = false;
            self.is_expired = false;
        }
        self.used_ms = now_ms;
        self.writes.push(Write {
            id,
            key: WriteKey {
                session: self.session,
                seq: self.next_seq,
            },
            first_unacked: None,
            command,
            version,
            retry: Retry::NOW,
            attempts: 0,
            deadline_ms: now_ms.saturating_add(self.timeout_ms),
        });
        self.next_seq = self.next_seq.saturating_add(1);
        Ok(id)
    }

    /// Gives up the session before a table of `max` sessions evicts it, so that the next write opens a new session.
    ///
    /// That write can follow entries that this node has not applied yet, and each of them can open a session. Half of the
    /// table is the margin for such entries.
    pub(super) fn watch_eviction(&mut self, sessions: &Sessions, max: usize) {
        let newer = sessions.used_since(self.session);
        self.was_in_table |= newer.is_some();
        self.is_expired |= self.was_in_table && newer.is_none_or(|newer| newer > max / 2);
    }

    /// Adds a write of a remote client, which has its own session.
    pub(super) fn write_for_client(
        &mut self,
        write: ClientWrite,
        version: u32,
        now_ms: u64,
    ) -> Result<RequestId, Error> {
        let id = self.next_id()?;
        self.writes.push(Write {
            id,
            key: WriteKey {
                session: write.session,
                seq: write.number,
            },
            first_unacked: Some(write.open_from),
            command: write.command,
            version,
            retry: Retry::NOW,
            attempts: 0,
            deadline_ms: now_ms.saturating_add(self.timeout_ms),
        });
        Ok(id)
    }

    pub(super) fn read(&mut self, now_ms: u64) -> Result<RequestId, Error> {
        let id = self.next_id()?;
        let deadline_ms = now_ms.saturating_add(self.timeout_ms);
        self.new_reads.push(Read { id, deadline_ms });
        Ok(id)
    }

    pub(super) fn next_id(&mut self) -> Result<RequestId, Error> {
        if self.len() >= self.max_requests {
            return Err(Error::Busy);
        }
        self.next_id = self.next_id.wrapping_add(1);
        Ok(RequestId(self.next_id))
    }

    fn len(&self) -> usize {
        let batch = self.read_batch.as_ref().map_or(0, |it| it.reads.len());
        let confirmed: usize = self.confirmed.iter().map(|(_, reads)| reads.len()).sum();
        let reads = self.new_reads.len().saturating_add(batch);
        self.writes
            .len()
            .saturating_add(reads)
            .saturating_add(confirmed)
    }

    pub(super) fn has_writes(&self) -> bool {
        self.writes.first().is_some()
    }

    /// Returns `false` if [`send_due`](Self::send_due) would do nothing.
    #[inline]
    pub(super) fn may_send(&self, term: Term, now_ms: u64) -> bool {
        self.term != term || !self.new_reads.is_empty() || self.next_send_ms() <= now_ms
    }

    /// Passes each request that is due to `send`, which returns whether the request was sent or accepted.
    pub(super) fn send_due(
        &mut self,
        term: Term,
        is_leader: bool,
        (applied, version): (u64, u32),
        now_ms: u64,
        mut send: impl FnMut(LeaderRequest<'_>) -> bool,
    ) {
        if core::mem::replace(&mut self.term, term) != term {
            // The log of the former leader can end at an index that is never reached.
            self.probe = Probe::default();
            self.read_batch.take_if(|it| it.read_id & Probe::MARK != 0);
            self.writes.reset_retries();
            self.read_batch
                .iter_mut()
                .for_each(|it| it.send_at_ms = now_ms);
        }
        let needs_probe = self.send_writes(is_leader, (applied, version), now_ms, &mut send);
        if self.read_batch.is_none() && (needs_probe || !self.new_reads.is_empty()) {
            self.begin_read_batch(needs_probe, now_ms);
        }
        if let Some(batch) = self
            .read_batch
            .as_mut()
            .filter(|it| it.send_at_ms <= now_ms)
        {
            let is_sent = send(LeaderRequest::Read {
                read_id: batch.read_id,
            });
            batch.send_at_ms = retry_at(now_ms, self.retry_ms, is_sent);
        }
    }

    /// Sends the writes that are due. Returns whether a retry is waiting for a new [`Probe`].
    fn send_writes(
        &mut self,
        is_leader: bool,
        (applied, version): (u64, u32),
        now_ms: u64,
        send: &mut impl FnMut(LeaderRequest<'_>) -> bool,
    ) -> bool {
        let first_unacked = match self.is_open {
            true => self.writes.first_own_seq().unwrap_or(self.next_seq),
            false => FIRST_SEQ,
        };
        let may_be_slow = !is_leader && self.writes.bytes() > SMALL_COMMAND_BYTES;
        let is_behind = applied < self.probe.index;
        let mut needs_probe = false;
        self.writes.for_each_due(now_ms, |write| {
            if may_be_slow && write.retry.is_in_doubt(self.probe, applied) {
                needs_probe = !is_behind;
                write.retry.at_ms = retry_at(now_ms, self.retry_ms, false);
                return;
            }
            if write.version > version {
                write.retry.at_ms = retry_at(now_ms, self.retry_ms, false);
                return;
            }
            // The write can be in the log from now on, so it must no longer be rejected.
            write.version = 0;
            let is_sent = send(LeaderRequest::Write {
                session: write.key.session,
                seq: write.key.seq,
                first_unacked: write.first_unacked.unwrap_or(first_unacked),
                command: &write.command,
            });
            write.attempts = write.attempts.saturating_add(is_sent.into());
            write.retry = match is_leader && is_sent {
                true => Retry::NEVER,
                false => Retry {
                    at_ms: retry_at(now_ms, self.retry_ms, is_sent),
                    first_probe: self.last_read_id.wrapping_add(1) | Probe::MARK,
                },
            };
        });
        needs_probe
    }

    /// Prepares the next read index request: a probe, or one request for all new reads.
    fn begin_read_batch(&mut self, is_probe: bool, now_ms: u64) {
        self.last_read_id = self.last_read_id.wrapping_add(1);
        let (read_id, reads) = match is_probe {
            true => (self.last_read_id | Probe::MARK, Vec::new()),
            false => (
                self.last_read_id & !Probe::MARK,
                core::mem::take(&mut self.new_reads),
            ),
        };
        self.read_batch = Some(ReadBatch {
            read_id,
            reads,
            send_at_ms: now_ms,
        });
    }

    /// Returns whether this is the session of this process, as opposed to that of a remote client.
    pub(super) fn is_own(&self, session: u64) -> bool {
        self.session == session
    }

    /// Completes a committed write. `response` is `None` if the session has expired.
    pub(super) fn on_write_result(
        &mut self,
        session: u64,
        seq: u64,
        mut response: Option<Vec<u8>>,
        responses: &mut Vec<Response>,
    ) {
        while let Some(write) = self.take_write(session, seq) {
            let is_own = write.is_own();
            self.is_open |= is_own && response.is_some();
            let has_lost_session = is_own && response.is_none();
            // If a client retries a large command, all its requests share one entry.
            let is_shared = write.command.len() > SMALL_COMMAND_BYTES;
            let response = match is_shared {
                true => response.clone(),
                false => response.take(),
            };
            let response = response.ok_or(match is_own {
                true => Error::TimedOut,
                false => Error::UnknownSession,
            });
            responses.push((write.id, response));
            if has_lost_session {
                self.abandon_session(responses);
            }
            if !is_shared {
                break;
            }
        }
    }

    /// Fails all writes of this process's session, which the cluster no longer has. A new session begins only while no
    /// write is pending, so writes that overlap would otherwise keep the lost session for ever.
    fn abandon_session(&mut self, responses: &mut Vec<Response>) {
        self.is_expired = true;
        while let Some(seq) = self.writes.first_own_seq()
            && let Some(id) = self.remove_write(self.session, seq)
        {
            responses.push((id, Err(Error::TimedOut)));
        }
    }

    /// Fails the writes that need a higher version than `version`.
    pub(super) fn reject_above(&mut self, version: u32, responses: &mut Vec<Response>) {
        while let Some(write) = self.writes.take_first(|it| it.version > version) {
            responses.push((write.id, Err(Error::NeedsVersion(write.version))));
        }
    }

    /// Fails a write that a leader has refused. A refusal concerns one attempt, and any other attempt can be in the log
    /// or on its way there. So after a retry, the outcome is unknown.
    pub(super) fn on_refusal(&mut self, session: u64, seq: u64, error: Error) -> Option<Response> {
        let write = self.take_write(session, seq)?;
        let error = match write.attempts {
            ..=1 => error,
            _ => Error::TimedOut,
        };
        Some((write.id, Err(error)))
    }

    /// Removes a write that has failed. Returns its request ID.
    pub(super) fn remove_write(&mut self, session: u64, seq: u64) -> Option<RequestId> {
        self.take_write(session, seq).map(|it| it.id)
    }

    fn take_write(&mut self, session: u64, seq: u64) -> Option<Write> {
        self.writes.take(WriteKey { session, seq }, self.session)
    }

    /// Handles the leader's response to a read index request or a probe.
    pub(super) fn on_read_index(&mut self, read_id: u64, index: u64) {
        if let Some(batch) = self.read_batch.take_if(|it| it.read_id == read_id) {
            match read_id & Probe::MARK {
                0 => self.confirmed.push_back((index, batch.reads)),
                _ => self.probe = Probe { read_id, index },
            }
        }
    }

    /// Completes the reads whose read index is applied, and fails the requests that have timed out.
    #[inline]
    pub(super) fn finish_due(&mut self, applied: u64, now_ms: u64, responses: &mut Vec<Response>) {
        if !self.confirmed.is_empty() {
            self.finish_reads(applied, responses);
        }
        if self.first_timeout() <= now_ms {
            self.time_out(now_ms, responses);
        }
    }

    fn finish_reads(&mut self, applied: u64, responses: &mut Vec<Response>) {
        self.confirmed.retain(|(index, reads)| {
            let is_ready = *index <= applied;
            if is_ready {
                responses.extend(reads.iter().map(|read| (read.id, Ok(Vec::new()))));
            }
            !is_ready
        });
    }

    fn time_out(&mut self, now_ms: u64, responses: &mut Vec<Response>) {
        while let Some(write) = self.writes.take_first(|it| it.deadline_ms <= now_ms) {
            responses.push((write.id, Err(Error::TimedOut)));
        }
        for reads in self
            .confirmed
            .iter_mut()
            .map(|(_, reads)| reads)
            .chain(self.read_batch.iter_mut().map(|it| &mut it.reads))
            .chain([&mut self.new_reads])
        {
            reads.retain(|read| {
                let keep = now_ms < read.deadline_ms;
                if !keep {
                    responses.push((read.id, Err(Error::TimedOut)));
                }
                keep
            });
        }
    }

    /// Returns the earliest request deadline. Each list is sorted by deadline.
    #[inline]
    fn first_timeout(&self) -> u64 {
        let first = |reads: &[Read]| reads.first().map_or(u64::MAX, |read| read.deadline_ms);
        let write_ms = self.writes.first().map_or(u64::MAX, |it| it.deadline_ms);
        let mut timeout_ms = write_ms.min(first(&self.new_reads));
        if let Some(batch) = &self.read_batch {
            timeout_ms = timeout_ms.min(first(&batch.reads));
        }
        for (_, reads) in &self.confirmed {
            timeout_ms = timeout_ms.min(first(reads));
        }
        timeout_ms
    }

    pub(super) fn session_and_seq(&self, id: RequestId) -> Option<(u64, u64)> {
        let write = self.writes.get(id)?;
        Some((write.key.session, write.key.seq))
    }

    /// Returns whether a new read batch can be sent now.
    pub(super) fn has_unsent_reads(&self, leader: Option<NodeId>) -> bool {
        leader.is_some() && self.read_batch.is_none() && !self.new_reads.is_empty()
    }

    /// Returns the time of the next send or timeout.
    #[inline]
    pub(super) fn deadline(&self, leader: Option<NodeId>) -> u64 {
        let send_ms = leader.map_or(u64::MAX, |_| self.next_send_ms());
        send_ms.min(self.first_timeout())
    }

    #[inline]
    fn next_send_ms(&self) -> u64 {
        let batch = self.read_batch.as_ref();
        let batch_ms = batch.map_or(u64::MAX, |it| it.send_at_ms);
        batch_ms.min(self.writes.next_retry_ms())
    }
}
