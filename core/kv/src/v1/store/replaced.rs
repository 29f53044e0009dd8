//! [`Replaced`]: the rows that a new snapshot has replaced.

use raftbare::replica::{STATE_KEY, Snapshot, Stored};
use redb::{Database, Durability, ReadableDatabase, StorageError};

use super::StoreError;
use super::schema::{ABOUT, LOG, SNAPSHOTS, area};

/// The rows that the current snapshot has made obsolete. They are harmless, so they are removed in small steps that do not
/// delay batches.
#[derive(Debug)]
pub(super) struct Replaced {
    /// The last log index that the snapshot covers. `None` once no rows up to it remain.
    log: Option<u64>,
    /// The snapshot area that holds the previous snapshot. `None` once it is empty or in use again.
    area: Option<u8>,
}

impl Replaced {
    /// Finds the rows that the current snapshot may have made obsolete.
    pub(super) fn find(database: &Database) -> Result<Self, StoreError> {
        let transaction = database.begin_read()?;
        let mut stored = Stored::<Vec<u8>>::default();
        if let Some(state) = transaction.open_table(LOG)?.get(STATE_KEY)? {
            let loaded = stored.load(STATE_KEY, state.value());
            loaded.map_err(StoreError::damaged)?;
        }
        let last = |it: Snapshot| it.position().index.get();
        Ok(Self {
            log: stored.snapshot.map(last),
            area: Some(1 - area(&transaction.open_table(ABOUT)?)?),
        })
    }

    /// Excludes the spare area from cleanup, because the next snapshot is being written to it.
    pub(super) fn spare_next_area(&mut self) {
        self.area = None;
    }

    /// Removes rows of about `bytes` bytes in total. Returns whether any remain.
    pub(super) fn remove(&mut self, database: &Database, bytes: usize) -> Result<bool, StoreError> {
        let mut transaction = database.begin_write()?;
        // The next batch makes this transaction durable. If it is lost, the rows are removed after the restart.
        transaction.set_durability(Durability::None)?;
        if let Some(last) = self.log {
            let mut log = transaction.open_table(LOG)?;
            let rows = log.extract_from_if(1..=last, |_, _| true)?;
            if !consume_rows(rows.map(|row| Ok(row?.1.value().len())), bytes)? {
                self.log = None;
            }
        } else if let Some(area) = self.area {
            let mut snapshots = transaction.open_table(SNAPSHOTS)?;
            let rows = snapshots.extract_from_if((area, 0)..=(area, u64::MAX), |_, _| true)?;
            if !consume_rows(rows.map(|row| Ok(row?.1.value().len())), bytes)? {
                self.area = None;
            }
        }
        transaction.commit()?;
        Ok(self.log.is_some() || self.area.is_some())
    }
}

/// Consumes `rows`, given as their lengths, up to about `bytes` bytes. Returns whether more may remain.
fn consume_rows(
    mut rows: impl Iterator<Item = Result<usize, StorageError>>,
    bytes: usize,
) -> Result<bool, StoreError> {
    let mut taken = 0;
    while taken < bytes {
        match rows.next() {
            Some(len) => taken += len?,
            None => return Ok(false),
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use raftbare::NodeId;
    use raftbare::replica::{Replica, ReplicaOptions};
    use raftbare_server::internal::store::Store as _;
    use redb::ReadableTable;
    use redb::backends::InMemoryBackend;

    use super::*;
    use crate::v1::store::Tables;

    /// Returns the keys of the log, and the areas with rows of snapshots.
    fn keys(database: &Database) -> (Vec<u64>, Vec<u8>) {
        let transaction = database.begin_read().unwrap();
        let log = transaction.open_table(LOG).unwrap();
        let log = log.iter().unwrap().map(|row| row.unwrap().0.value());
        let snapshots = transaction.open_table(SNAPSHOTS).unwrap();
        let areas = snapshots.iter().unwrap();
        let mut areas: Vec<_> = areas.map(|row| row.unwrap().0.value().0).collect();
        areas.dedup();
        (log.collect(), areas)
    }

    #[test]
    fn small_steps_remove_all_that_a_snapshot_replaces() {
        let id = NodeId::new(1);
        let (mut tables, _) = Tables::open_on(InMemoryBackend::new(), id).unwrap();
        let mut replica = Replica::start(id, ReplicaOptions::default());
        replica.create_cluster(&[id]);
        for round in 0..3_u8 {
            for _ in 0..40 {
                replica.propose(vec![round; 100].into()).unwrap();
            }
            let bytes = vec![round; 100_000];
            for is_last in [false, true] {
                while let Some(batch) = replica.next_batch() {
                    tables.save(&batch).unwrap();
                    replica.persisted(batch).for_each(drop);
                }
                if !is_last {
                    let mut new = replica.begin_snapshot().unwrap();
                    new.write(&bytes);
                    tables.save_own_snapshot(0, &bytes).unwrap();
                    assert!(replica.finish_snapshot(new));
                }
            }
            assert!(keys(&tables.database).0.len() > 40);
            let mut replaced = Replaced::find(&tables.database).unwrap();
            let mut steps = 1;
            while replaced.remove(&tables.database, 1_000).unwrap() {
                steps += 1;
            }
            assert!(steps > 3, "{steps}");
            assert_eq!(keys(&tables.database), (vec![0], vec![1 - round % 2]));
            let mut snapshot = tables.snapshot().unwrap();
            assert_eq!(snapshot.read(0, bytes.len()).unwrap(), bytes);
        }
    }
}
