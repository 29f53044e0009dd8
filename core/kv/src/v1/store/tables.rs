//! [`Tables`]: a store in the format of version 0.1.0, one redb file with a durable transaction per batch.

use std::fs::File;
use std::path::Path;

use raftbare::replica::{Batch, Change, ChunkToStore, Stored};
use raftbare::{LogIndex, NodeId};
use raftbare_server::internal::disk::Payload;
use raftbare_server::internal::store::{self, Owner, ReadSnapshot, Store};
use redb::backends::FileBackend;
use redb::{
    Database, ReadTransaction, ReadableDatabase, ReadableTable, StorageBackend, Table,
    WriteTransaction,
};
use tracing::info;

use super::StoreError;
use super::file::{self, Unsynced};
use super::replaced::Replaced;
use super::schema::{ABOUT, LOG, SNAPSHOTS, STATE, area};
use crate::v1::state::State;

/// The size of a row of a locally taken snapshot.
const SNAPSHOT_ROW_BYTES: usize = 1 << 14;
/// The number of bytes that one cleanup step removes.
const CLEAN_STEP_BYTES: usize = 1 << 18;

/// The content of a store.
#[derive(Debug)]
pub struct Loaded {
    pub stored: Stored<Payload>,
    /// The state at [`Stored::applied`].
    pub state: State,
}

pub(super) fn owner(id: NodeId) -> Owner {
    Owner { id, format: 0 }
}

/// A store in a redb file.
#[derive(Debug)]
pub struct Tables {
    pub(super) database: Database,
    identity: u64,
    /// Obsolete rows that cleanup has yet to remove.
    replaced: Option<Replaced>,
}

impl Tables {
    /// Opens the store in this file.
    pub(super) fn open(file: File, id: NodeId, syncs: bool) -> Result<(Self, Loaded), StoreError> {
        let file = FileBackend::new(file)?;
        match syncs {
            true => Self::open_on(file, id),
            false => Self::open_on(Unsynced(file), id),
        }
    }

    /// Creates an empty store atomically.
    pub(super) fn create_empty(path: &Path, id: NodeId) -> Result<(), StoreError> {
        info!(path = %path.display(), "creating an empty store");
        file::create(path, |file| Self::open(file, id, true).map(drop))
    }

    /// Creates a store atomically, with these log rows and this snapshot.
    pub(super) fn create(
        path: &Path,
        (id, identity): (NodeId, u64),
        rows: impl IntoIterator<Item = (u64, Vec<u8>)>,
        snapshot: (&mut dyn ReadSnapshot, u64),
    ) -> Result<(), StoreError> {
        let (snapshot, len) = snapshot;
        file::create(path, |file| {
            let (tables, _) = Self::open(file, id, true)?;
            tables.write(|transaction| {
                transaction
                    .open_table(ABOUT)?
                    .insert("identity", identity)?;
                let mut log = transaction.open_table(LOG)?;
                for (key, value) in rows {
                    log.insert(key, &value[..])?;
                }
                let mut snapshots = transaction.open_table(SNAPSHOTS)?;
                for offset in (0..len).step_by(SNAPSHOT_ROW_BYTES) {
                    let part = (len - offset).min(SNAPSHOT_ROW_BYTES as u64);
                    let part = snapshot.read(offset, part as usize)?;
                    snapshots.insert((0, offset), &part[..])?;
                }
                Ok(())
            })
        })
    }

    /// Opens the store in a storage backend of redb. A new store is made in one transaction.
    pub fn open_on(backend: impl StorageBackend, id: NodeId) -> Result<(Self, Loaded), StoreError> {
        let mut builder = Database::builder();
        builder.set_cache_size(64 << 20);
        // Otherwise redb trusts the pages of a cleanly closed store, even if they are damaged.
        builder.set_check_integrity_on_open(true);
        let database = builder.create_with_backend(backend)?;
        let transaction = database.begin_write()?;
        check_or_set_owner(&transaction, owner(id))?;
        let (identity, is_new) = identity(&transaction)?;
        let mut stored = load_log(&transaction)?;
        transaction.open_table(SNAPSHOTS)?;
        let state = load_state(&transaction, &mut stored)?;
        match is_new {
            true => transaction.commit()?,
            false => transaction.abort()?,
        }
        let replaced = Some(Replaced::find(&database)?);
        Ok((
            Self {
                database,
                identity,
                replaced,
            },
            Loaded { stored, state },
        ))
    }

    /// Runs `change` in one transaction, which is durable when this returns `Ok`.
    fn write(
        &self,
        change: impl FnOnce(&WriteTransaction) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let transaction = self.database.begin_write()?;
        change(&transaction)?;
        Ok(transaction.commit()?)
    }

