//! [`Sessions`]: deduplicates writes, so that a write that is in the log several times is applied once.
//!
//! A sender numbers the writes of its session, and retries each write until it has the response. The session caches the
//! responses, so a duplicate gets the original response. Each write also acknowledges earlier responses, which frees them.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::codec::format::FormatError;
use crate::predecessor::LastWrite;

/// An unused session expires after this much cluster time.
pub(crate) const SESSION_TTL_MS: u64 = 24 * 60 * 60 * 1_000;

/// The sequence number of the first write of a session.
pub(crate) const FIRST_SEQ: u64 = 1;

/// The sequence number of a write that has no command and only acknowledges responses.
pub(crate) const ACK_ONLY: u64 = 0;

/// The session table, sorted by session ID.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Sessions(pub(super) Vec<Session>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Session {
    pub(super) id: u64,
    /// The cluster time of the session's last write.
    pub(super) used_ms: u64,
    /// The sender has acknowledged all lower sequence numbers. Never decreases.
    pub(super) first_unacked: u64,
    /// The cached responses, sorted by sequence number. No sequence number is below `first_unacked`.
    pub(super) responses: Vec<(u64, Vec<u8>)>,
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
    /// Applies a write at cluster time `now_ms`, unless it is a duplicate. Returns `None` if the sender has already
    /// acknowledged the response.
    pub(super) fn apply_once(
        &mut self,
        (id, seq): (u64, u64),
        first_unacked: u64,
        now_ms: u64,
        apply: impl FnOnce(&mut Vec<u8>) -> Result<(), FormatError>,
    ) -> Result<Option<Written>, FormatError> {
        let written = |answer| {
            Ok(Some(Written {
                session: id,
                number: seq,
                answer,
                is_skipped: false,
            }))
        };
        let Some(session) = self.get_or_open(id, first_unacked, now_ms) else {
            return written(None);
        };
        session.acknowledge(first_unacked);
        if seq < session.first_unacked {
            return Ok(None);
        }
        let response = match session.responses.binary_search_by_key(&seq, |it| it.0) {
            Ok(position) => session.responses.get(position).map(|it| it.1.clone()),
            Err(position) => {
                let mut response = Vec::new();
                apply(&mut response)?;
                session.responses.insert(position, (seq, response.clone()));
                Some(response)
            }
        };
        written(response)
    }

    /// Returns a session and marks it as used. Only a sender that has acknowledged nothing can open a session: for any
    /// other sender, an unknown session has expired. So the table cannot recognize a retry of an opening write once
    /// its session has expired, and senders must give up long before that.
    fn get_or_open(&mut self, id: u64, first_unacked: u64, now_ms: u64) -> Option<&mut Session> {
        let mut found = self.0.binary_search_by_key(&id, |it| it.id);
        if found.is_err() && first_unacked <= FIRST_SEQ {
            self.expire(now_ms.saturating_sub(SESSION_TTL_MS - 1));
            let position = self.0.partition_point(|it| it.id < id);
            let session = Session {
                id,
                used_ms: now_ms,
                first_unacked,
                responses: Vec::new(),
            };
            self.0.insert(position, session);
            found = Ok(position);
        }
        let session = self.0.get_mut(found.ok()?)?;
        session.used_ms = now_ms;
        Some(session)
    }

    /// Returns the sequence number below which the writes of a session are ignored. `None` if the session is unknown.
    pub(crate) fn first_unacked(&self, id: u64) -> Option<u64> {
        let position = self.0.binary_search_by_key(&id, |it| it.id);
        Some(self.0.get(position.ok()?)?.first_unacked)
    }

    /// Returns how many other sessions would outlast this session in an eviction. `None` if the session is unknown.
    pub(crate) fn used_since(&self, id: u64) -> Option<usize> {
        let session = self.0.iter().find(|it| it.id == id)?;
        let others = self.0.iter().filter(|it| it.id != id);
        Some(others.filter(|it| it.used_ms >= session.used_ms).count())
    }

    /// Continues a session from the log of an older application: see [`Predecessor`](crate::predecessor::Predecessor).
    pub(super) fn inherit(&mut self, last: LastWrite, now_ms: u64) {
        if let Some(session) = self.get_or_open(last.session, FIRST_SEQ, now_ms) {
            session.first_unacked = last.number;
            session.responses.push((last.number, last.answer));
        }
    }

    /// Removes the sessions that were last used before `before_ms`.
    pub(super) fn expire(&mut self, before_ms: u64) {
        self.0.retain(|it| it.used_ms >= before_ms);
    }

    /// Evicts the least recently used sessions until at most `max` are left.
    pub(super) fn evict_to(&mut self, max: usize) {
        while self.0.len() > max {
            let used = self.0.iter().map(|it| it.used_ms);
            let oldest = used.enumerate().min_by_key(|it| it.1);
            if let Some((position, _)) = oldest {
                self.0.remove(position);
            }
        }
    }

    /// Returns the sessions whose responses must be dropped, so that the sessions that are idle since `since_ms` cache at
    /// most `max` bytes. Each item is a session ID and the sequence number after its last response, oldest session first.
    pub(crate) fn excess_responses(&self, since_ms: u64, max: usize) -> Vec<(u64, u64)> {
        let idle = || {
            self.0
                .iter()
                .filter(|it| it.used_ms < since_ms && it.cached_bytes() > 0)
        };
        let mut total: usize = idle().map(Session::cached_bytes).sum();
        let mut idle: Vec<_> = idle().take_while(|_| total > max).collect();
        idle.sort_unstable_by_key(|it| it.used_ms);
        let excess = idle.into_iter().take_while(|it| {
            let before = total;
            total = total.saturating_sub(it.cached_bytes());
            before > max
        });
        excess
            .filter_map(|it| Some((it.id, it.responses.last()?.0.saturating_add(1))))
            .collect()
    }

    /// Returns whether there are more than `max` sessions, and at least one session is idle since `since_ms`.
    pub(crate) fn has_excess(&self, since_ms: u64, max: usize) -> bool {
        self.0.len() > max && self.0.iter().any(|it| it.used_ms < since_ms)
    }
}

impl Session {
    fn cached_bytes(&self) -> usize {
        self.responses.iter().map(|it| it.1.len()).sum()
    }

    /// Drops the responses that the sender has received.
    fn acknowledge(&mut self, first_unacked: u64) {
        self.first_unacked = self.first_unacked.max(first_unacked);
        let acked = self
            .responses
            .partition_point(|it| it.0 < self.first_unacked);
        self.responses.drain(..acked);
    }
}
