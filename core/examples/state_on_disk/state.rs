//! The state machine, in a redb database of its own: rows to which commands append.

use std::io::BufRead;

use raftbare::LogIndex;
use redb::{
    Database, Durability, OwnedRange, ReadableDatabase, ReadableTable, TableDefinition,
    WriteTransaction,
};

use super::delete::{ROW_COST, delete_some};
use crate::simulation::Result;

const ROWS: TableDefinition<u64, &[u8]> = TableDefinition::new("rows");
const APPLIED: TableDefinition<(), u64> = TableDefinition::new("applied");

/// Encodes the command that appends these bytes to a row.
pub(crate) fn append(key: u64, bytes: &[u8]) -> Vec<u8> {
    [&key.to_le_bytes(), bytes].concat()
}

/// The rows and the applied index always change in one transaction, so no command is applied twice. While that index is
/// zero, the rows can be a part of a [`Load`], so serve no reads.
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

    pub(crate) fn commit(self, applied: LogIndex) -> Result<()> {
        if applied_in(&self.transaction.open_table(APPLIED)?)? == applied {
            return Ok(self.transaction.abort()?);
        }
        self.commit_at(applied)
    }

    fn commit_at(self, applied: LogIndex) -> Result<()> {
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
    /// Returns up to about `len` more bytes, or none at the end. Each row is the command that creates it, after its length.
    pub(crate) fn read(&mut self, len: usize) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let mut cost = 0;
        while cost < len
            && let Some(row) = self.rows.next()
        {
            let (key, value) = row?;
            let command = append(key.value(), value.value());
            cost += ROW_COST + command.len();
            bytes.extend(u32::try_from(command.len())?.to_le_bytes());
            bytes.extend(command);
        }
        Ok(bytes)
    }
}

/// Replaces all rows by those of a [`Checkpoint`], in steps.
///
/// The applied index is zero until the last step. So after a crash, the replica asks for the whole load again.
pub(crate) struct Load {
    snapshot: Box<dyn BufRead>,
    index: LogIndex,
    has_old_rows: bool,
}

impl Load {
    pub(crate) fn new(snapshot: impl BufRead + 'static, index: LogIndex) -> Self {
        Self {
            snapshot: Box::new(snapshot),
            index,
            has_old_rows: true,
        }
    }

    /// Deletes or inserts about so many bytes. Returns whether the state is complete.
    pub(crate) fn step(&mut self, state: &State, bytes: usize) -> Result<bool> {
        // Each step is synced, or one later sync would have to write the whole state.
        let update = Update {
            transaction: state.database.begin_write()?,
        };
        if self.has_old_rows {
            self.has_old_rows = delete_some(&mut update.transaction.open_table(ROWS)?, .., bytes)?;
        }
        let is_complete = !self.has_old_rows && self.insert_some(&update, bytes)?;
        update.commit_at(if is_complete {
            self.index
        } else {
            LogIndex::ZERO
        })?;
        Ok(is_complete)
    }

    /// Returns whether the snapshot has ended.
    fn insert_some(&mut self, update: &Update, bytes: usize) -> Result<bool> {
        let mut cost = 0;
        while cost < bytes {
            if self.snapshot.fill_buf()?.is_empty() {
                return Ok(true);
            }
            let mut len = [0; 4];
            self.snapshot.read_exact(&mut len)?;
            let mut command = vec![0; u32::from_le_bytes(len) as usize];
            self.snapshot.read_exact(&mut command)?;
            update.apply(&command)?;
            cost += ROW_COST + command.len();
        }
        Ok(false)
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
