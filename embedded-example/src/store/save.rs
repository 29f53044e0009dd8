//! Turns batches and snapshots into items.

use embassy_futures::yield_now;
use embedded_storage_async::nor_flash::NorFlash;
use raftbare::replica::{Batch, Change, Payload, STATE_KEY};

use super::Store;
use super::error::StoreError;
use super::item::{Item, Kind, MAX_VALUE, PIECE};

/// A snapshot that is being written.
///
/// Bytes that do not fill a piece stay in memory. That is safe: a snapshot counts only from its last chunk on, and an
/// interrupted transfer starts again.
#[derive(Debug, Default)]
pub(super) struct Pieces {
    /// Number of bytes that have arrived.
    len: usize,
    rest: heapless::Vec<u8, PIECE>,
}

impl<F: NorFlash> Store<F> {
    /// Stores a batch: each change is durable before the next one. When this returns, all of it is.
    pub async fn save<P: Payload>(&mut self, batch: &Batch<P>) -> Result<(), StoreError> {
        self.check_open()?;
        let chunk = batch.chunk();
        // A chunk may come together with an own snapshot, which stands in the spare slot. Then that comes first.
        let is_after = chunk.is_some_and(|chunk| {
            let marked = batch.snapshot();
            marked.is_some_and(|marked| marked != chunk.snapshot())
        });
        if let Some(chunk) = chunk.filter(|_| !is_after) {
            let total = chunk.snapshot().len();
            self.write_chunk(chunk.offset(), chunk.bytes(), total)
                .await?;
        }
        let snapshot = batch.snapshot().map(|it| it.position().index.get());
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

    /// Writes the bytes of an own snapshot, to be marked by a batch that follows.
    pub async fn write_snapshot(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        self.check_open()?;
        self.write_chunk(0, bytes, bytes.len() as u64).await
    }

    /// The offset is 0, or the end of the chunk before. `total` is the length of the snapshot.
    async fn write_chunk(
        &mut self,
        offset: u64,
        bytes: &[u8],
        total: u64,
    ) -> Result<(), StoreError> {
        if total > self.max_snapshot() as u64 {
            return Err(StoreError::SnapshotTooLong);
        }
        let (slot, pieces) = (self.ring.table.spare_slot(), &mut self.pieces);
        if offset == 0 {
            *pieces = Pieces::default();
            self.ring.table.keep(slot, 0..0);
        }
        if pieces.len as u64 != offset {
            return Err(StoreError::Damaged);
        }
        for &byte in bytes {
            let number = (pieces.len / PIECE) as u64;
            // There is room: a full piece is written at once.
            let _ = pieces.rest.push(byte);
            pieces.len += 1;
            if pieces.rest.is_full() || pieces.len as u64 == total {
                self.ring
                    .append(&Item::new(slot, number, &pieces.rest))
                    .await?;
                pieces.rest.clear();
                yield_now().await;
            }
        }
        Ok(())
    }

    /// Makes a change. `snapshot` is the index of the snapshot in the spare slot, if the state must name that one.
    async fn apply<P: Payload>(
        &mut self,
        change: Change<'_, P>,
        snapshot: Option<u64>,
    ) -> Result<(), StoreError> {
        let (table, mut buffer) = (&self.ring.table, [0; MAX_VALUE]);
        let (slot, records) = (table.slot(), table.numbers(Kind::Record));
        let item = match change {
            // The state says which entries a snapshot has replaced.
            Change::Remove(keys) if *keys.end() < u64::MAX || *keys.start() >= records.end => {
                return Ok(());
            }
            Change::Remove(keys) => Item::new(Kind::Cut, *keys.start(), &[]),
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
