//! The logs and snapshots of all groups of a host, in one redb database.

use raftbare::replica::{Batch, Change, Stored};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};

use crate::simulation::Result;

pub(crate) type GroupId = usize;
pub(crate) type Command = Vec<u8>;

/// By group, and by the key of [`Batch::changes`].
const RECORDS: TableDefinition<(u64, u64), &[u8]> = TableDefinition::new("records");
const SNAPSHOTS: TableDefinition<u64, &[u8]> = TableDefinition::new("snapshots");

/// A batch stays with the ID of its group, because a replica cannot tell it from the batch of another group.
pub(crate) struct Write {
    pub(crate) group: GroupId,
    pub(crate) batch: Batch<Command>,
    /// The bytes of [`Batch::snapshot`].
    pub(crate) snapshot: Option<Vec<u8>>,
}

pub(crate) struct Journal {
    database: Database,
}

impl Journal {
    pub(crate) fn open(database: Database) -> Result<Self> {
        let transaction = database.begin_write()?;
        transaction.open_table(RECORDS)?;
        transaction.open_table(SNAPSHOTS)?;
        transaction.commit()?;
        Ok(Self { database })
    }

    /// Stores all writes in one synced transaction.
    pub(crate) fn save(&self, writes: &[Write]) -> Result<()> {
        if writes.iter().all(|write| write.batch.is_empty()) {
            return Ok(());
        }
        let transaction = self.database.begin_write()?;
        let mut records = transaction.open_table(RECORDS)?;
        let mut snapshots = transaction.open_table(SNAPSHOTS)?;
        for write in writes {
            let group = write.group as u64;
            if let Some(bytes) = &write.snapshot {
                snapshots.insert(group, bytes.as_slice())?;
            }
            for change in write.batch.changes() {
                match change {
                    Change::Remove(keys) => {
                        let keys = (group, *keys.start())..=(group, *keys.end());
                        records.retain_in(keys, |_, _| false)?;
                    }
                    Change::Put(key, value) => {
                        let mut bytes = Vec::new();
                        value.encode(&mut bytes)?;
                        records.insert((group, key), bytes.as_slice())?;
                    }
                }
            }
        }
        drop((records, snapshots));
        Ok(transaction.commit()?)
    }

    /// Reads the records of one group, for its restart.
    pub(crate) fn replay(&self, group: GroupId) -> Result<Stored<Command>> {
        let group = group as u64;
        let records = self.database.begin_read()?.open_table(RECORDS)?;
        let mut stored = Stored::default();
        for row in records.range((group, 0)..=(group, u64::MAX))? {
            let (key, value) = row?;
            let (_, key) = key.value();
            stored.load(key, value.value())?;
        }
        Ok(stored)
    }

    pub(crate) fn snapshot(&self, group: GroupId) -> Result<Vec<u8>> {
        let snapshots = self.database.begin_read()?.open_table(SNAPSHOTS)?;
        let bytes = snapshots.get(group as u64)?;
        let bytes = bytes.ok_or_else(|| format!("group {group} has lost its snapshot"))?;
        Ok(bytes.value().to_vec())
    }
}
