//! [`QueueLimit`]: backpressure for the requests and frames that wait for the node thread.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bounds a queue by both item count and bytes: a large item takes several permits. Clones share the limit.
#[derive(Debug, Clone)]
pub(crate) struct QueueLimit(Arc<Semaphore>);

/// An item's share of a [`QueueLimit`]. Dropping the permit releases the share.
pub(crate) type Permit = OwnedSemaphorePermit;

impl QueueLimit {
    pub(crate) const PERMITS: usize = 1_024;
    const BYTES_PER_PERMIT: usize = 1 << 16;

    #[must_use]
    pub(crate) fn new() -> Self {
        Self(Arc::new(Semaphore::new(Self::PERMITS)))
    }

    /// Waits until the queue can take an item of `len` bytes.
    pub(crate) async fn take(&self, len: usize) -> Permit {
        let permit = self.0.clone().acquire_many_owned(Self::permits(len)).await;
        permit.expect("the semaphore is never closed")
    }

    /// Like [`take`](Self::take), but returns `None` instead of waiting. It does not overtake items that wait.
    pub(crate) fn try_take(&self, len: usize) -> Option<Permit> {
        self.0
            .clone()
            .try_acquire_many_owned(Self::permits(len))
            .ok()
    }

    fn permits(len: usize) -> u32 {
        let permits = (len / Self::BYTES_PER_PERMIT + 1).min(Self::PERMITS);
        u32::try_from(permits).unwrap_or(u32::MAX)
    }
}

impl Default for QueueLimit {
    fn default() -> Self {
        Self::new()
    }
}
