//! [`Incoming`]: the snapshot that a follower receives, chunk by chunk (§7).

use alloc::vec::Vec;

use super::checksum::Crc32;
use super::chunk::ChunkToStore;
use super::snapshot::Snapshot;
use crate::Term;
use crate::replica::outputs::envelope::Chunk;

/// A snapshot of which some bytes are here.
#[derive(Debug, Clone)]
pub(crate) struct Incoming {
    /// The newest term in which it was sent.
    term: Term,
    snapshot: Snapshot,
    /// Number of bytes that have arrived without a gap.
    offset: u64,
    crc: Crc32,
    /// The last of these bytes, as far as no batch contains them yet.
    unsaved: Option<Vec<u8>>,
    /// Whether no chunk has arrived since this node's last timeout.
    is_idle: bool,
    /// Whether all bytes have arrived before, with a wrong checksum.
    was_damaged: bool,
}

/// How to handle a received chunk.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Reception {
    /// Answer with this number of bytes, once all of them are stored.
    Answer(u64),
    /// Say nothing. The leader sends the chunk again later.
    Nothing,
    /// Tell the leader that the checksum is wrong. All bytes were dropped.
    Damaged,
}

impl Incoming {
    pub(crate) fn new(term: Term, snapshot: Snapshot) -> Self {
        Self {
            term,
            snapshot,
            offset: 0,
            crc: Crc32::new(),
            unsaved: None,
            is_idle: false,
            was_damaged: false,
        }
    }

    /// Notes a timeout of this node: it hears no leader. The next one may continue with the same snapshot.
    pub(crate) fn note_timeout(&mut self) {
        self.is_idle = true;
    }

    /// Returns whether the transfer has come to a halt, with all that has arrived stored.
    pub(crate) fn is_idle(&self) -> bool {
        self.is_idle && self.unsaved.is_none()
    }

    pub(crate) fn was_damaged(&self) -> bool {
        self.was_damaged
    }

    pub(crate) fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    pub(crate) fn offset(&self) -> u64 {
        self.offset
    }

    /// Takes a chunk if it is the next one. At most `max_unsaved` bytes wait for a batch, or one chunk.
    ///
    /// A chunk of another snapshot is taken only if that is no older one, or comes from a newer leader, which has no
    /// other.
    pub(crate) fn take(&mut self, chunk: &Chunk<'_>, max_unsaved: usize) -> Reception {
        if !self.snapshot.is_same_as(&chunk.snapshot) {
            let is_older = chunk.snapshot.position().index < self.snapshot.position().index;
            if is_older && chunk.term <= self.term {
                return Reception::Nothing;
            }
            *self = Self::new(chunk.term, chunk.snapshot.clone());
        }
        self.term = self.term.max(chunk.term);
        self.is_idle = false;
        let len = u64::try_from(chunk.bytes.len()).unwrap_or(u64::MAX);
        let end = self.offset.saturating_add(len);
        let is_next = chunk.offset == self.offset && end <= self.snapshot.len();
        if !is_next || (len == 0 && self.snapshot.len() > 0) {
            return Reception::Answer(self.offset);
        }
        let waiting = self.unsaved.as_ref().map_or(0, Vec::len);
        if waiting > 0 && waiting.saturating_add(chunk.bytes.len()) > max_unsaved {
            return Reception::Nothing;
        }
        self.crc.update(chunk.bytes);
        self.offset = end;
        if self.is_complete() && self.crc.value() != self.snapshot.checksum() {
            *self = Self::new(self.term, chunk.snapshot.clone());
            self.was_damaged = true;
            return Reception::Damaged;
        }
        let unsaved = self.unsaved.get_or_insert_default();
        unsaved.extend_from_slice(chunk.bytes);
        Reception::Answer(self.offset)
    }

    /// Returns the bytes that no batch contains yet, as one chunk.
    pub(crate) fn take_unsaved(&mut self) -> Option<ChunkToStore> {
        let bytes = self.unsaved.take()?;
        let len = u64::try_from(bytes.len()).unwrap_or(u64::MAX);
        Some(ChunkToStore {
            snapshot: self.snapshot.clone(),
            offset: self.offset.saturating_sub(len),
            bytes,
        })
    }

    /// Returns whether all bytes are here.
    pub(crate) fn is_complete(&self) -> bool {
        self.offset == self.snapshot.len()
    }

    pub(crate) fn into_snapshot(self) -> Snapshot {
        self.snapshot
    }
}
