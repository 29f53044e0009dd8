//! [`Disk`]: turns the engine's batches into changes of the rows that JavaScript stores, and caches the snapshot.

use alloc::rc::Rc;
use alloc::vec::Vec;
use core::mem;

use raftbare::LogPosition;
use raftbare::replica::{Batch, Change, STATE_KEY};

use super::items::{Items, Kind};

/// A command in the log.
pub(super) type Payload = Rc<[u8]>;

/// The keys of the metadata rows, which are below the replica's rows. Log entries have their indexes as keys.
pub(super) mod key {
    /// The format version, the node ID, and the store ID.
    pub(crate) const IDENTITY: i64 = -3;
    /// The stored commit index.
    pub(crate) const APPLIED: i64 = -2;
    /// The bytes of the snapshot.
    pub(crate) const SNAPSHOT: i64 = -1;
}

/// The indexes of the first and the last stored entry.
#[derive(Debug, Clone, Copy)]
pub(super) struct LogRange {
    pub(super) first: u64,
    pub(super) last: u64,
}

/// The module's view of a node's store, which changes in atomic steps.
#[derive(Debug, Default)]
pub(super) struct Disk {
    /// `None` if the log is empty.
    log: Option<LogRange>,
    /// The stored snapshot.
    snapshot: Vec<u8>,
    /// The snapshot that is being stored.
    next_snapshot: Option<Vec<u8>>,
    /// The part of a snapshot that has arrived from the leader.
    incoming: Vec<u8>,
    /// A snapshot of this node's state, until a batch installs it.
    local: Option<(LogPosition, Vec<u8>)>,
}

impl Disk {
    pub(super) fn new(log: Option<LogRange>, snapshot: Vec<u8>) -> Self {
        Self {
            log,
            snapshot,
            ..Self::default()
        }
    }

    pub(super) fn snapshot(&self) -> &[u8] {
        &self.snapshot
    }

    pub(super) fn set_local(&mut self, position: LogPosition, bytes: Vec<u8>) {
        self.local = Some((position, bytes));
    }

    /// Writes the changes that a batch makes to the rows. Snapshot chunks are not stored: after a restart, the leader
    /// sends the whole snapshot again.
    pub(super) fn store(&mut self, batch: &Batch<Payload>, items: &mut Vec<u8>) {
        if let Some(chunk) = batch.chunk() {
            let start = usize::try_from(chunk.offset()).unwrap_or(usize::MAX);
            self.incoming.truncate(start);
            self.incoming.extend_from_slice(chunk.bytes());
        }
        if let Some(snapshot) = batch.snapshot() {
            let local = self
                .local
                .take_if(|(position, _)| *position == snapshot.position());
            let bytes = match local {
                Some((_, bytes)) => bytes,
                None => mem::take(&mut self.incoming),
            };
            put(items, key::SNAPSHOT, &bytes);
            self.next_snapshot = Some(bytes);
        }
        for change in batch.changes() {
            match change {
                Change::Remove(keys) => self.remove(*keys.start(), *keys.end(), items),
                Change::Put(key, value) => {
                    let mut bytes = Vec::new();
                    let _ = value.encode(&mut bytes); // Writing to a `Vec` cannot fail.
                    put(items, i64::try_from(key).unwrap_or(i64::MAX), &bytes);
                    if key != STATE_KEY {
                        let first = self.log.map_or(key, |log| log.first);
                        self.log = Some(LogRange { first, last: key });
                    }
                }
            }
        }
    }

    /// Records that the last batch is durable.
    pub(super) fn stored(&mut self) {
        if let Some(bytes) = self.next_snapshot.take() {
            self.snapshot = bytes;
        }
    }

    /// Removes a prefix or a suffix of the log.
    fn remove(&mut self, from: u64, to: u64, items: &mut Vec<u8>) {
        let Some(LogRange { first, last }) = self.log else {
            return;
        };
        let from = from.max(first);
        let to = to.min(last);
        if from > to {
            return;
        }
        items.kind(Kind::Remove);
        items.number(from);
        items.number(to);
        self.log = match (from == first, to == last) {
            (true, true) => None,
            (true, false) => Some(LogRange {
                first: to.saturating_add(1),
                last,
            }),
            (false, _) => Some(LogRange {
                first,
                last: from.saturating_sub(1),
            }),
        };
    }
}

/// Appends the item that stores a row.
pub(super) fn put(items: &mut Vec<u8>, key: i64, bytes: &[u8]) {
    items.kind(Kind::Put);
    items.extend_from_slice(&(key as f64).to_le_bytes());
    items.bytes(bytes);
}
