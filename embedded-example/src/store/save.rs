//! Turns batches and snapshots into items.

use embassy_futures::yield_now;
use embedded_storage_async::nor_flash::NorFlash;
use raftbare::replica::{Batch, Change, Payload, STATE_KEY};

use super::Store;
use super::error::StoreError;
use super::item::{Item, Kind, MAX_VALUE, PIECE};

/// A snapshot that is being written.
///
/// Bytes that do not fill a piece stay in memory. That is safe: a snapshot is valid only after its last chunk, and an
/// interrupted transfer starts again.
#[derive(Debug, Default)]
pub(super) struct Pieces {
    /// Number of bytes that have arrived.
    len: usize,
    rest: heapless::Vec<u8, PIECE>,
}

impl<F: NorFlash> Store<F> {
    /// Stores a batch. Each change is durable before the next is written, and the whole batch is durable on return.
    pub async fn save<P: Payload>(&mut self, batch: &Batch<P>) -> Result<(), StoreError> {
        self.check_open()?;
        let chunk = batch.chunk();
        // A batch can have both a received chunk and a local snapshot, which occupies the spare slot. Then the local
        // snapshot is committed first.
        let is_after = chunk.is_some_and(|chunk| {
            let marked = batch.snapshot();
            marked.is_some_and(|marked| marked != chunk.snapshot())
        });
        if let Some(chunk) = chunk.filter(|_| !is_after) {
            let total = chunk.snapshot().len();
            self.write_chunk(chunk.offset(), chunk.bytes(), total)
                .await?;
        }
        let snapshot = batch
            .snapshot()
            .map(|snapshot| snapshot.position().index.get());
        for change in batch.changes() {
            self.apply(change, snapshot).await?;
        }
        if let Some(chunk) = chunk.filter(|_| is_after) {
            let total = chunk.snapshot().len();
            self.write_chunk(chunk.offset(), chunk.bytes(), total)
                .await?;
        }
        Ok(())
    }

    /// Writes the bytes of a local snapshot to the spare slot. A later batch makes it the current snapshot.
    pub async fn write_snapshot(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        self.check_open()?;
        self.write_chunk(0, bytes, bytes.len() as u64).await
    }

    /// `offset` is 0, or the end of the previous chunk. `total` is the length of the snapshot.
    async fn write_chunk(
        &mut self,
        offset: u64,
        bytes: &[u8],
        total: u64,
    ) -> Result<(), StoreError> {
        if total > self.max_snapshot() as u64 {
            return Err(StoreError::SnapshotTooLong);
        }
        let slot = self.ring.table.spare_slot();
        let pieces = &mut self.pieces;
        if offset == 0 {
            *pieces = Pieces::default();
            self.ring.table.keep(slot, 0..0);
        }
        if pieces.len as u64 != offset {
            return Err(StoreError::Damaged);
        }
        for &byte in bytes {
            let key = (pieces.len / PIECE) as u64;
            // The byte fits, because a full piece is written at once.
            let _ = pieces.rest.push(byte);
            pieces.len += 1;
            if pieces.rest.is_full() || pieces.len as u64 == total {
                self.ring
                    .append(&Item::new(slot, key, &pieces.rest))
                    .await?;
                pieces.rest.clear();
                yield_now().await;
            }
        }
        Ok(())
    }

    /// Stores one change. `snapshot` is the index of the snapshot in the spare slot, if that snapshot becomes current.
    async fn apply<P: Payload>(
        &mut self,
        change: Change<'_, P>,
        snapshot: Option<u64>,
    ) -> Result<(), StoreError> {
        let table = &self.ring.table;
        let mut buffer = [0; MAX_VALUE];
        let slot = table.slot();
        let records = table.keys(Kind::Record);
        let item = match change {
            // Compaction needs no item, because the state item has the snapshot's index. Nor does a truncation beyond
            // the log.
            Change::Remove(keys) if *keys.end() < u64::MAX || *keys.start() >= records.end => {
                return Ok(());
            }
            Change::Remove(keys) => Item::new(Kind::Truncate, *keys.start(), &[]),
            Change::Put(key, value) => {
                let len = value.encode(&mut buffer.as_mut_slice());
                let value = &buffer[..len.map_err(|_| StoreError::ItemTooLong)?];
                match (key, snapshot) {
                    (STATE_KEY, Some(index)) => {
                        Item::new(Kind::State, index << 1 | table.spare_slot() as u64, value)
                    }
                    (STATE_KEY, None) => Item::new(Kind::State, table.state, value),
                    _ => Item::new(Kind::Record, key, value),
                }
            }
        };
        self.ring.append(&item).await?;
        if self.ring.table.slot() != slot {
            self.ring.table.keep(slot, 0..0);
        }
        Ok(())
    }
}
