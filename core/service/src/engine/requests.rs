//! [`Requests`]: what the users of this node wait for.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use raftbare::{NodeId, Term};

use super::Options;
use super::error::{End, Error, RequestId};
use super::retry::{FEW_BYTES, Probe, Retry, retry_at};
use crate::random::Random;
use crate::state::sessions::{FIRST_NUMBER, SESSION_MS};

/// Requests without an answer.
#[derive(Debug)]
pub(super) struct Requests {
    /// Identifies this process in the log, until it was idle for long.
    session: u64,
    next_number: u64,
    /// Whether a write of the session was answered. Until then, none may look as if the session had expired.
    is_open: bool,
    /// The session has ended, since others have taken its place.
    is_over: bool,
    next_id: u64,
    used_ms: u64,
    timeout_ms: u64,
    max: usize,
    /// The term of the leader that was asked.
    term: Term,
    /// In the order in which they came.
    writes: VecDeque<Write>,
    /// Reads that no question to the leader includes yet.
    new_reads: Vec<Read>,
    question: Option<Question>,
    questions: u64,
    probe: Probe,
    /// Reads that wait for the state to have all entries up to an index.
    confirmed: VecDeque<(u64, Vec<Read>)>,
}

#[derive(Debug)]
struct Write {
    id: RequestId,
    session: u64,
    number: u64,
    /// For a client elsewhere: it has received the answers to all commands with lower numbers.
    open_from: Option<u64>,
    command: Vec<u8>,
    /// It waits until the cluster has agreed on this version.
    version: u32,
    /// When to ask the leader, for the first time or again.
    retry: Retry,
    end_ms: u64,
}

/// A command of a client elsewhere. With the same session and number, it is applied only once.
#[derive(Debug, Clone)]
pub struct ClientWrite {
    pub session: u64,
    pub number: u64,
    /// The client has received the answers to all commands with lower numbers.
    pub open_from: u64,
    pub command: Vec<u8>,
}

#[derive(Debug)]
struct Read {
    id: RequestId,
    end_ms: u64,
}

/// A question to the leader: which index must the state have for these reads?
#[derive(Debug)]
struct Question {
    number: u64,
    reads: Vec<Read>,
    ask_ms: u64,
}

/// Something to ask the leader.
#[derive(Debug, Clone, Copy)]
pub(super) enum Ask<'a> {
    Write {
        session: u64,
        number: u64,
        open_from: u64,
        command: &'a [u8],
    },
    Read {
        question: u64,
    },
}

