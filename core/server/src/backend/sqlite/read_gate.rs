//! [`ReadGate`]: holds new reads back, so that reads which overlap without a gap cannot keep the WAL growing.

use std::sync::{Condvar, Mutex, PoisonError};
use std::thread::{self, ThreadId};

use crate::util::deadline::Deadline;
use crate::util::lock::lock;

#[derive(Default)]
pub(super) struct ReadGate {
    state: Mutex<State>,
    opened: Condvar,
}

#[derive(Default)]
struct State {
    is_closed: bool,
    /// Once this is set, the gate stays open.
    is_retired: bool,
    /// The threads that are in a read.
    readers: Vec<(ThreadId, Deadline)>,
}

/// A read that has passed the gate. Drop this on the same thread, after the read's transaction has ended.
pub(super) struct Pass<'a> {
    gate: &'a ReadGate,
}

impl ReadGate {
    /// Waits until the gate is open.
    pub(super) fn enter(&self) -> Pass<'_> {
        let state = self.opened.wait_while(lock(&self.state), |it| it.is_closed);
        let mut state = state.unwrap_or_else(PoisonError::into_inner);
        let reader = (thread::current().id(), Deadline::of_this_thread());
        state.readers.push(reader);
        Pass { gate: self }
    }

    pub(super) fn close(&self) {
        let mut state = lock(&self.state);
        state.is_closed = !state.is_retired;
    }

    pub(super) fn open(&self) {
        lock(&self.state).is_closed = false;
        self.opened.notify_all();
    }

    /// Opens the gate for good.
    pub(super) fn retire(&self) {
        lock(&self.state).is_retired = true;
        self.open();
    }

    /// Returns whether a read is running that is worth waiting for. One that has outlived its deadline may never end.
    pub(super) fn has_timely_reader(&self) -> bool {
        let state = lock(&self.state);
        let mut deadlines = state.readers.iter().map(|(_, deadline)| deadline);
        deadlines.any(|deadline| !deadline.enforce(|| ()))
    }
}

impl Drop for Pass<'_> {
    fn drop(&mut self) {
        let own = thread::current().id();
        lock(&self.gate.state).readers.retain(|(id, _)| *id != own);
    }
}
