//! The disk of a simulated node: rows, and snapshots as files.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use raftbare::LogPosition;
use raftbare::replica::{Batch, Change, Stored};

/// The data that survives a crash.
#[derive(Debug, Clone, Default)]
pub struct Disk {
    rows: BTreeMap<u64, Vec<u8>>,
    /// The bytes of the stored snapshot.
    pub snapshot: Vec<u8>,
    /// The verdict of the consistency check on this node.
    pub diverged_at: Option<u64>,
    /// Whether the state is an unconfirmed copy.
    pub is_copied: bool,
    /// The states that resyncs have replaced.
    pub set_aside: Vec<Vec<u8>>,
    /// The last entry that a batch has written.
    pub(super) last_position: Option<LogPosition>,
    incoming: Vec<u8>,
    /// The bytes of a local snapshot that no batch has made current yet.
    local: Option<(LogPosition, Vec<u8>)>,
}

impl Disk {
    /// Stores a batch.
    pub fn store(&mut self, batch: &Batch<Vec<u8>>) {
        if let Some(chunk) = batch.chunk() {
            self.incoming.truncate(chunk.offset() as usize);
            self.incoming.extend_from_slice(chunk.bytes());
        }
        if let Some(snapshot) = batch.snapshot() {
            let local = self
                .local
                .take_if(|(position, _)| *position == snapshot.position());
            self.snapshot = match local {
                Some((_, bytes)) => bytes,
                None => core::mem::take(&mut self.incoming),
            };
        }
        if let Some(record) = batch.records().last() {
            self.last_position = Some(record.position());
        }
        for change in batch.changes() {
            match change {
                Change::Remove(keys) => self.rows.retain(|key, _| !keys.contains(key)),
                Change::Put(key, value) => {
                    let mut bytes = Vec::new();
                    value.encode(&mut bytes).expect("a vector has room");
                    self.rows.insert(key, bytes);
                }
            }
        }
    }

    /// Stores the bytes of a local snapshot.
    pub(super) fn save(&mut self, position: LogPosition, bytes: Vec<u8>) {
        self.local = Some((position, bytes));
    }

    /// Returns what a restart needs.
    #[must_use]
    pub fn stored(&self) -> Stored<Vec<u8>> {
        let mut stored = Stored::default();
        for (&key, row) in &self.rows {
            stored.load(key, row).expect("rows are stored whole");
        }
        stored
    }
}
