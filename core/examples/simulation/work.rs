//! The simulated time that work takes. Fixed costs keep a run deterministic.

use std::cell::Cell;

pub(super) const PACKET_NS: u64 = 2_000;
pub(super) const SYNC_NS: u64 = 500_000;

thread_local! {
    static SPENT_NS: Cell<u64> = const { Cell::new(0) };
    /// A disk reads and syncs 200 MB/s, unless a test slows down the disks of its thread.
    pub(crate) static DISK_BYTE_NS: Cell<u64> = const { Cell::new(5) };
}

pub(super) fn charge(ns: u64) {
    SPENT_NS.set(SPENT_NS.get() + ns);
}

/// Returns the result of the work, and the milliseconds that were charged for it.
pub(super) fn measure<T>(work: impl FnOnce() -> T) -> (T, u64) {
    SPENT_NS.set(0);
    let result = work();
    (result, SPENT_NS.get() / 1_000_000)
}
