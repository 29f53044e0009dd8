//! [`UseIndex`]: the sessions in the order of their last use, so that no expiry or commit scans the table.

use super::sorted_list::{Keyed, SortedList};

/// The last use of a session. Sessions are evicted in this order, so the order of the fields is a replicated rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Use {
    pub(super) used_ms: u64,
    pub(super) id: u64,
}

impl Keyed for Use {
    type Key = Self;

    fn key(&self) -> Self {
        *self
    }
}

/// What determines the place of a session in the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct IndexEntry {
    pub(super) last_use: Use,
    /// Whether the session has a response of at least one byte.
    pub(super) is_caching: bool,
}

/// Each session is in one of the two lists. The oldest responses can follow any number of sessions that have none.
#[derive(Debug, Clone, Default)]
pub(super) struct UseIndex {
    caching: SortedList<Use>,
    others: SortedList<Use>,
}

impl UseIndex {
    fn list_for(&mut self, entry: IndexEntry) -> &mut SortedList<Use> {
        match entry.is_caching {
            true => &mut self.caching,
            false => &mut self.others,
        }
    }

    pub(super) fn insert(&mut self, entry: IndexEntry) {
        self.list_for(entry).insert(entry.last_use);
    }

    pub(super) fn remove(&mut self, entry: IndexEntry) {
        self.list_for(entry).remove(entry.last_use);
    }

    pub(super) fn oldest(&self) -> Option<&Use> {
        match (self.caching.first(), self.others.first()) {
            (Some(caching), Some(other)) => Some(caching.min(other)),
            (caching, other) => caching.or(other),
        }
    }

    /// Returns the uses at this time or later, in no particular order.
    pub(super) fn since(&self, since_ms: u64) -> impl Iterator<Item = &Use> {
        let is_recent = move |last_use: &&Use| last_use.used_ms >= since_ms;
        let caching = self.caching.iter().rev().take_while(is_recent);
        caching.chain(self.others.iter().rev().take_while(is_recent))
    }

    /// Returns the uses of the sessions that cache responses, oldest first.
    pub(super) fn caching(&self) -> impl Iterator<Item = &Use> {
        self.caching.iter()
    }

    /// Returns a use that follows between `count` and twice as many others. `None` if the index ends within that range.
    pub(super) fn after_oldest(&self, count: usize) -> Option<&Use> {
        let lists = [&self.caching, &self.others].into_iter();
        lists.filter_map(|list| list.iter().nth(count)).min()
    }
}
