//! [`QueueLimit`]: limits the calls or frames that wait for a node, and their bytes.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// QueueLimit for a number of things in a queue. A long one takes several places.
#[derive(Debug, Clone)]
pub(crate) struct QueueLimit(Arc<Semaphore>);

/// The place of something in a queue. It is free again when this is dropped.
pub(crate) type Permit = OwnedSemaphorePermit;

impl QueueLimit {
    pub(crate) const PERMITS: usize = 1_024;
    const BYTES_PER_PERMIT: usize = 1 << 16;

    #[must_use]
    pub(crate) fn new() -> Self {
        Self(Arc::new(Semaphore::new(Self::PERMITS)))
    }

    /// Waits for room for something of this length.
    pub(crate) async fn take(&self, len: usize) -> Permit {
        let places = (len / Self::BYTES_PER_PERMIT + 1).min(Self::PERMITS);
        let places = u32::try_from(places).unwrap_or(u32::MAX);
        let place = self.0.clone().acquire_many_owned(places).await;
        place.expect("the semaphore is never closed")
    }
}

impl Default for QueueLimit {
    fn default() -> Self {
        Self::new()
    }
}
