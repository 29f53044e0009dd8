//! [`within`]: a thread-local deadline for database reads.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::lock::lock;

thread_local! {
    static CURRENT: Deadline = Deadline::default();
}

/// The deadline of the reads on one thread. Other threads can enforce it.
#[derive(Clone, Default)]
pub(crate) struct Deadline(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    end: Option<Instant>,
    is_interrupted: bool,
}

/// Runs `read` with a time limit. If the database interrupts the read, returns an error that suggests `remedy`.
pub(crate) fn within<T>(
    limit: Duration,
    remedy: &str,
    read: impl FnOnce() -> T,
) -> Result<T, String> {
    let begin = |end| {
        CURRENT.with(|deadline| {
            let mut state = lock(&deadline.0);
            state.end = end;
            std::mem::take(&mut state.is_interrupted)
        })
    };
    begin(Instant::now().checked_add(limit));
    let result = read();
    match begin(None) {
        true => Err(format!(
            "the query was interrupted after {limit:.1?}: add an index, or {remedy}"
        )),
        false => Ok(result),
    }
}

#[cfg(feature = "sqlite")]
impl Deadline {
    pub(crate) fn of_this_thread() -> Self {
        CURRENT.with(Self::clone)
    }

    /// Calls `interrupt` and returns true if a read is overdue. The thread cannot begin its next read during the call.
    pub(crate) fn enforce(&self, interrupt: impl FnOnce()) -> bool {
        let mut state = lock(&self.0);
        if state.end.is_some_and(|it| Instant::now() >= it) {
            state.is_interrupted = true;
            interrupt();
        }
        state.is_interrupted
    }

    /// Ends the deadline of a read that has panicked.
    pub(crate) fn clear(&self) {
        *lock(&self.0) = State::default();
    }
}
