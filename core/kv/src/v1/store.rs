//! The store of a node: an append-only log, or a redb file as in version 0.1.0.
//!
//! The file `node-ID.redb` exists in both formats. Beside a log, it contains only `MARKER`, which version 0.1.0 refuses to
//! open. Without that file, version 0.1.0 would start as a new node that has never voted.

mod error;
mod file;
mod replaced;
mod schema;
mod tables;

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use clap::ValueEnum;
use raftbare::NodeId;
use raftbare::replica::Snapshot;
use raftbare_server::internal::store::{LogStore, Owner, Store};
use tracing::info;

use crate::folder;
use crate::v1::state::State;
pub use error::StoreError;
use tables::owner;
pub use tables::{Loaded, Tables};

/// The content of `node-ID.redb` beside a log.
const MARKER: &str = "The data of this node are in the folder beside this file that ends with .store. Keep this file.\n\
                      For version 0.1.0, start the node once with `--store redb`.\n";

/// The storage format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Form {
    /// An append-only log: the fastest
    #[default]
    Log,
    /// The format of version 0.1.0
    Redb,
}

/// Returns the paths of a node's log and of its redb file, and the owner of the log.
pub(crate) fn layout(dir: &Path, id: u64) -> (PathBuf, PathBuf, Owner) {
    let file = dir.join(format!("node-{id}.redb"));
    (file.with_extension("store"), file, owner(NodeId::new(id)))
}

/// Opens the store at `path`, or creates it if the file does not exist. A store in the other format is converted first.
pub fn open(
    path: &Path,
    id: NodeId,
    form: Form,
    syncs: bool,
) -> Result<(Box<dyn Store>, Loaded), StoreError> {
    let log = path.with_extension("store");
    let mut file = file::open(path)?;
    // A conversion may have been killed before it synced this file's directory entry.
    if syncs {
        folder::sync_name(path)?;
    }
    let has_log = match &mut file {
        Some(file) => is_marker(file)?,
        // The power may have failed before the marker was written.
        None => LogStore::exists(&log)?,
    };
    match (form, file) {
        (Form::Log, Some(file)) if !has_log => return convert_to_log(path, &log, file, id, syncs),
        (Form::Log, file) => {
            if !has_log {
                LogStore::make(&log, owner(id), |_| Ok(()))?;
            }
            if file.is_none() {
                write_marker(path)?;
            }
            return open_log(&log, id, syncs);
        }
        (Form::Redb, _) if has_log => convert_to_redb(path, &log, id)?,
        (Form::Redb, None) => Tables::create_empty(path, id)?,
        // A crash during the conversion may have left the log behind.
        (Form::Redb, Some(_)) => remove_log(&log)?,
    }
    let made = file::open(path)?;
    let file = made.ok_or_else(|| StoreError::other("another process has removed it"))?;
    let (tables, loaded) = Tables::open(file, id, syncs)?;
    Ok((Box::new(tables), loaded))
}

fn open_log(log: &Path, id: NodeId, syncs: bool) -> Result<(Box<dyn Store>, Loaded), StoreError> {
    let (store, stored) = LogStore::open(log, owner(id), syncs)?;
    let state = State::default();
    Ok((Box::new(store), Loaded { stored, state }))
}

fn is_marker(file: &mut File) -> Result<bool, StoreError> {
    let mut start = Vec::new();
    file.take(MARKER.len() as u64).read_to_end(&mut start)?;
    Ok(start == MARKER.as_bytes())
}

/// Writes the marker, which makes the log the authoritative store.
fn write_marker(path: &Path) -> Result<(), StoreError> {
    file::create(path, |mut file| {
        file.write_all(MARKER.as_bytes())?;
        Ok(file.sync_all()?)
    })
}

/// Converts a redb file into a log, and opens that.
fn convert_to_log(
    path: &Path,
    log: &Path,
    file: File,
    id: NodeId,
    syncs: bool,
) -> Result<(Box<dyn Store>, Loaded), StoreError> {
    let (tables, before) = Tables::open(file, id, true)?;
    info!(path = %path.display(), "converting the store into a log");
    remove_log(log)?;
    LogStore::make_with(log, owner(id), tables.identity(), |store| {
        let snapshot = before.stored.snapshot.as_ref();
        let (mut old, len) = (tables.snapshot()?, snapshot.map_or(0, Snapshot::len));
        let mut offset = 0;
        while offset < len || offset == 0 {
            let part = old.read(offset, (len - offset).min(COPY_CHUNK) as usize)?;
            store.save_own_snapshot(offset, &part)?;
            offset += COPY_CHUNK;
        }
        store.copy(tables.log()?, snapshot)
    })?;
    // The commit point of the conversion: the log replaces the redb file.
    write_marker(path)?;
    let (store, mut loaded) = open_log(log, id, syncs)?;
    // Version 0.1.0 stored the state, too.
    loaded.stored.applied = before.stored.applied;
    loaded.state = before.state;
    Ok((store, loaded))
}

/// The number of snapshot bytes that are copied at a time.
const COPY_CHUNK: u64 = 1 << 20;

/// Converts a log into a redb file.
fn convert_to_redb(path: &Path, log: &Path, id: NodeId) -> Result<(), StoreError> {
    let (store, stored) = LogStore::open(log, owner(id), true)?;
    info!(path = %path.display(), "converting the log into a redb file");
    let len = stored.snapshot.as_ref().map_or(0, Snapshot::len);
    Tables::create(
        path,
        (id, store.identity()),
        store.rows()?,
        (&mut *store.snapshot()?, len),
    )?;
    drop(store);
    remove_log(log)
}

fn remove_log(log: &Path) -> Result<(), StoreError> {
    match LogStore::exists(log)? {
        true => Ok(fs::remove_dir_all(log)?),
        false => Ok(()),
    }
}
