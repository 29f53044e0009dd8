//! [`WriteQueue`]: the pending writes of this node's clients, kept so that a turn need not visit the writes that only wait.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::error::RequestId;
use super::retry::Retry;
use super::write_index::{WriteIndex, WriteKey};

#[derive(Debug)]
pub(super) struct Write {
    pub(super) id: RequestId,
    pub(super) key: WriteKey,
    /// The acknowledgement of a remote client. `None` for a write in this process's own session.
    pub(super) first_unacked: Option<u64>,
    pub(super) command: Vec<u8>,
    /// The write is held back until the cluster has finalized this version. 0 once the write was sent.
    pub(super) version: u32,
    /// When to send the write to the leader, for the first time or again.
    pub(super) retry: Retry,
    /// How often the write was passed to a leader, which can be this node.
    pub(super) attempts: u8,
    pub(super) deadline_ms: u64,
}

impl Write {
    pub(super) fn is_own(&self) -> bool {
        self.first_unacked.is_none()
    }
}

/// The pending writes, in the order of submission, and therefore of their deadlines.
///
/// The process's own writes all have the same session, and ascending sequence numbers.
#[derive(Debug, Default)]
pub(super) struct WriteQueue {
    writes: VecDeque<Write>,
    /// This many writes at the front have ascending retry times, so none of them is due before the first write. That covers
    /// all sent writes, except while a retried or held-back write is pending.
    sorted: usize,
    /// The total length of the commands.
    bytes: usize,
    /// The keys of the writes of remote clients.
    remote: WriteIndex,
}

