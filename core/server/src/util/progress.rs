//! [`Progress`]: lets one thread see whether another thread still gets work done.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

thread_local! {
    static OWN: Arc<Progress> = Arc::default();
}

#[derive(Debug, Default)]
pub(crate) struct Progress {
    steps: AtomicU64,
    /// The number of [`LongWork`] guards.
    long_work: AtomicU64,
}

impl Progress {
    pub(crate) fn of_this_thread() -> Arc<Self> {
        OWN.with(Arc::clone)
    }

    /// Returns whether the thread has made a step since the last call, or is in [`LongWork`].
    pub(crate) fn take(&self) -> bool {
        self.steps.swap(0, Relaxed) > 0 || self.long_work.load(Relaxed) > 0
    }
}

/// Records that this thread has completed a piece of work.
pub(crate) fn step() {
    OWN.with(|it| it.steps.fetch_add(1, Relaxed));
}

/// A guard for work that has no steps, and whose duration grows with the data. That work counts as progress.
pub(crate) struct LongWork(Arc<Progress>);

impl LongWork {
    pub(crate) fn begin() -> Self {
        let progress = Progress::of_this_thread();
        progress.long_work.fetch_add(1, Relaxed);
        Self(progress)
    }
}

impl Drop for LongWork {
    fn drop(&mut self) {
        self.0.long_work.fetch_sub(1, Relaxed);
    }
}