    /// Returns the rows of the log.
    pub(super) fn log(&self) -> Result<Vec<(u64, Vec<u8>)>, StoreError> {
        let log = self.database.begin_read()?.open_table(LOG)?;
        let rows = log.iter()?;
        rows.map(|row| {
            let (key, value) = row?;
            Ok((key.value(), value.value().to_vec()))
        })
        .collect()
    }

    /// Returns all rows of all tables, with their names, to compare two stores.
    pub fn dump(&self) -> Result<Vec<(String, Vec<u8>)>, StoreError> {
        let transaction = self.database.begin_read()?;
        let log = self.log()?.into_iter();
        let mut rows: Vec<_> = log.map(|(key, row)| (format!("log {key}"), row)).collect();
        for row in transaction.open_table(STATE)?.iter()? {
            let (key, value) = row?;
            rows.push((format!("state {:?}", key.value()), value.value().to_vec()));
        }
        for row in transaction.open_table(SNAPSHOTS)?.iter()? {
            let (key, value) = row?;
            let name = format!("snapshots {:?}", key.value());
            rows.push((name, value.value().to_vec()));
        }
        for row in transaction.open_table(ABOUT)?.iter()? {
            let (key, value) = row?;
            let number = value.value().to_le_bytes().to_vec();
            rows.push((format!("about {}", key.value()), number));
        }
        Ok(rows)
    }

    fn save(&mut self, batch: &Batch<Payload>) -> Result<(), StoreError> {
        self.write(|transaction| save_batch(transaction, batch))?;
        if batch.snapshot().is_some() {
            self.replaced = Some(Replaced::find(&self.database)?);
        } else if let (Some(replaced), Some(_)) = (&mut self.replaced, batch.chunk()) {
            replaced.spare_next_area();
        }
        Ok(())
    }

    fn save_own_snapshot(&mut self, offset: u64, bytes: &[u8]) -> Result<(), StoreError> {
        if let Some(replaced) = &mut self.replaced {
            replaced.spare_next_area();
        }
        self.write(|transaction| {
            let next = 1 - area(&transaction.open_table(ABOUT)?)?;
            let mut snapshots = transaction.open_table(SNAPSHOTS)?;
            if offset == 0 {
                clear(&mut snapshots, next)?;
            }
            for (part, offset) in bytes
                .chunks(SNAPSHOT_ROW_BYTES)
                .zip((offset..).step_by(SNAPSHOT_ROW_BYTES))
            {
                snapshots.insert((next, offset), part)?;
            }
            Ok(())
        })
    }

    /// Removes some of the rows that a snapshot has replaced. Returns whether any remain.
    fn clean(&mut self) -> Result<bool, StoreError> {
        let Some(mut replaced) = self.replaced.take() else {
            return Ok(false);
        };
        let has_more = replaced.remove(&self.database, CLEAN_STEP_BYTES)?;
        self.replaced = has_more.then_some(replaced);
        Ok(has_more)
    }
}

impl Store for Tables {
    fn identity(&self) -> u64 {
        self.identity
    }

    fn save(&mut self, batch: &Batch<Payload>) -> Result<(), store::StoreError> {
        Ok(self.save(batch)?)
    }

    fn save_own_snapshot(&mut self, offset: u64, bytes: &[u8]) -> Result<(), store::StoreError> {
        Ok(self.save_own_snapshot(offset, bytes)?)
    }

    fn snapshot(&self) -> Result<Box<dyn ReadSnapshot>, store::StoreError> {
        let transaction = self.database.begin_read().map_err(StoreError::from)?;
        Ok(Box::new(OpenSnapshot(transaction)))
    }

    fn clean(&mut self) -> Result<bool, store::StoreError> {
        Ok(self.clean()?)
    }
}

/// The snapshot that was in use when the transaction began.
struct OpenSnapshot(ReadTransaction);

impl ReadSnapshot for OpenSnapshot {
    fn read(&mut self, offset: u64, len: usize) -> Result<Vec<u8>, store::StoreError> {
        Ok(read_snapshot(&self.0, offset, len)?)
    }
}

