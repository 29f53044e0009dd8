//! [`WriteIndex`]: tells whether a queue has a write, without a scan.
//!
//! Writes usually complete in the order of their queue, so a scan that finds its write is short. But a node also applies the
//! writes of all other nodes, and a scan for such a write would visit the whole queue.

use alloc::vec::Vec;

/// Identifies a write, with all its retries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WriteKey {
    pub(super) session: u64,
    pub(super) seq: u64,
}

/// A sorted multiset of keys. A B-tree would add kilobytes of code to each firmware image.
#[derive(Debug, Default)]
pub(super) struct WriteIndex(Vec<WriteKey>);

impl WriteIndex {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    #[inline]
    pub(super) fn contains(&self, key: WriteKey) -> bool {
        self.0.binary_search(&key).is_ok()
    }

    pub(super) fn insert(&mut self, key: WriteKey) {
        let (Ok(position) | Err(position)) = self.0.binary_search(&key);
        self.0.insert(position, key);
    }

    /// Removes one occurrence of the key.
    pub(super) fn remove(&mut self, key: WriteKey) {
        if let Ok(position) = self.0.binary_search(&key) {
            self.0.remove(position);
        }
    }
}