impl WriteQueue {
    pub(super) fn len(&self) -> usize {
        self.writes.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn first(&self) -> Option<&Write> {
        self.writes.front()
    }

    pub(super) fn get(&self, id: RequestId) -> Option<&Write> {
        self.writes.iter().find(|write| write.id == id)
    }

    /// Returns the sequence number of the first write in this process's own session.
    pub(super) fn first_own_seq(&self) -> Option<u64> {
        if self.remote.len() == self.len() {
            return None;
        }
        let own = self.writes.iter().find(|write| write.is_own());
        own.map(|write| write.key.seq)
    }

    pub(super) fn push(&mut self, write: Write) {
        if !write.is_own() {
            self.remote.insert(write.key);
        }
        self.bytes = self.bytes.saturating_add(write.command.len());
        self.writes.push_back(write);
    }

    /// Removes the oldest write with this key.
    pub(super) fn take(&mut self, key: WriteKey, own_session: u64) -> Option<Write> {
        let may_be_own = key.session == own_session
            && self.first_own_seq().is_some_and(|first| first <= key.seq);
        if !(may_be_own || self.remote.contains(key)) {
            return None;
        }
        self.take_first(|write| write.key == key)
    }

    /// Removes the oldest write that matches.
    pub(super) fn take_first(&mut self, matches: impl Fn(&Write) -> bool) -> Option<Write> {
        let position = self.writes.iter().position(matches)?;
        self.remove(position)
    }

    fn remove(&mut self, position: usize) -> Option<Write> {
        let write = self.writes.remove(position)?;
        if position < self.sorted {
            self.sorted = self.sorted.saturating_sub(1);
        }
        if !write.is_own() {
            self.remote.remove(write.key);
        }
        self.bytes = self.bytes.saturating_sub(write.command.len());
        Some(write)
    }

    /// Makes all writes due, for a new leader. Equal retry times are still sorted.
    pub(super) fn reset_retries(&mut self) {
        self.writes
            .iter_mut()
            .for_each(|write| write.retry = Retry::NOW);
    }

    /// Returns the earliest retry time.
    #[inline]
    pub(super) fn next_retry_ms(&self) -> u64 {
        let unsorted = (self.sorted..self.len()).map(|position| self.retry_ms_at(position));
        unsorted.fold(self.retry_ms_at(0), u64::min)
    }

    #[inline]
    fn retry_ms_at(&self, position: usize) -> u64 {
        let write = self.writes.get(position);
        write.map_or(u64::MAX, |write| write.retry.at_ms)
    }

    /// Visits the writes that are due, oldest first. `visit` may change only their `retry`, `attempts` and `version`.
    pub(super) fn for_each_due(&mut self, now_ms: u64, mut visit: impl FnMut(&mut Write)) {
        if self.retry_ms_at(0) <= now_ms {
            self.sorted = 0;
        }
        for position in self.sorted..self.len() {
            if let Some(write) = self.writes.get_mut(position)
                && write.retry.at_ms <= now_ms
            {
                visit(write);
            }
            if position == self.sorted
                && self.retry_ms_at(position.saturating_sub(1)) <= self.retry_ms_at(position)
            {
                self.sorted = position.saturating_add(1);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;

    const OWN: u64 = 0;

    fn write(id: u64, key: WriteKey, is_own: bool) -> Write {
        Write {
            id: RequestId(id),
            key,
            first_unacked: (!is_own).then_some(1),
            command: alloc::vec![0; id as usize % 5],
            version: 0,
            retry: Retry::NOW,
            attempts: 0,
            deadline_ms: 0,
        }
    }

    fn ids(queue: &WriteQueue, matches: impl Fn(&&Write) -> bool) -> Vec<RequestId> {
        queue
            .writes
            .iter()
            .filter(matches)
            .map(|write| write.id)
            .collect()
    }

    #[test]
    fn all_shortcuts_agree_with_a_scan() {
        for seed in 0..300 {
            let mut random = Random::new(seed);
            let mut queue = WriteQueue::default();
            let mut seq = 0;
            for now_ms in 0..200 {
                // Remote clients repeat their keys, and even use this process's session.
                let key = WriteKey {
                    session: random.below(2),
                    seq: random.below(seq + 2),
                };
                match random.below(16) {
                    0 => queue.reset_retries(),
                    1 | 2 => queue.push(write(now_ms, key, false)),
                    3 => {
                        seq += 1;
                        queue.push(write(now_ms, WriteKey { session: OWN, seq }, true));
                    }
                    4..=10 => {
                        let oldest = ids(&queue, |write| write.key == key).first().copied();
                        assert_eq!(
                            queue.take(key, OWN).map(|write| write.id),
                            oldest,
                            "seed {seed}"
                        );
                    }
                    _ => {
                        let due = ids(&queue, |write| write.retry.at_ms <= now_ms);
                        let mut visited = Vec::new();
                        queue.for_each_due(now_ms, |write| {
                            visited.push(write.id);
                            let wait_ms = [3, 30, 30, u64::MAX][random.below(4) as usize];
                            write.retry.at_ms = now_ms.saturating_add(wait_ms);
                        });
                        assert_eq!(visited, due, "seed {seed}");
                    }
                }
                let all = || queue.writes.iter();
                let retry_ms = all()
                    .map(|write| write.retry.at_ms)
                    .fold(u64::MAX, u64::min);
                assert_eq!(queue.next_retry_ms(), retry_ms, "seed {seed}");
                let own_seq = all()
                    .find(|write| write.is_own())
                    .map(|write| write.key.seq);
                assert_eq!(queue.first_own_seq(), own_seq, "seed {seed}");
                let bytes: usize = all().map(|write| write.command.len()).sum();
                assert_eq!(queue.bytes(), bytes, "seed {seed}");
            }
        }
    }

    #[test]
    fn a_steady_stream_leaves_no_write_to_scan() {
        let key = |seq| WriteKey { session: OWN, seq };
        // The waits of a follower and of a leader.
        for wait_ms in [300, u64::MAX] {
            let mut queue = WriteQueue::default();
            for now_ms in 1..1_000 {
                queue.push(write(now_ms, key(now_ms), true));
                queue.for_each_due(now_ms, |write| {
                    write.retry.at_ms = now_ms.saturating_add(wait_ms);
                });
                queue.take(key(now_ms.saturating_sub(100)), OWN);
                assert_eq!(queue.sorted, queue.len());
            }
        }
    }
}
