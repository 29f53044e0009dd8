//! The chunks of a snapshot, and how a follower puts them together (§7).

use alloc::vec::Vec;

use super::envelope::Chunk;
use super::options::ReplicaOptions;
use super::snapshot::{Crc32, Snapshot};
use crate::codec::{self, NoRoom, Output};
use crate::{NodeId, Term};

/// The next chunk of a snapshot for a follower. Read its bytes, pass them to [`encode`](Self::encode), and send the
/// result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChunkToSend {
    pub(crate) from: NodeId,
    pub(crate) term: Term,
    pub(crate) snapshot: Snapshot,
    pub(crate) offset: u64,
    pub(crate) len: usize,
}

impl ChunkToSend {
    /// The snapshot: the newest one that this node has stored.
    #[must_use]
    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Offset of the first byte to read.
    #[must_use]
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// Number of bytes to read.
    #[must_use]
    #[expect(
        clippy::len_without_is_empty,
        reason = "a chunk without bytes is sent too: that of a snapshot without bytes"
    )]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Truncates the chunk to the chunk and envelope size limits, but not below one byte.
    pub(crate) fn cut(&mut self, options: &ReplicaOptions) {
        let overhead = codec::len_of(|writer| self.with(&[]).write(writer));
        let room = options.max_envelope_bytes().saturating_sub(overhead);
        self.len = self.len.min(options.chunk_bytes.min(room).max(1));
    }

    /// Encodes the envelope with these bytes. Returns the number of bytes written.
    ///
    /// Precondition: `bytes` are the [`len`](Self::len) bytes of the snapshot from [`offset`](Self::offset) on.
    /// Otherwise the follower detects a wrong checksum, and requests the whole snapshot again.
    pub fn encode(&self, bytes: &[u8], output: &mut impl Output) -> Result<usize, NoRoom> {
        self.with(bytes).encode(output)
    }

    fn with<'a>(&self, bytes: &'a [u8]) -> Chunk<'a> {
        Chunk {
            from: self.from,
            term: self.term,
            snapshot: self.snapshot.clone(),
            offset: self.offset,
            bytes,
        }
    }
}

/// A part of a snapshot from the leader. Write it to a new file if its offset is 0, and to the end of that file if not.
///
/// It can be longer than the leader's [`chunk_bytes`](ReplicaOptions::chunk_bytes): chunks that arrive while a batch is
/// being stored are joined, up to
/// [`max_snapshot_bytes_in_flight`](ReplicaOptions::max_snapshot_bytes_in_flight).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChunkToStore {
    pub(crate) snapshot: Snapshot,
    pub(crate) offset: u64,
    pub(crate) bytes: Vec<u8>,
}

impl ChunkToStore {
    /// The snapshot that it is a part of.
    #[must_use]
    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Position of its first byte in the snapshot.
    #[must_use]
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// The bytes.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

/// A partially received snapshot.
#[derive(Debug, Clone)]
pub(crate) struct Incoming {
    /// The latest term in which a leader sent this snapshot.
    term: Term,
    snapshot: Snapshot,
    /// Number of bytes that have arrived without a gap.
    offset: u64,
    crc: Crc32,
    /// The received bytes that are not in a batch yet.
    unsaved: Option<Vec<u8>>,
    /// Whether no chunk has arrived since the last [sign](Self::mark_idle) that the transfer has ended.
    is_idle: bool,
    /// Whether all bytes have arrived before, with a wrong checksum.
    was_damaged: bool,
}

/// How to handle a received chunk.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Reception {
    /// Answer with this number of bytes, once all of them are stored.
    Answer(u64),
    /// Do not reply. The leader sends the chunk again later.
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

    /// Records that the leader is silent, or has resumed sending entries. The transfer then no longer blocks log
    /// compaction at this node. A leader can resume the transfer until that compaction happens.
    pub(crate) fn mark_idle(&mut self) {
        self.is_idle = true;
    }

    /// Returns whether the transfer is idle, and no received bytes wait for a batch.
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
    /// A chunk of a different snapshot is accepted only if that snapshot is not older, or comes from a newer leader,
    /// which has no other snapshot to send.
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

    /// Returns whether all bytes have arrived.
    pub(crate) fn is_complete(&self) -> bool {
        self.offset == self.snapshot.len()
    }

    pub(crate) fn into_snapshot(self) -> Snapshot {
        self.snapshot
    }
}
