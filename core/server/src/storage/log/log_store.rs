//! [`LogStore`]: a folder with the log and the snapshots of a node.
//!
//! | File | Content |
//! |---|---|
//! | `log-*` | the log: one [record](super::record) for each batch, with its [rows](super::rows) |
//! | `snapshot-INDEX-CHECKSUM` | the snapshot up to this index |
//! | `own.new`, `received.new` | the next snapshot, as far as it was written or has arrived |
//! | `service`, `database`, `joined` | notes of a service: its name, that it has a database, and that this node has begun to join |
//! | `panicked-INDEX` | a note that this command has ended the process |
//! | `lock` | nothing: it keeps a second process out |

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftbare::replica::{Batch, STATE_KEY, Snapshot, Stored};
use tracing::info;

use super::files::{DiskFolder, Folder, StoreFile};
use super::record::{self, HEADER};
use super::rows::{self, Table};
use super::segments::{Keys, Segments, Sizes};
use super::{Owner, Payload, ReadSnapshot, Store, StoreError, new_identity};
use crate::storage::data_dir;

const OWN: &str = "own.new";
const RECEIVED: &str = "received.new";
const SNAPSHOT: &str = "snapshot-";
/// Rows that are copied from another store go into records of about this number of bytes.
const COPIED: usize = 1 << 20;
/// Memory that is kept for the next record.
const MAX_ROOM: usize = 2 << 20;

/// A store with one write and one sync for each batch.
#[derive(Debug)]
pub struct LogStore {
    folder: Box<dyn Folder>,
    segments: Segments,
    identity: u64,
    /// The beginning of a new segment: the owner, and the row with the term, the vote and the snapshot.
    head: Vec<u8>,
    /// The number of bytes in `head` that say who the owner is.
    owner_len: usize,
    snapshot: Option<Snapshot>,
    /// The next record, with room for its header.
    record: Vec<u8>,
    /// Files of older snapshots.
    old: Vec<String>,
}

impl LogStore {
    /// Returns whether there is a store at this path. Only then, open it.
    pub fn exists(path: &Path) -> Result<bool, StoreError> {
        match fs::symlink_metadata(path) {
            Ok(_) => Ok(true),
            // After any other error, there may be one that is out of reach.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            Err(error) => Err(out_of_reach(&error)),
        }
    }

    /// Opens the store in this folder. Without `syncs`, a power failure can take everything.
    pub fn open(
        path: &Path,
        owner: Owner,
        syncs: bool,
    ) -> Result<(Self, Stored<Payload>), StoreError> {
        if let Err(error) = fs::read_dir(path) {
            return Err(match error.kind() {
                ErrorKind::NotFound => StoreError::other(
                    "its folder is not there, or is a link to one that is not there: is the volume mounted?",
                ),
                _ => out_of_reach(&error),
            });
        }
        let folder = Box::new(DiskFolder::open(path, syncs)?);
        if syncs {
            // The process that made the store can have been killed before it synced the name.
            data_dir::sync_name(path)?;
        }
        Self::open_in(folder, owner, Sizes::default())
    }

    /// Makes a store in this folder, once `fill` has written its content: if the power fails before, there is no store. Do
    /// not call this if there is one already.
    pub fn make(
        path: &Path,
        owner: Owner,
        fill: impl FnOnce(&mut Self) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        Self::make_with(path, owner, new_identity(), fill)
    }

    /// As [`make`](Self::make), for a store that takes the place of the one with this identity.
    pub fn make_with(
        path: &Path,
        owner: Owner,
        identity: u64,
        fill: impl FnOnce(&mut Self) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        info!(path = %path.display(), "makes a store");
        let new = &Self::unfinished(path);
        data_dir::make_private(new)?;
        // The lock comes first: another process can be making this store, too.
        let files = DiskFolder::open(new, true)?;
        for left_over in files.names()? {
            files.remove(&left_over)?;
        }
        let mut store = Self::new(
            Box::new(files),
            Segments::new(Sizes::default()),
            owner,
            identity,
        );
        store.append(0)?;
        fill(&mut store)?;
        // Windows renames no folder with open files. Elsewhere, the lock is held until the store has its name.
        #[cfg(windows)]
        drop(store);
        fs::rename(new, path)?;
        Ok(data_dir::sync(path.parent().unwrap_or(Path::new("")))?)
    }

