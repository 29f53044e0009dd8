//! [`SortedList`]: an ordered collection for a few items on a board, and for millions on a server.
//!
//! A `BTreeMap` would do the job, but each instance adds kilobytes of code to every firmware and WebAssembly module.

use alloc::vec::Vec;

/// The most items that an insertion or a removal moves. Unit tests need many chunks from few items.
const MAX_CHUNK: usize = if cfg!(test) { 3 } else { 128 };

/// An item whose key never changes while it is in a list.
pub(super) trait Keyed {
    type Key: Copy + Ord;

    fn key(&self) -> Self::Key;
}

/// Items with distinct keys, in ascending order. This is a B-tree of two levels, whose root changes only when a chunk becomes
/// full or empty.
#[derive(Debug, Clone)]
pub(super) struct SortedList<T> {
    /// Only a sole chunk can be empty. It keeps its memory, so that a short list stops allocating.
    chunks: Vec<Vec<T>>,
}

impl<T> Default for SortedList<T> {
    fn default() -> Self {
        Self { chunks: Vec::new() }
    }
}

impl<T: Keyed> SortedList<T> {
    /// Returns an empty list in which a few items take no more memory than they need.
    pub(super) fn with_capacity(len: usize) -> Self {
        Self {
            chunks: alloc::vec![Vec::with_capacity(len.min(MAX_CHUNK))],
        }
    }

    /// Returns the number of the chunk for a key, and the position of its item in that chunk, or where to insert the item.
    fn search(&self, key: T::Key) -> (usize, Result<usize, usize>) {
        let begins_by_key = |chunk: &Vec<T>| chunk.first().is_some_and(|item| item.key() <= key);
        let later_chunks = self.chunks.get(1..).unwrap_or_default();
        let number = later_chunks.partition_point(begins_by_key);
        let chunk = self.chunks.get(number).map_or(&[][..], Vec::as_slice);
        (number, chunk.binary_search_by_key(&key, T::key))
    }

    pub(super) fn get(&self, key: T::Key) -> Option<&T> {
        let (number, position) = self.search(key);
        self.chunks.get(number)?.get(position.ok()?)
    }

    pub(super) fn get_mut(&mut self, key: T::Key) -> Option<&mut T> {
        let (number, position) = self.search(key);
        self.chunks.get_mut(number)?.get_mut(position.ok()?)
    }

    pub(super) fn first(&self) -> Option<&T> {
        self.chunks.first()?.first()
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.chunks.iter().flatten()
    }

    /// Adds an item, unless its key is taken. Returns whether the item was added.
    pub(super) fn insert(&mut self, item: T) -> bool {
        if self.chunks.is_empty() {
            self.chunks = alloc::vec![Vec::new()];
        }
        let (number, position) = self.search(item.key());
        let (Some(chunk), Err(position)) = (self.chunks.get_mut(number), position) else {
            return false;
        };
        chunk.insert(position, item);
        if chunk.len() == MAX_CHUNK {
            let upper_half = chunk.split_off(MAX_CHUNK / 2);
            self.chunks.insert(number + 1, upper_half);
        }
        true
    }

    pub(super) fn remove(&mut self, key: T::Key) -> Option<T> {
        let (number, position) = self.search(key);
        let chunk = self.chunks.get_mut(number)?;
        let item = chunk.remove(position.ok()?);
        if chunk.is_empty() && self.chunks.len() > 1 {
            self.chunks.remove(number);
        }
        Some(item)
    }
}
