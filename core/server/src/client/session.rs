//! [`Session`]: gives each write of a client a sequence number, so that the cluster can deduplicate retries.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use crate::protocol::Request;
use crate::util::lock::lock;

/// How long the client relies on an idle session. The cluster expires a session after a day without a write.
const SAFE_LIFETIME: Duration = Duration::from_secs(3_600);

/// Stored answers up to this length take less space than the log entry that would acknowledge them.
const MAX_SHORT_ANSWER: usize = 64;

/// The current session of a client. A write stays in the session in which it started.
#[derive(Debug)]
pub(super) struct Sessions(Mutex<Arc<Mutex<Session>>>);

#[derive(Debug)]
struct Session {
    id: u64,
    next_seq: u64,
    /// The sequence numbers of the writes that await a response. All are below `next_seq`.
    pending: BTreeSet<u64>,
    /// Whether a write has completed, which proves that the cluster has registered the session.
    is_registered: bool,
    /// Whether an answer was long enough to be worth acknowledging when the client closes.
    has_long_answers: bool,
    /// Whether the cluster has reported the session as unknown.
    is_expired: bool,
    /// The number of requests without a response that would register the session if they were applied.
    openings: usize,
    /// When the last write started. This is wall-clock time, because an `Instant` stands still while the machine sleeps.
    last_used: SystemTime,
}

impl Session {
    fn new() -> Arc<Mutex<Self>> {
        Arc::new(Mutex::new(Self {
            id: RandomState::new().hash_one(()),
            next_seq: 1,
            pending: BTreeSet::new(),
            is_registered: false,
            has_long_answers: false,
            is_expired: false,
            openings: 0,
            last_used: SystemTime::now(),
        }))
    }

    fn is_usable(&self) -> bool {
        !self.is_expired && is_recent(self.last_used)
    }
}

fn is_recent(time: SystemTime) -> bool {
    time.elapsed().is_ok_and(|it| it < SAFE_LIFETIME)
}

impl Sessions {
    pub(super) fn new() -> Self {
        Self(Mutex::new(Session::new()))
    }

    /// Returns the request that acknowledges all answers, if the cluster stores long answers for this client.
    pub(super) fn end(&self) -> Option<Request> {
        let current = lock(&self.0);
        let session = lock(&current);
        session.has_long_answers.then(|| Request::End {
            session: session.id,
            first_unacked: session.next_seq,
        })
    }

    pub(super) fn begin_write(&self) -> Write {
        let mut current = lock(&self.0);
        if !lock(&current).is_usable() {
            *current = Session::new();
        }
        let mut session = lock(&current);
        let (seq, started) = (session.next_seq, SystemTime::now());
        session.next_seq += 1;
        session.last_used = started;
        session.pending.insert(seq);
        Write {
            session: current.clone(),
            seq,
            started,
            is_opening: false,
        }
    }
}

/// A write that counts as pending until this value is dropped.
#[derive(Debug)]
pub(super) struct Write {
    session: Arc<Mutex<Session>>,
    seq: u64,
    started: SystemTime,
    /// Whether the request of the latest attempt would register the session.
    is_opening: bool,
}

impl Write {
    /// Returns the request for the next attempt, or `None` if a retry is no longer safe.
    pub(super) fn request(&mut self, command: &[u8]) -> Option<Request> {
        // The session of an earlier attempt can have expired while this machine slept. A retry would register that session
        // again, and be applied a second time.
        if self.is_opening && self.started.elapsed().is_ok_and(|it| it >= SAFE_LIFETIME) {
            return None;
        }
        let mut session = lock(&self.session);
        // Until a write has completed, the cluster may not know the session.
        let first_unacked = session
            .pending
            .first()
            .filter(|_| session.is_registered)
            .map_or(1, |it| *it);
        self.is_opening = first_unacked == 1;
        session.openings += usize::from(self.is_opening);
        Some(Request::Write {
            session: session.id,
            seq: self.seq,
            first_unacked,
            command: command.to_vec(),
        })
    }

    /// Records that the write was applied, with an answer of `len` bytes.
    pub(super) fn complete(self, len: usize) {
        let mut session = lock(&self.session);
        session.is_registered = true;
        session.has_long_answers |= len > MAX_SHORT_ANSWER;
        session.openings -= usize::from(self.is_opening);
    }

    /// Ends a session that the cluster does not know. Returns whether this write was not applied and never will be, so that
    /// a retry in a new session is safe.
    ///
    /// If the state contained a recent write, the state would also contain that write's session. And no duplicate that is
    /// still in flight can be applied, unless another request registers the session again.
    pub(super) fn end_session(self) -> bool {
        let mut session = lock(&self.session);
        session.is_expired = true;
        session.openings == 0 && is_recent(self.started)
    }
}

impl Drop for Write {
    fn drop(&mut self) {
        lock(&self.session).pending.remove(&self.seq);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the second write of a session whose first write took this number of attempts.
    fn second_write(sessions: &Sessions, attempts: usize) -> Write {
        let mut first = sessions.begin_write();
        (0..attempts).for_each(|_| drop(first.request(&[])));
        first.complete(0);
        sessions.begin_write()
    }

    #[test]
    fn a_write_is_repeated_in_a_new_session_only_if_that_is_safe() {
        let sessions = Sessions::new();
        assert!(second_write(&sessions, 1).end_session());
        assert!(!second_write(&sessions, 2).end_session());
        let mut slept = second_write(&sessions, 1);
        assert_eq!(slept.seq, 2);
        slept.started -= SAFE_LIFETIME;
        assert!(!slept.end_session());
    }

    #[test]
    fn a_write_that_opens_its_session_is_not_retried_after_a_sleep() {
        let first = Sessions::new().begin_write();
        let second = second_write(&Sessions::new(), 1);
        for (mut write, is_retried) in [(first, false), (second, true)] {
            write.request(&[]);
            write.started -= SAFE_LIFETIME;
            assert_eq!(write.request(&[]).is_some(), is_retried);
        }
    }

    #[test]
    fn a_client_that_has_slept_begins_a_new_session() {
        let sessions = Sessions::new();
        lock(&second_write(&sessions, 1).session).last_used -= SAFE_LIFETIME;
        assert_eq!(sessions.begin_write().seq, 1);
    }
}
