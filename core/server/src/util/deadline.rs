//! [`within`]: a time limit for the reads of a database on this thread.

use std::cell::Cell;
use std::time::{Duration, Instant};

thread_local! {
    static END: Cell<Option<Instant>> = const { Cell::new(None) };
    static IS_CUT: Cell<bool> = const { Cell::new(false) };
}

/// Runs a read. If a database has interrupted it after this time, the error says so, and has this remedy.
pub(crate) fn within<T>(
    time: Duration,
    remedy: &str,
    read: impl FnOnce() -> T,
) -> Result<T, String> {
    END.set(Instant::now().checked_add(time));
    IS_CUT.set(false);
    let result = read();
    END.set(None);
    match IS_CUT.get() {
        true => Err(format!(
            "the query was interrupted after {time:.1?}: add an index, or {remedy}"
        )),
        false => Ok(result),
    }
}

/// Returns whether the read on this thread must be interrupted.
#[cfg(feature = "sqlite")]
pub(crate) fn should_interrupt() -> bool {
    IS_CUT.set(IS_CUT.get() || END.get().is_some_and(|it| Instant::now() >= it));
    IS_CUT.get()
}
