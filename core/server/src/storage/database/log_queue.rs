//! [`LogQueue`]: the encoded log entries that a donor has applied, and has yet to send after a copy of its database.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use crate::util::lock::lock;

/// One of the two ends of a queue. The node's thread pushes, and the task of the transfer takes.
#[derive(Debug)]
pub(crate) struct LogQueue {
    /// `None` once the queue has exceeded its limit.
    bytes: Arc<Mutex<Option<VecDeque<u8>>>>,
    max_len: usize,
}

/// The first bytes of a queue.
pub(super) struct Taken {
    pub(super) bytes: Vec<u8>,
    /// The number of bytes that are still queued.
    pub(super) waiting: u64,
}

impl LogQueue {
    /// Returns both ends of a queue for at most `max_len` bytes.
    pub(crate) fn pair(max_len: usize) -> [Self; 2] {
        let bytes = Arc::new(Mutex::new(Some(VecDeque::new())));
        [bytes.clone(), bytes].map(|bytes| Self { bytes, max_len })
    }

    /// Returns whether the other end still exists.
    pub(crate) fn is_connected(&self) -> bool {
        Arc::strong_count(&self.bytes) > 1
    }

    /// Appends bytes. If too many are waiting already, the queue drops all of them, and stays overflowed.
    pub(crate) fn push(&self, bytes: &[u8]) {
        let mut queue = lock(&self.bytes);
        queue.take_if(|it| it.len() > self.max_len);
        if let Some(queue) = &mut *queue {
            queue.extend(bytes);
        }
    }

    /// Takes up to `max` bytes. Returns `None` if the queue has overflowed.
    pub(super) fn take(&self, max: usize) -> Option<Taken> {
        let mut queue = lock(&self.bytes);
        let queue = queue.as_mut()?;
        let bytes = queue.drain(..max.min(queue.len())).collect();
        let waiting = queue.len() as u64;
        Some(Taken { bytes, waiting })
    }
}
