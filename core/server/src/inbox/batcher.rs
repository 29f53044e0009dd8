//! [`Batcher`]: requests that go to the thread of the node together.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use crate::util::tasks::task;

/// Collects what all tasks that are ready have for another thread. To wake that thread takes longer than a request.
pub(crate) struct Batcher<T> {
    waiting: Arc<Mutex<Vec<T>>>,
    send: Arc<dyn Fn(Vec<T>) + Send + Sync>,
}

impl<T: Send + 'static> Batcher<T> {
    pub(crate) fn new(send: impl Fn(Vec<T>) + Send + Sync + 'static) -> Self {
        Self {
            waiting: Arc::default(),
            send: Arc::new(send),
        }
    }

    /// Passes this on, after the tasks that are ready now have had their turn.
    pub(crate) fn push(&self, one: T) {
        // The list is whole at every moment, even if a thread has panicked.
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.push(one);
        if waiting.len() > 1 {
            return;
        }
        let (waiting, send) = (self.waiting.clone(), self.send.clone());
        tokio::spawn(task(async move {
            let all = std::mem::take(&mut *waiting.lock().unwrap_or_else(PoisonError::into_inner));
            send(all);
        }));
    }
}

impl<T> Clone for Batcher<T> {
    fn clone(&self) -> Self {
        let (waiting, send) = (self.waiting.clone(), self.send.clone());
        Self { waiting, send }
    }
}

impl<T> fmt::Debug for Batcher<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Batcher").finish_non_exhaustive()
    }
}
