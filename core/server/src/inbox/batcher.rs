//! [`Batcher`]: sends client requests to the node thread in batches.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use crate::util::tasks::task;

/// Batches the items of all ready tasks for the node thread, because waking that thread can cost more than a request.
pub(crate) struct Batcher<T> {
    /// The items that are not sent yet. While there are any, exactly one task is scheduled to send them.
    batch: Arc<Mutex<Vec<T>>>,
    send: Arc<dyn Fn(Vec<T>) + Send + Sync>,
}

impl<T: Send + 'static> Batcher<T> {
    pub(crate) fn new(send: impl Fn(Vec<T>) + Send + Sync + 'static) -> Self {
        Self {
            batch: Arc::default(),
            send: Arc::new(send),
        }
    }

    /// Queues an item. The batch is sent after the tasks that are ready now have run.
    pub(crate) fn push(&self, item: T) {
        // A panic cannot leave the batch inconsistent.
        let mut batch = self.batch.lock().unwrap_or_else(PoisonError::into_inner);
        batch.push(item);
        if batch.len() > 1 {
            return;
        }
        let (batch, send) = (self.batch.clone(), self.send.clone());
        tokio::spawn(task(async move {
            let items = std::mem::take(&mut *batch.lock().unwrap_or_else(PoisonError::into_inner));
            send(items);
        }));
    }
}

impl<T> Clone for Batcher<T> {
    fn clone(&self) -> Self {
        let (batch, send) = (self.batch.clone(), self.send.clone());
        Self { batch, send }
    }
}

impl<T> fmt::Debug for Batcher<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Batcher").finish_non_exhaustive()
    }
}
