//! The Raft log and the bytes of snapshots, in one redb database. Every write is synced.

use std::io::{self, BufRead, BufReader, Read};

use raftbare::LogIndex;
use raftbare::replica::{Batch, Change, ChunkToSend, Snapshot, Stored};
use redb::{Database, ReadOnlyTable, ReadableDatabase, ReadableTable, TableDefinition};

use super::delete::delete_some;
use crate::simulation::Result;

const RECORDS: TableDefinition<u64, &[u8]> = TableDefinition::new("records");
/// The blocks of snapshots, by log index and offset. So a partial snapshot never touches the current one.
const BLOCKS: TableDefinition<(u64, u64), &[u8]> = TableDefinition::new("blocks");
/// With its key, a block fits a page of 16 KiB.
const BLOCK_BYTES: usize = 16_000;

pub(crate) struct Log {
    database: Database,
}

impl Log {
    pub(crate) fn open(database: Database) -> Result<Self> {
        let transaction = database.begin_write()?;
        transaction.open_table(RECORDS)?;
        transaction.open_table(BLOCKS)?;
        transaction.commit()?;
        Ok(Self { database })
    }

    pub(crate) fn load(&self) -> Result<Stored<Vec<u8>>> {
        let mut stored = Stored::default();
        for row in self.database.begin_read()?.open_table(RECORDS)?.iter()? {
            let (key, value) = row?;
            stored.load(key.value(), value.value())?;
        }
        Ok(stored)
    }

    pub(crate) fn save(&self, batch: &Batch<Vec<u8>>) -> Result<()> {
        if let Some(chunk) = batch.chunk() {
            let index = chunk.snapshot().position().index;
            self.write_snapshot(index, chunk.offset(), chunk.bytes())?;
        }
        if batch.changes().next().is_none() {
            return Ok(());
        }
        let transaction = self.database.begin_write()?;
        let mut records = transaction.open_table(RECORDS)?;
        for change in batch.changes() {
            match change {
                // Compaction can drop any number of records, so `prune_before` deletes those in steps.
                Change::Remove(keys) if *keys.end() < u64::MAX => {}
                Change::Remove(keys) => records.retain_in(keys, |_, _| false)?,
                Change::Put(key, value) => {
                    let mut bytes = Vec::new();
                    value.encode(&mut bytes)?;
                    records.insert(key, bytes.as_slice())?;
                }
            }
        }
        drop(records);
        Ok(transaction.commit()?)
    }

    /// Appends to the snapshot at this index. The bytes replace those of an earlier attempt.
    pub(crate) fn write_snapshot(&self, index: LogIndex, offset: u64, bytes: &[u8]) -> Result<()> {
        let index = index.get();
        let transaction = self.database.begin_write()?;
        let mut blocks = transaction.open_table(BLOCKS)?;
        let end = offset + bytes.len() as u64;
        blocks.retain_in((index, offset)..(index, end), |_, _| false)?;
        let offsets = (offset..).step_by(BLOCK_BYTES);
        for (offset, block) in offsets.zip(bytes.chunks(BLOCK_BYTES)) {
            blocks.insert((index, offset), block)?;
        }
        drop(blocks);
        Ok(transaction.commit()?)
    }

    pub(crate) fn read_snapshot(
        &self,
        snapshot: &Snapshot,
        offset: u64,
    ) -> Result<impl BufRead + use<>> {
        let reader = BlockReader {
            blocks: self.database.begin_read()?.open_table(BLOCKS)?,
            index: snapshot.position().index.get(),
            offset,
        };
        Ok(BufReader::new(reader.take(snapshot.len() - offset)))
    }

    pub(crate) fn read_chunk(&self, chunk: &ChunkToSend) -> Result<Vec<u8>> {
        let mut bytes = vec![0; chunk.len()];
        let mut reader = self.read_snapshot(chunk.snapshot(), chunk.offset())?;
        reader.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    /// Deletes about so many bytes of the records, and of the blocks, that the stored snapshot has replaced. Returns whether there
    /// were any.
    pub(crate) fn prune_before(&self, stored: &Snapshot, bytes: usize) -> Result<bool> {
        let index = stored.position().index.get();
        let transaction = self.database.begin_write()?;
        let had_records = delete_some(&mut transaction.open_table(RECORDS)?, 1..index + 1, bytes)?;
        let had_blocks = delete_some(
            &mut transaction.open_table(BLOCKS)?,
            (0, 0)..(index, 0),
            bytes,
        )?;
        let has_deleted = had_records || had_blocks;
        match has_deleted {
            true => transaction.commit()?,
            false => transaction.abort()?,
        }
        Ok(has_deleted)
    }
}

struct BlockReader {
    blocks: ReadOnlyTable<(u64, u64), &'static [u8]>,
    index: u64,
    offset: u64,
}

impl Read for BlockReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self { index, offset, .. } = *self;
        let missing = || io::Error::other(format!("snapshot {index} lacks byte {offset}"));
        let blocks = self.blocks.range((index, 0)..=(index, offset));
        let last = blocks.and_then(|mut blocks| blocks.next_back().transpose());
        let (key, block) = last.map_err(io::Error::other)?.ok_or_else(missing)?;
        let (_, start) = key.value();
        let rest = block.value().get((offset - start) as usize..);
        let mut rest = rest.filter(|rest| !rest.is_empty()).ok_or_else(missing)?;
        let len = rest.read(buffer)?;
        self.offset += len as u64;
        Ok(len)
    }
}
