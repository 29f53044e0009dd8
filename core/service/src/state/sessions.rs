//! [`Sessions`]: deduplicates writes, so that a write that is in the log several times is applied once.
//!
//! A sender numbers the writes of its session, and retries each write until it has the response. The session caches the
//! responses, so a duplicate gets the original response. Each write also acknowledges earlier responses, which frees them.

mod response;
mod sorted_list;
#[cfg(test)]
mod tests;
mod use_index;

use alloc::vec::Vec;
use core::fmt;

use serde::de::{SeqAccess, Visitor};
use serde::ser::SerializeSeq as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::codec::format::FormatError;
use crate::predecessor::LastWrite;
use response::CachedResponse;
use sorted_list::{Keyed, SortedList};
use use_index::{IndexEntry, Use, UseIndex};

/// An unused session expires after this much cluster time.
pub(crate) const SESSION_TTL_MS: u64 = 24 * 60 * 60 * 1_000;

/// The sequence number of the first write of a session.
pub(crate) const FIRST_SEQ: u64 = 1;

/// The sequence number of a write that has no command and only acknowledges responses.
pub(crate) const ACK_ONLY: u64 = 0;

/// A table is scanned until it has had more sessions than this. An index would take heap from a board's state in each copy.
const MAX_UNINDEXED: usize = if cfg!(test) { 6 } else { 64 };

/// The session table. It is encoded as the list of its sessions, sorted by ID. All other fields follow from that list.
#[derive(Debug, Clone, Default)]
pub(crate) struct Sessions {
    table: SortedList<Session>,
    /// Has all sessions if the table `is_indexed`, and otherwise none.
    by_use: UseIndex,
    is_indexed: bool,
    len: usize,
    /// The total length of all responses.
    cached_bytes: usize,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Session {
    pub(super) id: u64,
    /// The cluster time of the session's last write.
    pub(super) used_ms: u64,
    /// The sender has acknowledged all lower sequence numbers. Never decreases.
    pub(super) first_unacked: u64,
    /// The cached responses, sorted by sequence number. No sequence number is below `first_unacked`.
    pub(super) responses: Vec<(u64, CachedResponse)>,
    /// The total length of the responses. The table computes it when it takes the session.
    #[serde(skip)]
    pub(super) cached_bytes: usize,
}

/// The outcome of a committed write.
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Written {
    /// The ID of the sender's session.
    pub session: u64,
    /// The sequence number of the write in its session.
    pub number: u64,
    /// The encoded response. `None` if the write was skipped, or if the session has expired, in which case an earlier
    /// attempt may or may not have been applied.
    pub answer: Option<Vec<u8>>,
    /// Whether the cluster has skipped the write as a poison command.
    pub is_skipped: bool,
}

impl Sessions {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Adds a session, unless its ID is taken.
    pub(super) fn insert(&mut self, mut session: Session) {
        let cached_bytes = session.responses.iter().map(|(_, bytes)| bytes.len()).sum();
        session.cached_bytes = cached_bytes;
        let entry = session.index_entry();
        if !self.table.insert(session) {
            return;
        }
        self.len += 1;
        self.cached_bytes += cached_bytes;
        if self.is_indexed {
            self.by_use.insert(entry);
        } else if self.len > MAX_UNINDEXED {
            self.is_indexed = true;
            for session in self.table.iter() {
                self.by_use.insert(session.index_entry());
            }
        }
    }

    /// Returns the sessions that are not in the index: all or none.
    fn unindexed(&self) -> impl Iterator<Item = &Session> {
        self.table.iter().take_while(|_| !self.is_indexed)
    }

    fn oldest(&self) -> Option<Use> {
        let indexed = self.by_use.oldest().copied();
        indexed.or_else(|| self.unindexed().map(Session::last_use).min())
    }

    /// Removes the least recently used session. Returns `None` if the table is empty.
    fn remove_oldest(&mut self) -> Option<()> {
        let session = self.table.remove(self.oldest()?.id)?;
        self.by_use.remove(session.index_entry());
        self.len -= 1;
        self.cached_bytes -= session.cached_bytes;
        Some(())
    }