    /// Returns the folder in which [`make`](Self::make) fills a store.
    pub fn unfinished(path: &Path) -> PathBuf {
        let mut new = path.as_os_str().to_owned();
        new.push(".new");
        new.into()
    }

    /// Makes a store in an empty folder.
    pub fn make_in(
        folder: Box<dyn Folder>,
        owner: Owner,
        sizes: Sizes,
    ) -> Result<Self, StoreError> {
        let mut store = Self::new(folder, Segments::new(sizes), owner, new_identity());
        store.append(0)?;
        Ok(store)
    }

    /// Opens the store in this folder.
    pub fn open_in(
        folder: Box<dyn Folder>,
        owner: Owner,
        sizes: Sizes,
    ) -> Result<(Self, Stored<Payload>), StoreError> {
        let (segments, table) = read(&*folder, sizes)?;
        let (found, identity) = table
            .owner
            .ok_or_else(|| StoreError::damaged("the store has no owner"))?;
        owner.check(found)?;
        let mut store = Self::new(folder, segments, owner, identity);
        if let Some(state) = table.rows.get(&STATE_KEY) {
            store.set_state(state)?;
        }
        let mut stored = Stored::default();
        for (key, value) in &table.rows {
            stored.load(*key, value).map_err(StoreError::damaged)?;
        }
        store.snapshot.clone_from(&stored.snapshot);
        store.check_snapshot()?;
        // Before old snapshots are removed: the log on the disk can still need one of them.
        store.segments.make_durable(&*store.folder)?;
        let in_use = store.snapshot.as_ref().map(name_of);
        for name in store.folder.names()? {
            let is_snapshot = name.starts_with(SNAPSHOT) || name == OWN || name == RECEIVED;
            if is_snapshot && Some(&name) != in_use.as_ref() {
                store.folder.remove(&name)?;
            }
        }
        Ok((store, stored))
    }

    fn new(folder: Box<dyn Folder>, segments: Segments, owner: Owner, identity: u64) -> Self {
        let mut head = Vec::new();
        rows::write_owner(owner, identity, &mut head);
        Self {
            folder,
            segments,
            identity,
            owner_len: head.len(),
            head,
            snapshot: None,
            record: vec![0; HEADER],
            old: Vec::new(),
        }
    }

    /// Reads all rows, to copy them into another store.
    pub fn rows(&self) -> Result<BTreeMap<u64, Vec<u8>>, StoreError> {
        Ok(read(&*self.folder, Sizes::default())?.1.rows)
    }

    /// Takes over the rows and the snapshot of another store. The snapshot was written as an own one before.
    pub fn copy(
        &mut self,
        rows: impl IntoIterator<Item = (u64, Vec<u8>)>,
        snapshot: Option<&Snapshot>,
    ) -> Result<(), StoreError> {
        if let Some(snapshot) = snapshot {
            self.use_snapshot(OWN, snapshot)?;
        }
        let mut highest = 0;
        for (key, value) in rows {
            if key == STATE_KEY {
                self.set_state(&value)?;
            }
            highest = key.max(highest);
            rows::write_row(key, &mut self.record, |record| {
                record.extend_from_slice(&value);
                Ok(())
            })?;
            if self.record.len() >= COPIED {
                self.append(highest)?;
            }
        }
        self.append(highest)
    }

    /// Appends the record that was prepared, with keys up to this one.
    fn append(&mut self, highest: u64) -> Result<(), StoreError> {
        let snapshot = self.snapshot.as_ref();
        let dropped = snapshot.map_or(0, |it| it.position().index.get());
        let keys = Keys { highest, dropped };
        let (head, record) = (&self.head, &mut self.record);
        self.segments.append(&*self.folder, head, record, keys)?;
        record::begin(record);
        record.shrink_to(MAX_ROOM);
        Ok(())
    }

