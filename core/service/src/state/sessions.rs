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

/// The session table.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Sessions {
    /// Sorted by session ID.
    table: Vec<Session>,
    /// No session was last used before this time. The bound only saves scans, so it can differ between nodes.
    #[serde(skip)]
    used_floor_ms: u64,
}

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
    /// The sessions must be sorted by their IDs.
    pub(super) fn new(table: Vec<Session>) -> Self {
        Self {
            table,
            used_floor_ms: 0,
        }
    }

    pub(super) fn all(&self) -> &[Session] {
        &self.table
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
        let response = match session.search(seq) {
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
        let mut found = self.table.binary_search_by_key(&id, |it| it.id);
        if found.is_err() && first_unacked <= FIRST_SEQ {
            self.expire(now_ms.saturating_sub(SESSION_TTL_MS - 1));
            let position = self.table.partition_point(|it| it.id < id);
            let session = Session {
                id,
                used_ms: now_ms,
                first_unacked,
                responses: Vec::new(),
            };
            self.table.insert(position, session);
            found = Ok(position);
        }
        let session = self.table.get_mut(found.ok()?)?;
        session.used_ms = now_ms;
        self.used_floor_ms = self.used_floor_ms.min(now_ms);
        Some(session)
    }

    /// Returns the sequence number below which the writes of a session are ignored. `None` if the session is unknown.
    pub(crate) fn first_unacked(&self, id: u64) -> Option<u64> {
        let position = self.table.binary_search_by_key(&id, |it| it.id);
        Some(self.table.get(position.ok()?)?.first_unacked)
    }

    /// Returns how many other sessions would outlast this session in an eviction. `None` if the session is unknown.
    pub(crate) fn used_since(&self, id: u64) -> Option<usize> {
        let session = self.table.iter().find(|it| it.id == id)?;
        let others = self.table.iter().filter(|it| it.id != id);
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
        if before_ms <= self.used_floor_ms {
            return;
        }
        self.table.retain(|it| it.used_ms >= before_ms);
        let used = self.table.iter().map(|it| it.used_ms);
        self.used_floor_ms = used.fold(u64::MAX, u64::min);
    }

    /// Evicts the least recently used sessions until at most `max` are left.
    pub(super) fn evict_to(&mut self, max: usize) {
        while self.table.len() > max {
            let used = self.table.iter().map(|it| it.used_ms);
            let oldest = used.enumerate().min_by_key(|it| it.1);
            if let Some((position, _)) = oldest {
                self.table.remove(position);
            }
        }
    }

    /// Returns the sessions whose responses must be dropped, so that the sessions that are idle since `since_ms` cache at
    /// most `max` bytes. Each item is a session ID and the sequence number after its last response, oldest session first.
    pub(crate) fn excess_responses(&self, since_ms: u64, max: usize) -> Vec<(u64, u64)> {
        let idle = || {
            self.table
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
        self.table.len() > max && self.table.iter().any(|it| it.used_ms < since_ms)
    }
}

impl Session {
    fn cached_bytes(&self) -> usize {
        self.responses.iter().map(|it| it.1.len()).sum()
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
        self.responses.drain(..acked);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::format::{decode, encode};
    use crate::random::Random;

    /// The replicated rule, without shortcuts. `new` is the session that the write would open, with the write's response.
    fn apply_plainly(table: &mut Vec<Session>, mut new: Session) -> Option<Written> {
        let (number, response) = new.responses.remove(0);
        if new.first_unacked <= FIRST_SEQ && table.iter().all(|it| it.id != new.id) {
            table.retain(|it| it.used_ms + SESSION_TTL_MS > new.used_ms);
            table.push(new.clone());
            table.sort_by_key(|it| it.id);
        }
        let mut answer = None;
        if let Some(session) = table.iter_mut().find(|it| it.id == new.id) {
            session.used_ms = new.used_ms;
            session.first_unacked = session.first_unacked.max(new.first_unacked);
            let responses = &mut session.responses;
            responses.push((number, response));
            responses.sort_by_key(|it| it.0);
            responses.dedup_by_key(|it| it.0);
            responses.retain(|it| it.0 >= session.first_unacked);
            answer = Some(responses.iter().find(|it| it.0 == number)?.1.clone());
        }
        Some(Written {
            session: new.id,
            number,
            answer,
            is_skipped: false,
        })
    }

    #[test]
    fn results_and_snapshots_follow_the_plain_rule() {
        for seed in 0..200 {
            let mut random = Random::new(seed);
            let mut sessions = Sessions::default();
            let mut plain: Vec<Session> = Vec::new();
            let mut now_ms = 0;
            for step in 0..=u8::MAX {
                match random.below(24) {
                    0 => sessions = decode(&encode(&sessions).unwrap()).unwrap(),
                    1 => {
                        let before_ms = (now_ms + 1_u64).saturating_sub(random.below(4));
                        sessions.expire(before_ms);
                        plain.retain(|it| it.used_ms >= before_ms);
                    }
                    2 => {
                        sessions.evict_to(3);
                        plain.sort_by_key(|it| (it.used_ms, it.id));
                        plain.drain(..plain.len().saturating_sub(3));
                        plain.sort_by_key(|it| it.id);
                    }
                    // Sessions reach the ages just before, at and after their expiry.
                    3..=5 => now_ms += SESSION_TTL_MS / 2 - random.below(2),
                    6..=7 => now_ms += 1,
                    _ => {
                        let id = random.below(8);
                        let seq = random.below(7);
                        let first_unacked = random.below(4);
                        let written = sessions.apply_once((id, seq), first_unacked, now_ms, |it| {
                            it.push(step);
                            Ok(())
                        });
                        let new = Session {
                            id,
                            used_ms: now_ms,
                            first_unacked,
                            responses: alloc::vec![(seq, alloc::vec![step])],
                        };
                        assert_eq!(written, Ok(apply_plainly(&mut plain, new)), "seed {seed}");
                    }
                }
                assert_eq!(
                    encode(&sessions),
                    postcard::to_allocvec(&plain).ok(),
                    "seed {seed}"
                );
            }
        }
    }
}
