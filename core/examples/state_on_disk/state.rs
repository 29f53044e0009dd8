//! The state machine, in a redb database of its own: rows to which commands append.

use std::io::BufRead;

use raftbare::LogIndex;
use redb::{
    Database, Durability, OwnedRange, ReadableDatabase, ReadableTable, TableDefinition,
    WriteTransaction,
};

use crate::simulation::Result;

const ROWS: TableDefinition<u64, &[u8]> = TableDefinition::new("rows");
const APPLIED: TableDefinition<(), u64> = TableDefinition::new("applied");

/// Encodes the command that appends these bytes to a row.
pub(crate) fn append(key: u64, bytes: &[u8]) -> Vec<u8> {
    [&key.to_le_bytes(), bytes].concat()
}

/// The rows and the applied index always change in one transaction, so no command is applied twice.
pub(crate) struct State {
    database: Database,
}

impl State {
    pub(crate) fn new(database: Database) -> Result<Self> {
        let transaction = database.begin_write()?;
        transaction.open_table(ROWS)?;
        transaction.open_table(APPLIED)?;
        transaction.commit()?;
        Ok(Self { database })
    }

    /// Builds the first state of a new cluster, which counts as log index 1. Does nothing if there already is a state.
    pub(crate) fn import(&self, commands: impl Iterator<Item = Vec<u8>>) -> Result<()> {
        if self.applied()? > LogIndex::ZERO {
            return Ok(());
        }
        let update = self.begin_update()?;
        for command in commands {
            update.apply(&command)?;
        }
        update.commit(LogIndex::new(1))?;
        self.sync()
    }

    pub(crate) fn applied(&self) -> Result<LogIndex> {
        applied_in(&self.database.begin_read()?.open_table(APPLIED)?)
    }

    pub(crate) fn get(&self, key: u64) -> Result<Vec<u8>> {
        row_in(&self.database.begin_read()?.open_table(ROWS)?, key)
    }

    pub(crate) fn begin_update(&self) -> Result<Update> {
        let mut transaction = self.database.begin_write()?;
        transaction.set_durability(Durability::None)?;
        Ok(Update { transaction })
    }

    /// Makes all earlier updates durable.
    pub(crate) fn sync(&self) -> Result<()> {
        Ok(self.database.begin_write()?.commit()?)
    }

    pub(crate) fn checkpoint(&self) -> Result<Checkpoint> {
        let rows = self.database.begin_read()?.open_table(ROWS)?;
        Ok(Checkpoint {
            rows: rows.range_owned(0..=u64::MAX)?,
        })
    }
}

/// An atomic change without a sync. redb writes a large one to the file as its cache fills.
pub(crate) struct Update {
    transaction: WriteTransaction,
}

impl Update {
    pub(crate) fn apply(&self, command: &[u8]) -> Result<()> {
        // An error for a malformed command would stop every node, again at each restart.
        let Some((key, bytes)) = command.split_first_chunk() else {
            return Ok(());
        };
        let key = u64::from_le_bytes(*key);
        let mut rows = self.transaction.open_table(ROWS)?;
        let mut row = row_in(&rows, key)?;
        row.extend(bytes);
        rows.insert(key, row.as_slice())?;
        Ok(())
    }

    /// Replaces all rows by those of a [`Checkpoint`].
    pub(crate) fn replace(&self, mut snapshot: impl BufRead) -> Result<()> {
        self.transaction.delete_table(ROWS)?;
        self.transaction.open_table(ROWS)?;
        while !snapshot.fill_buf()?.is_empty() {
            let mut len = [0; 4];
            snapshot.read_exact(&mut len)?;
            let mut command = vec![0; u32::from_le_bytes(len) as usize];
            snapshot.read_exact(&mut command)?;
            self.apply(&command)?;
        }
        Ok(())
    }

    pub(crate) fn commit(self, applied: LogIndex) -> Result<()> {
        if applied_in(&self.transaction.open_table(APPLIED)?)? == applied {
            return Ok(self.transaction.abort()?);
        }
        self.transaction
            .open_table(APPLIED)?
            .insert((), applied.get())?;
        Ok(self.transaction.commit()?)
    }
}

/// A cursor in a read transaction. Until you drop it, the file grows with each update.
pub(crate) struct Checkpoint {
    rows: OwnedRange<u64, &'static [u8]>,
}

impl Checkpoint {
    /// Returns about `len` more bytes, or none at the end. Each row is the command that creates it, after its length.
    pub(crate) fn read(&mut self, len: usize) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        while bytes.len() < len
            && let Some(row) = self.rows.next()
        {
            let (key, value) = row?;
            let command = append(key.value(), value.value());
            bytes.extend(u32::try_from(command.len())?.to_le_bytes());
            bytes.extend(command);
        }
        Ok(bytes)
    }
}

fn applied_in(table: &impl ReadableTable<(), u64>) -> Result<LogIndex> {
    Ok(LogIndex::new(
        table.get(())?.map_or(0, |index| index.value()),
    ))
}

fn row_in(table: &impl ReadableTable<u64, &'static [u8]>, key: u64) -> Result<Vec<u8>> {
    let row = table.get(key)?;
    Ok(row.map_or_else(Vec::new, |row| row.value().to_vec()))
}