    /// Takes note of the row with the term, the vote and the snapshot.
    fn set_state(&mut self, state: &[u8]) -> Result<(), StoreError> {
        self.head.truncate(self.owner_len);
        rows::write_row(STATE_KEY, &mut self.head, |head| {
            head.extend_from_slice(state);
            Ok(())
        })
    }

    /// Gives the file of a new snapshot its name. The next record brings it into use.
    fn use_snapshot(&mut self, file: &str, snapshot: &Snapshot) -> Result<(), StoreError> {
        self.folder.rename(file, &name_of(snapshot))?;
        self.folder.sync()?;
        let old = self.snapshot.replace(snapshot.clone());
        let old = old.as_ref().map(name_of);
        self.old.extend(old.filter(|it| *it != name_of(snapshot)));
        Ok(())
    }

    fn check_snapshot(&self) -> Result<(), StoreError> {
        let Some(snapshot) = &self.snapshot else {
            return Ok(());
        };
        let file = self.folder.open(&name_of(snapshot));
        let len = file.and_then(|mut file| file.size());
        match len {
            Ok(len) if len == snapshot.len() => Ok(()),
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error.into()),
            _ => Err(StoreError::damaged("the snapshot is not whole")),
        }
    }
}

impl Store for LogStore {
    fn identity(&self) -> u64 {
        self.identity
    }

    fn save(&mut self, batch: &Batch<Payload>) -> Result<(), StoreError> {
        if let Some(chunk) = batch.chunk() {
            let mut file = match chunk.offset() {
                0 => self.folder.create(RECEIVED)?,
                _ => self.folder.open(RECEIVED)?,
            };
            file.write(chunk.offset(), chunk.bytes())?;
            file.sync()?;
        }
        if let Some(snapshot) = batch.snapshot() {
            let is_received = batch.chunk().is_some_and(|it| it.snapshot() == snapshot);
            self.use_snapshot(if is_received { RECEIVED } else { OWN }, snapshot)?;
        }
        let written = rows::write_batch(batch, &mut self.record)?;
        if let Some(state) = written.state {
            let state = self.record[state].to_vec();
            self.set_state(&state)?;
        }
        match self.record.len() > HEADER {
            true => self.append(written.highest),
            false => Ok(()),
        }
    }

    fn save_own_snapshot(&mut self, offset: u64, bytes: &[u8]) -> Result<(), StoreError> {
        let mut file = match offset {
            0 => self.folder.create(OWN)?,
            _ => self.folder.open(OWN)?,
        };
        file.write(offset, bytes)?;
        Ok(file.sync()?)
    }

    fn snapshot(&self) -> Result<Box<dyn ReadSnapshot>, StoreError> {
        let snapshot = self.snapshot.as_ref().map(name_of);
        let file = snapshot.map(|name| self.folder.open(&name));
        Ok(Box::new(OpenSnapshot(file.transpose()?)))
    }

    fn clean(&mut self) -> Result<bool, StoreError> {
        match self.old.pop() {
            Some(name) => Ok(self.folder.remove(&name).map(|()| true)?),
            None => self.segments.clean(&*self.folder),
        }
    }
}

fn read(folder: &dyn Folder, sizes: Sizes) -> Result<(Segments, Table), StoreError> {
    let mut table = Table::default();
    let segments = Segments::open(folder, sizes, |record| table.apply(record))?;
    Ok((segments, table))
}

fn name_of(snapshot: &Snapshot) -> String {
    let (index, checksum) = (snapshot.position().index, snapshot.checksum());
    format!("{SNAPSHOT}{index}-{checksum:08x}")
}

fn out_of_reach(error: &std::io::Error) -> StoreError {
    StoreError::other(format!("cannot open it: {error}"))
}

/// The file of a snapshot. Without one, there is nothing to read.
struct OpenSnapshot(Option<Box<dyn StoreFile>>);

impl ReadSnapshot for OpenSnapshot {
    fn read(&mut self, offset: u64, len: usize) -> Result<Vec<u8>, StoreError> {
        let mut bytes = vec![0; len];
        match &mut self.0 {
            Some(file) => file.read(offset, &mut bytes)?,
            None if len == 0 => {}
            None => return Err(StoreError::damaged("there is no snapshot")),
        }
        Ok(bytes)
    }
}
