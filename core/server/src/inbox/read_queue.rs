//! [`ReadQueue`]: the order in which reads run, which lets a node recover from an overload.

use std::collections::VecDeque;
use std::iter;

use super::Callback;

/// Reads that wait only for a free thread. They run oldest first, but an abandoned read gives its place to the newest read.
///
/// It is not enough to skip an abandoned read. The next oldest is about to time out too, probably while it runs, so the node would
/// serve nobody for as long as callers retry. No read gets more reads ahead of it than it had, so a patient caller does not starve.
#[derive(Default)]
pub(crate) struct ReadQueue(VecDeque<Callback>);

impl ReadQueue {
    pub(crate) fn push(&mut self, read: Callback) {
        self.0.push_back(read);
    }

    /// Returns the next read that is not abandoned. After `None`, the queue is empty.
    pub(crate) fn pop(&mut self) -> Option<Callback> {
        let oldest = self.0.pop_front()?;
        if !oldest.is_abandoned() {
            return Some(oldest);
        }
        iter::from_fn(|| self.0.pop_back()).find(|newest| !newest.is_abandoned())
    }

    /// Returns whether the oldest read has lost its caller, which is a sign of overload.
    pub(crate) fn has_oldest_caller_left(&self) -> bool {
        self.0.front().is_some_and(Callback::has_caller_left)
    }

    /// Removes all reads, oldest first.
    pub(crate) fn take_all(&mut self) -> VecDeque<Callback> {
        std::mem::take(&mut self.0)
    }

    #[cfg(feature = "sqlite")]
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