impl Requests {
    pub(super) fn new(session: u64, options: &Options) -> Self {
        Self {
            session,
            next_number: FIRST_NUMBER,
            is_open: false,
            is_over: false,
            // Answers to an earlier process of this node, which can still be on their way, do not fit.
            next_id: session >> 1,
            used_ms: 0,
            timeout_ms: options.timeout_ms,
            max: options.max_requests,
            term: Term::ZERO,
            writes: VecDeque::new(),
            new_reads: Vec::new(),
            question: None,
            questions: session >> 1,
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
        // The answers of an idle session are dropped some time: a new one begins long before that.
        let idle_ms = now_ms.saturating_sub(self.used_ms);
        let is_idle = self.is_over || idle_ms > SESSION_MS / 24;
        if is_idle && self.first_own_write().is_none() && self.next_number > FIRST_NUMBER {
            self.session = random.next();
            self.next_number = FIRST_NUMBER;
            self.is_open = false;
            self.is_over = false;
        }
        self.used_ms = now_ms;
        self.writes.push_back(Write {
            id,
            session: self.session,
            number: self.next_number,
            open_from: None,
            command,
            version,
            retry: Retry::NOW,
            end_ms: now_ms.saturating_add(self.timeout_ms),
        });
        self.next_number = self.next_number.saturating_add(1);
        Ok(id)
    }

    /// Takes a command of a client elsewhere, which has a session of its own.
    pub(super) fn write_for_client(
        &mut self,
        write: ClientWrite,
        version: u32,
        now_ms: u64,
    ) -> Result<RequestId, Error> {
        let id = self.next_id()?;
        self.writes.push_back(Write {
            id,
            session: write.session,
            number: write.number,
            open_from: Some(write.open_from),
            command: write.command,
            version,
            retry: Retry::NOW,
            end_ms: now_ms.saturating_add(self.timeout_ms),
        });
        Ok(id)
    }

    /// Returns the number of the first write of this process that has no answer.
    fn first_own_write(&self) -> Option<u64> {
        let own = self.writes.iter().find(|it| it.open_from.is_none());
        own.map(|it| it.number)
    }

    pub(super) fn read(&mut self, now_ms: u64) -> Result<RequestId, Error> {
        let id = self.next_id()?;
        let end_ms = now_ms.saturating_add(self.timeout_ms);
        self.new_reads.push(Read { id, end_ms });
        Ok(id)
    }

    pub(super) fn next_id(&mut self) -> Result<RequestId, Error> {
        if self.len() >= self.max {
            return Err(Error::Busy);
        }
        self.next_id = self.next_id.wrapping_add(1);
        Ok(RequestId(self.next_id))
    }

    fn len(&self) -> usize {
        let asked = self.question.as_ref().map_or(0, |it| it.reads.len());
        let confirmed: usize = self.confirmed.iter().map(|(_, reads)| reads.len()).sum();
        let reads = self.new_reads.len().saturating_add(asked);
        self.writes
            .len()
            .saturating_add(reads)
            .saturating_add(confirmed)
    }

    /// Gives out all that the leader must be asked now. `ask` returns whether the question has left.
    pub(super) fn ask(
        &mut self,
        term: Term,
        is_leader: bool,
        (applied, version): (u64, u32),
        now_ms: u64,
        mut ask: impl FnMut(Ask<'_>) -> bool,
    ) {
        if core::mem::replace(&mut self.term, term) != term {
            // The log of the former leader can end at an index that is never reached.
            self.probe = Probe::default();
            self.question.take_if(|it| it.number & Probe::MARK != 0);
            self.writes.iter_mut().for_each(|it| it.retry = Retry::NOW);
            self.question.iter_mut().for_each(|it| it.ask_ms = now_ms);
        }
        let open_from = match self.is_open {
            true => self.first_own_write().unwrap_or(self.next_number),
            false => FIRST_NUMBER,
        };
        let lengths = self.writes.iter().map(|it| it.command.len());
        let may_be_slow = !is_leader && lengths.fold(0, usize::saturating_add) > FEW_BYTES;
        let is_behind = applied < self.probe.index;
        let mut needs_probe = false;
        for write in self.writes.iter_mut().filter(|it| it.retry.at_ms <= now_ms) {
            if may_be_slow && write.retry.is_in_doubt(self.probe, applied) {
                needs_probe = !is_behind;
                write.retry.at_ms = retry_at(now_ms, false);
                continue;
            }
            if write.version > version {
                write.retry.at_ms = retry_at(now_ms, false);
                continue;
            }
            // It can be in the log from now on, so it must not be refused any more.
            write.version = 0;
            let is_asked = ask(Ask::Write {
                session: write.session,
                number: write.number,
                open_from: write.open_from.unwrap_or(open_from),
                command: &write.command,
            });
            write.retry = match is_leader && is_asked {
                true => Retry::NEVER,
                false => Retry {
                    at_ms: retry_at(now_ms, is_asked),
                    question: self.questions.wrapping_add(1) | Probe::MARK,
                },
            };
        }
        if self.question.is_none() && (needs_probe || !self.new_reads.is_empty()) {
            self.questions = self.questions.wrapping_add(1);
            let (number, reads) = match needs_probe {
                true => (self.questions | Probe::MARK, Vec::new()),
                false => (
                    self.questions & !Probe::MARK,
                    core::mem::take(&mut self.new_reads),
                ),
            };
            self.question = Some(Question {
                number,
                reads,
                ask_ms: now_ms,
            });
        }
        if let Some(question) = self.question.as_mut().filter(|it| it.ask_ms <= now_ms) {
            let is_asked = ask(Ask::Read {
                question: question.number,
            });
            question.ask_ms = retry_at(now_ms, is_asked);
        }
    }

    /// Takes note of what the log has decided about a write, and ends its requests.
    pub(super) fn note_written(
        &mut self,
        session: u64,
        number: u64,
        answer: Option<&[u8]>,
        ends: &mut Vec<End>,
    ) {
        while let Some(write) = self.take_write(session, number) {
            let is_own = write.open_from.is_none();
            self.is_open |= is_own && answer.is_some();
            self.is_over |= is_own && answer.is_none();
            let answer = answer.map(<[u8]>::to_vec).ok_or(match is_own {
                true => Error::TimedOut,
                false => Error::UnknownSession,
            });
            ends.push((write.id, answer));
            // If a client repeats a long command, all its requests share one entry.
            if write.command.len() <= FEW_BYTES {
                break;
            }
        }
    }

    /// Ends the writes that need a higher version than this.
    pub(super) fn refuse_above(&mut self, version: u32, ends: &mut Vec<End>) {
        while let Some(place) = self.writes.iter().position(|it| it.version > version) {
            let write = self.writes.remove(place);
            ends.extend(write.map(|it| (it.id, Err(Error::NeedsVersion(it.version)))));
        }
    }

    /// Ends a write that was not taken into the log. Returns its request.
    pub(super) fn end_write(&mut self, session: u64, number: u64) -> Option<RequestId> {
        self.take_write(session, number).map(|it| it.id)
    }

    fn take_write(&mut self, session: u64, number: u64) -> Option<Write> {
        // Usually, the first ones are answered first.
        let mut writes = self.writes.iter();
        let place = writes.position(|it| it.number == number && it.session == session)?;
        self.writes.remove(place)
    }

    /// Takes the leader's answer to a question.
    pub(super) fn note_read_index(&mut self, question: u64, index: u64) {
        if let Some(asked) = self.question.take_if(|it| it.number == question) {
            match question & Probe::MARK {
                0 => self.confirmed.push_back((index, asked.reads)),
                _ => self.probe = Probe { question, index },
            }
        }
    }

    /// Ends reads whose index the state has, and requests that have waited for too long.
    pub(super) fn end(&mut self, applied: u64, now_ms: u64, ends: &mut Vec<End>) {
        self.confirmed.retain(|(index, reads)| {
            let is_fresh = *index <= applied;
            if is_fresh {
                ends.extend(reads.iter().map(|it| (it.id, Ok(Vec::new()))));
            }
            !is_fresh
        });
        if now_ms < self.first_end() {
            return;
        }
        let mut waits = |id, end_ms| {
            let waits = now_ms < end_ms;
            if !waits {
                ends.push((id, Err(Error::TimedOut)));
            }
            waits
        };
        self.writes.retain(|it| waits(it.id, it.end_ms));
        for reads in self
            .confirmed
            .iter_mut()
            .map(|(_, reads)| reads)
            .chain(self.question.iter_mut().map(|it| &mut it.reads))
            .chain([&mut self.new_reads])
        {
            reads.retain(|it| waits(it.id, it.end_ms));
        }
    }

    /// When the first request ends without an answer. Each list is in the order of time.
    fn first_end(&self) -> u64 {
        let write = self.writes.front().map(|it| it.end_ms);
        let asked = self.question.as_ref().map(|it| &it.reads);
        let confirmed = self.confirmed.iter().map(|(_, reads)| reads);
        let reads = confirmed.chain(asked).chain([&self.new_reads]);
        let first_reads = reads.filter_map(|it| Some(it.first()?.end_ms));
        first_reads.chain(write).min().unwrap_or(u64::MAX)
    }

    pub(super) fn session_and_seq(&self, id: RequestId) -> Option<(u64, u64)> {
        let write = self.writes.iter().find(|it| it.id == id)?;
        Some((write.session, write.number))
    }

    /// Returns whether reads wait for a question that can leave now.
    pub(super) fn has_new_question(&self, leader: Option<NodeId>) -> bool {
        leader.is_some() && self.question.is_none() && !self.new_reads.is_empty()
    }

    /// When something must be asked, or has waited for too long.
    pub(super) fn deadline(&self, leader: Option<NodeId>) -> u64 {
        let question = self.question.iter().map(|it| it.ask_ms);
        let asks = self.writes.iter().map(|it| it.retry.at_ms).chain(question);
        let first_ask = asks.filter(|_| leader.is_some()).min().unwrap_or(u64::MAX);
        first_ask.min(self.first_end())
    }
}
