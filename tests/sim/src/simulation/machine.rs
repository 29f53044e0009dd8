//! [`Machine`]: what the simulator tracks for each server.

use alloc::vec::Vec;

use crate::integration::Read;

/// One server, with its faults and the requests of its clients.
#[derive(Debug, Clone)]
pub(super) struct Machine {
    /// Number of timers so far. Only the newest one fires.
    pub(super) timer: u64,
    /// Number of power failures.
    pub(super) crashes: u64,
    /// The rate of its clock, in microseconds per thousand real microseconds.
    pub(super) clock_rate: u64,
    /// Until this time it does nothing, as under SIGSTOP.
    pub(super) paused_until: u64,
    /// Until this time each step of its disk is slow.
    pub(super) slow_disk_until: u64,
    /// Until this time it fails again after each restart.
    pub(super) resets_until: u64,
    /// Until this time its timer does not fire.
    pub(super) timer_held_until: u64,
    /// Until this time an input is not followed by its actions.
    pub(super) busy_until: u64,
    /// Pending reads.
    pub(super) reads: Vec<Read>,
}

impl Machine {
    /// The rate of a clock without drift.
    pub(super) const NOMINAL_CLOCK_RATE: u64 = 1_000;

    pub(super) const NEW: Self = Self {
        timer: 0,
        crashes: 0,
        clock_rate: Self::NOMINAL_CLOCK_RATE,
        paused_until: 0,
        slow_disk_until: 0,
        resets_until: 0,
        timer_held_until: 0,
        busy_until: 0,
        reads: Vec::new(),
    };
}
