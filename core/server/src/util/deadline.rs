//! [`within`]: a thread-local deadline for database reads.

use std::cell::Cell;
use std::time::{Duration, Instant};

thread_local! {
    static DEADLINE: Cell<Option<Instant>> = const { Cell::new(None) };
    static IS_INTERRUPTED: Cell<bool> = const { Cell::new(false) };
}

/// Runs `read` with a time limit. If the database interrupts the read, returns an error that suggests `remedy`.
pub(crate) fn within<T>(
    limit: Duration,
    remedy: &str,
    read: impl FnOnce() -> T,
) -> Result<T, String> {
    DEADLINE.set(Instant::now().checked_add(limit));
    IS_INTERRUPTED.set(false);
    let result = read();
    DEADLINE.set(None);
    match IS_INTERRUPTED.get() {
        true => Err(format!(
            "the query was interrupted after {limit:.1?}: add an index, or {remedy}"
        )),
        false => Ok(result),
    }
}

/// Returns whether the read on this thread must be interrupted.
#[cfg(feature = "sqlite")]
pub(crate) fn should_interrupt() -> bool {
    IS_INTERRUPTED
        .set(IS_INTERRUPTED.get() || DEADLINE.get().is_some_and(|it| Instant::now() >= it));
    IS_INTERRUPTED.get()
}
