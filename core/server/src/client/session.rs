//! [`Session`]: numbers the writes of a client, so that each is applied once.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use crate::protocol::Request;
use crate::util::lock::lock;

/// The cluster forgets a session after a day without a write. It surely remembers one for this time.
const REMEMBERED: Duration = Duration::from_secs(3_600);

/// Answers of up to this number of bytes take less room than the entry that would remove them.
const SHORT: usize = 64;

/// The present session of a client. Writes that have begun in an earlier one end in it.
#[derive(Debug)]
pub(super) struct Sessions(Mutex<Arc<Mutex<Session>>>);

#[derive(Debug)]
struct Session {
    id: u64,
    next: u64,
    /// The numbers of the writes that wait for their answers.
    open: BTreeSet<u64>,
    /// Whether a write was answered.
    is_known: bool,
    has_long_answers: bool,
    /// Whether the cluster has forgotten the session.
    is_over: bool,
    /// Number of unanswered questions that would open the session.
    openings: usize,
    /// By the calendar, because an `Instant` stands still while the machine sleeps.
    used: SystemTime,
}

impl Session {
    fn new() -> Arc<Mutex<Self>> {
        Arc::new(Mutex::new(Self {
            id: RandomState::new().hash_one(()),
            next: 1,
            open: BTreeSet::new(),
            is_known: false,
            has_long_answers: false,
            is_over: false,
            openings: 0,
            used: SystemTime::now(),
        }))
    }

    fn is_usable(&self) -> bool {
        !self.is_over && is_recent(self.used)
    }
}

fn is_recent(time: SystemTime) -> bool {
    time.elapsed().is_ok_and(|it| it < REMEMBERED)
}

impl Sessions {
    pub(super) fn new() -> Self {
        Self(Mutex::new(Session::new()))
    }

    /// Returns the last question of a client, if it leaves answers behind.
    pub(super) fn end(&self) -> Option<Request> {
        let present = lock(&self.0);
        let session = lock(&present);
        session.has_long_answers.then(|| Request::End {
            session: session.id,
            open_from: session.next,
        })
    }

    pub(super) fn begin_write(&self) -> Write {
        let mut present = lock(&self.0);
        if !lock(&present).is_usable() {
            *present = Session::new();
        }
        let mut session = lock(&present);
        let (number, begun) = (session.next, SystemTime::now());
        session.next += 1;
        session.used = begun;
        session.open.insert(number);
        Write {
            session: present.clone(),
            number,
            begun,
            is_opening: false,
        }
    }
}

/// A write that waits for its answer, until this is dropped.
#[derive(Debug)]
pub(super) struct Write {
    session: Arc<Mutex<Session>>,
    number: u64,
    begun: SystemTime,
    /// Whether the last question would open the session.
    is_opening: bool,
}

impl Write {
    /// Returns the question for the next attempt.
    pub(super) fn question(&mut self, command: &[u8]) -> Request {
        let mut session = lock(&self.session);
        // Until a write was answered, the cluster may not know the session.
        let open_from = session
            .open
            .first()
            .filter(|_| session.is_known)
            .map_or(1, |it| *it);
        self.is_opening = open_from == 1;
        session.openings += usize::from(self.is_opening);
        Request::Write {
            session: session.id,
            number: self.number,
            open_from,
            command: command.to_vec(),
        }
    }

    pub(super) fn note_answer(self, len: usize) {
        let mut session = lock(&self.session);
        session.is_known = true;
        session.has_long_answers |= len > SHORT;
        session.openings -= usize::from(self.is_opening);
    }

    /// Ends the session, which the cluster does not know. Returns whether this write is not applied and never will be.
    ///
    /// If the state contained a recent write, it would contain its session. And no copy of the write that is still in
    /// flight can be applied, unless another question opens the session again.
    pub(super) fn end_session(self) -> bool {
        let mut session = lock(&self.session);
        session.is_over = true;
        session.openings == 0 && is_recent(self.begun)
    }
}

impl Drop for Write {
    fn drop(&mut self) {
        lock(&self.session).open.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the second write of a session whose first one took this number of attempts.
    fn second_write(sessions: &Sessions, attempts: usize) -> Write {
        let mut first = sessions.begin_write();
        (0..attempts).for_each(|_| drop(first.question(&[])));
        first.note_answer(0);
        sessions.begin_write()
    }

    #[test]
    fn a_write_is_repeated_in_a_new_session_only_if_that_is_safe() {
        let sessions = Sessions::new();
        assert!(second_write(&sessions, 1).end_session());
        assert!(!second_write(&sessions, 2).end_session());
        let mut slept = second_write(&sessions, 1);
        assert_eq!(slept.number, 2);
        slept.begun -= REMEMBERED;
        assert!(!slept.end_session());
    }

    #[test]
    fn a_client_that_has_slept_begins_a_new_session() {
        let sessions = Sessions::new();
        lock(&second_write(&sessions, 1).session).used -= REMEMBERED;
        assert_eq!(sessions.begin_write().number, 1);
    }
}
