//! Type erasure for spawned tasks and threads.
//!
//! Spawning is monomorphized into 5 to 40 kB of code for each future or closure type, and each state machine would add
//! twenty such types. Boxing saves that binary size and compile time.
//!
//! Besides, an `async fn` is compiled in each crate that polls it, even if it is not generic. A plain function that returns
//! a [`Task`] keeps that code out of the application's crate.

use std::pin::Pin;
use std::thread;

/// The stack of a thread that runs SQL. `LIKE` recurses for each `%`, and SQLite's longest pattern overflows Rust's 2 MiB.
pub(crate) const SQL_STACK_BYTES: usize = 16 << 20;

/// A boxed future that is ready to be spawned.
pub(crate) type Task<T = ()> = Pin<Box<dyn Future<Output = T> + Send>>;

pub(crate) fn task<T>(future: impl Future<Output = T> + Send + 'static) -> Task<T> {
    Box::pin(future)
}

/// Boxes the closure that a thread will run.
pub(crate) fn job<T>(work: impl FnOnce() -> T + Send + 'static) -> Box<dyn FnOnce() -> T + Send> {
    Box::new(work)
}

/// Drops a value on a thread of its own, because dropping a large state would stall the caller.
pub(crate) fn discard<T: Send + 'static>(value: Option<T>) {
    if let Some(value) = value {
        thread::spawn(job(move || drop(value)));
    }
}