fn read_snapshot(
    transaction: &ReadTransaction,
    offset: u64,
    len: usize,
) -> Result<Vec<u8>, StoreError> {
    let area = area(&transaction.open_table(ABOUT)?)?;
    let snapshots = transaction.open_table(SNAPSHOTS)?;
    // The part that contains the offset begins there or before.
    let first = match snapshots.range((area, 0)..=(area, offset))?.next_back() {
        Some(row) => row?.0.value().1,
        None => offset,
    };
    let mut bytes = Vec::with_capacity(len);
    let mut end = first;
    for row in snapshots.range((area, first)..=(area, u64::MAX))? {
        let (key, part) = row?;
        if key.value().1 != end {
            break;
        }
        let part = part.value();
        let skipped = usize::try_from(offset.saturating_sub(end)).unwrap_or(usize::MAX);
        let rest = part.get(skipped..).unwrap_or_default();
        bytes.extend_from_slice(&rest[..rest.len().min(len - bytes.len())]);
        end += part.len() as u64;
        if bytes.len() == len {
            return Ok(bytes);
        }
    }
    match bytes.len() == len {
        true => Ok(bytes),
        false => Err(StoreError::damaged(
            "the snapshot is shorter than it should be",
        )),
    }
}

/// Checks that the store belongs to `owner`. A new store is assigned to `owner`.
fn check_or_set_owner(transaction: &WriteTransaction, owner: Owner) -> Result<(), StoreError> {
    let mut about = transaction.open_table(ABOUT)?;
    let Some(id) = about.get("id")?.map(|it| it.value()) else {
        about.insert("id", owner.id.get())?;
        return Ok(());
    };
    let id = NodeId::new(id);
    let format = about.get("format")?.map_or(0, |it| it.value());
    Ok(owner.check(Owner { id, format })?)
}

/// Returns the store ID, and whether it was just generated. Versions up to 0.1.3 stored no ID.
fn identity(transaction: &WriteTransaction) -> Result<(u64, bool), StoreError> {
    let mut about = transaction.open_table(ABOUT)?;
    if let Some(identity) = about.get("identity")? {
        return Ok((identity.value(), false));
    }
    let identity = store::new_identity();
    about.insert("identity", identity)?;
    Ok((identity, true))
}

fn load_log(transaction: &WriteTransaction) -> Result<Stored<Payload>, StoreError> {
    let mut stored = Stored::default();
    for row in transaction.open_table(LOG)?.iter()? {
        let (key, value) = row?;
        stored
            .load(key.value(), value.value())
            .map_err(StoreError::damaged)?;
    }
    Ok(stored)
}

fn load_state(
    transaction: &WriteTransaction,
    stored: &mut Stored<Payload>,
) -> Result<State, StoreError> {
    let about = transaction.open_table(ABOUT)?;
    let applied = about.get("applied")?.map_or(0, |it| it.value());
    stored.applied = LogIndex::new(applied);
    let mut state = State::at(applied);
    for row in transaction.open_table(STATE)?.iter()? {
        let (key, value) = row?;
        state
            .load_row(key.value(), value.value())
            .map_err(StoreError::damaged)?;
    }
    Ok(state)
}

/// Writes a batch, but leaves the rows that a new snapshot [replaces](Replaced) for later cleanup.
fn save_batch(transaction: &WriteTransaction, batch: &Batch<Payload>) -> Result<(), StoreError> {
    if let Some(chunk) = batch.chunk() {
        let next = 1 - area(&transaction.open_table(ABOUT)?)?;
        save_chunk(&mut transaction.open_table(SNAPSHOTS)?, next, chunk)?;
    }
    if batch.snapshot().is_some() {
        let mut about = transaction.open_table(ABOUT)?;
        let next = 1 - area(&about)?;
        about.insert("area", u64::from(next))?;
    }
    let replaced = batch.drop_through().map(LogIndex::get);
    let mut log = transaction.open_table(LOG)?;
    let mut bytes = Vec::new();
    for change in batch.changes() {
        match change {
            Change::Remove(keys) if replaced == Some(*keys.end()) => {}
            Change::Remove(keys) => log.retain_in(keys, |_, _| false)?,
            Change::Put(key, value) => {
                bytes.clear();
                value.encode(&mut bytes).map_err(StoreError::damaged)?;
                log.insert(key, &bytes[..])?;
            }
        }
    }
    Ok(())
}

type Snapshots<'a> = Table<'a, (u8, u64), &'static [u8]>;

fn save_chunk(
    snapshots: &mut Snapshots<'_>,
    area: u8,
    chunk: &ChunkToStore,
) -> Result<(), StoreError> {
    if chunk.offset() == 0 {
        clear(snapshots, area)?;
    }
    snapshots.insert((area, chunk.offset()), chunk.bytes())?;
    Ok(())
}

fn clear(snapshots: &mut Snapshots<'_>, area: u8) -> Result<(), StoreError> {
    Ok(snapshots.retain_in((area, 0)..=(area, u64::MAX), |_, _| false)?)
}
