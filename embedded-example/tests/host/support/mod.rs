//! Simulated hardware. The examples also use it, to run on the host.

pub(crate) mod boards;
pub(crate) mod nor;
pub(crate) mod numbers;
pub(crate) mod random;
pub(crate) mod task;
pub(crate) mod wire;

use std::sync::{Mutex, MutexGuard, PoisonError};

use embassy_time::MockDriver;

/// Waits for exclusive use of the process's clock, and resets it to zero.
pub(crate) fn clock() -> MutexGuard<'static, ()> {
    static CLOCK: Mutex<()> = Mutex::new(());
    let clock = CLOCK.lock().unwrap_or_else(PoisonError::into_inner);
    MockDriver::get().reset();
    clock
}