    /// Applies a write at cluster time `now_ms`, unless it is a duplicate. Returns `None` if the sender has already
    /// acknowledged the response.
    pub(super) fn apply_once(
        &mut self,
        (id, seq): (u64, u64),
        first_unacked: u64,
        now_ms: u64,
        apply: impl FnOnce(&mut Vec<u8>) -> Result<(), FormatError>,
    ) -> Result<Option<Written>, FormatError> {
        let written = |answer| Written {
            session: id,
            number: seq,
            answer,
            is_skipped: false,
        };
        self.open(id, first_unacked, now_ms);
        let result = self.update(id, now_ms, |session| {
            session.acknowledge(first_unacked);
            if seq < session.first_unacked {
                return Ok(None);
            }
            let response = match session.search(seq) {
                Ok(position) => session
                    .responses
                    .get(position)
                    .map(|(_, bytes)| bytes.to_vec()),
                Err(position) => {
                    let mut response = Vec::new();
                    apply(&mut response)?;
                    session.cached_bytes += response.len();
                    let cached = CachedResponse::new(&response);
                    session.responses.insert(position, (seq, cached));
                    Some(response)
                }
            };
            Ok(Some(written(response)))
        });
        result.unwrap_or_else(|| Ok(Some(written(None))))
    }

    /// Opens a session if it is unknown. Only a sender that has acknowledged nothing can open a session: for any
    /// other sender, an unknown session has expired. So the table cannot recognize a retry of an opening write once
    /// its session has expired, and senders must give up long before that.
    #[inline]
    fn open(&mut self, id: u64, first_unacked: u64, now_ms: u64) {
        if first_unacked <= FIRST_SEQ && self.table.get(id).is_none() {
            self.expire(now_ms.saturating_sub(SESSION_TTL_MS - 1));
            self.insert(Session {
                id,
                used_ms: now_ms,
                first_unacked,
                // Most sessions of a large table have one write, and `Vec` would reserve room for four.
                responses: Vec::with_capacity(1),
                cached_bytes: 0,
            });
        }
    }

    /// Marks a session as used, and changes it. Returns `None` if the session is unknown.
    #[inline]
    fn update<T>(
        &mut self,
        id: u64,
        now_ms: u64,
        change: impl FnOnce(&mut Session) -> T,
    ) -> Option<T> {
        let session = self.table.get_mut(id)?;
        let old_entry = session.index_entry();
        let old_bytes = session.cached_bytes;
        let result = change(session);
        self.cached_bytes = self.cached_bytes - old_bytes + session.cached_bytes;
        session.used_ms = now_ms;
        let new_entry = session.index_entry();
        if self.is_indexed && new_entry != old_entry {
            self.by_use.remove(old_entry);
            self.by_use.insert(new_entry);
        }
        Some(result)
    }

    /// Returns the sequence number below which the writes of a session are ignored. `None` if the session is unknown.
    pub(crate) fn first_unacked(&self, id: u64) -> Option<u64> {
        Some(self.table.get(id)?.first_unacked)
    }

    /// Returns how many other sessions would outlast this session in an eviction. `None` if the session is unknown.
    pub(crate) fn used_since(&self, id: u64) -> Option<usize> {
        let used_ms = self.table.get(id)?.used_ms;
        self.changed_since(used_ms).count().checked_sub(1)
    }

    /// Returns the sessions that were used at this time or later, in no particular order.
    pub(super) fn changed_since(&self, since_ms: u64) -> impl Iterator<Item = &Session> {
        let uses = self.by_use.since(since_ms);
        let indexed = uses.filter_map(|last_use| self.table.get(last_use.id));
        let is_recent = move |session: &&Session| session.used_ms >= since_ms;
        indexed.chain(self.unindexed().filter(is_recent))
    }

    /// Returns when the least recently used session was last used.
    pub(super) fn oldest_ms(&self) -> Option<u64> {
        Some(self.oldest()?.used_ms)
    }

    /// Continues a session from the log of an older application: see [`Predecessor`](crate::predecessor::Predecessor).
    pub(super) fn inherit(&mut self, last: LastWrite, now_ms: u64) {
        self.open(last.session, FIRST_SEQ, now_ms);
        self.update(last.session, now_ms, |session| {
            session.cached_bytes += last.answer.len();
            session.first_unacked = last.number;
            session.responses.push((last.number, last.answer.into()));
        });
    }

