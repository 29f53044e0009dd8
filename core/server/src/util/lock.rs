//! [`lock`]: takes a lock, also after a panic.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a value that is whole at every moment, even if a thread has panicked.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
