//! Tasks and threads without their types.
//!
//! The code that starts one takes 5 to 40 kB for each type, and each state machine would bring twenty new types. Boxes save
//! that in every program, and the time to compile it.

use std::pin::Pin;
use std::thread;

/// A future for a runtime.
pub(crate) type Task<T = ()> = Pin<Box<dyn Future<Output = T> + Send>>;

pub(crate) fn task<T>(future: impl Future<Output = T> + Send + 'static) -> Task<T> {
    Box::pin(future)
}

/// Returns the work for a thread.
pub(crate) fn job<T>(work: impl FnOnce() -> T + Send + 'static) -> Box<dyn FnOnce() -> T + Send> {
    Box::new(work)
}

/// Drops a value on a thread of its own, because dropping a large state would stall the caller.
pub(crate) fn discard<T: Send + 'static>(value: Option<T>) {
    if let Some(value) = value {
        thread::spawn(job(move || drop(value)));
    }
}