    /// Removes the sessions that were last used before `before_ms`.
    pub(super) fn expire(&mut self, before_ms: u64) {
        while self.has_idle(before_ms) && self.remove_oldest().is_some() {}
    }

    /// Evicts the least recently used sessions until at most `max` are left.
    pub(super) fn evict_to(&mut self, max: usize) {
        while self.len > max && self.remove_oldest().is_some() {}
    }

    /// Returns whether a session was last used before `before_ms`.
    pub(crate) fn has_idle(&self, before_ms: u64) -> bool {
        self.oldest_ms().is_some_and(|used_ms| used_ms < before_ms)
    }

    /// Lowers the cutoff of an expiry that would remove many more than `count` sessions of an indexed table.
    pub(crate) fn limit_expiry(&self, before_ms: u64, count: usize) -> u64 {
        let last = self.by_use.after_oldest(count);
        last.map_or(before_ms, |last| {
            before_ms.min(last.used_ms.saturating_add(1))
        })
    }

    /// Returns the sessions whose responses must be dropped, so that the sessions that are idle since `since_ms` cache at
    /// most `max` bytes. Each item is a session ID and the sequence number after its last response, oldest session first.
    pub(crate) fn excess_responses(
        &self,
        since_ms: u64,
        max: usize,
    ) -> impl Iterator<Item = (u64, u64)> {
        let mut excess = self.cached_bytes.saturating_sub(max);
        let caching = self
            .unindexed()
            .filter(|session| excess > 0 && session.cached_bytes > 0);
        let mut unindexed = Vec::from_iter(caching.map(Session::last_use));
        unindexed.sort_unstable();
        let uses = self.by_use.caching().copied().chain(unindexed);
        let mut idle = uses.filter_map(|last_use| self.table.get(last_use.id));
        let mut active = self.changed_since(since_ms);
        while excess > 0
            && let Some(session) = active.next()
        {
            excess = excess.saturating_sub(session.cached_bytes);
        }
        // The excess is a part of the idle sessions' bytes, so it ends before the first active session.
        core::iter::from_fn(move || {
            let session = idle.next().filter(|_| excess > 0)?;
            excess = excess.saturating_sub(session.cached_bytes);
            Some((session.id, session.responses.last()?.0.saturating_add(1)))
        })
    }
}

impl Serialize for Sessions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.len))?;
        for session in self.table.iter() {
            list.serialize_element(session)?;
        }
        list.end()
    }
}

impl<'de> Deserialize<'de> for Sessions {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Self::default())
    }
}

/// Decodes sessions straight into the table, so that they are never in memory twice.
impl<'de> Visitor<'de> for Sessions {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("sessions")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Self, A::Error> {
        self.table = SortedList::with_capacity(list.size_hint().unwrap_or(0));
        while let Some(session) = list.next_element()? {
            self.insert(session);
        }
        Ok(self)
    }
}

impl Keyed for Session {
    type Key = u64;

    fn key(&self) -> u64 {
        self.id
    }
}

impl Session {
    #[inline]
    fn last_use(&self) -> Use {
        Use {
            used_ms: self.used_ms,
            id: self.id,
        }
    }

    #[inline]
    fn index_entry(&self) -> IndexEntry {
        IndexEntry {
            last_use: self.last_use(),
            is_caching: self.cached_bytes > 0,
        }
    }

    /// Returns the position of a response, or where to insert it. Most writes are newer than all responses.
    #[inline]
    fn search(&self, seq: u64) -> Result<usize, usize> {
        match self.responses.last().is_none_or(|it| it.0 < seq) {
            true => Err(self.responses.len()),
            false => self.responses.binary_search_by_key(&seq, |it| it.0),
        }
    }

    /// Drops the responses that the sender has received.
    #[inline]
    fn acknowledge(&mut self, first_unacked: u64) {
        self.first_unacked = self.first_unacked.max(first_unacked);
        if self
            .responses
            .first()
            .is_none_or(|it| it.0 >= self.first_unacked)
        {
            return;
        }
        let acked = self
            .responses
            .partition_point(|it| it.0 < self.first_unacked);
        for (_, bytes) in self.responses.drain(..acked) {
            self.cached_bytes -= bytes.len();
        }
    }
}
