//! The store of a node: an append-only log, or a redb file as in version 0.1.0.
//!
//! The file `node-ID.redb` says which it is. With a log, its only content is `MARKER`: version 0.1.0 refuses that. If the
//! file was missing, that version would take the node for a new one, which has never voted.

mod error;
mod file;
mod replaced;
mod schema;
mod tables;

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::path::Path;

use clap::ValueEnum;
use raftbare::NodeId;
use raftbare::replica::Snapshot;
use raftbare_server::internal::store::{LogStore, Store};
use tracing::info;

use crate::folder;
use crate::v1::state::State;
pub use error::StoreError;
use tables::owner;
pub use tables::{Loaded, Tables};

/// The content of `node-ID.redb` beside a log.
const MARKER: &str = "The data of this node are in the folder beside this file that ends with .store. Keep this file.\n\
                      For version 0.1.0, start the node once with `--store redb`.\n";

/// The form of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Form {
    /// An append-only log: the fastest
    #[default]
    Log,
    /// The form of version 0.1.0
    Redb,
}

/// Opens the store in this file, or makes one if there is no such file. A store of the other form is converted first.
pub fn open(
    path: &Path,
    id: NodeId,
    form: Form,
    syncs: bool,
) -> Result<(Box<dyn Store>, Loaded), StoreError> {
    let log = path.with_extension("store");
    let mut file = file::find(path)?;
    // A conversion can have been killed before it synced the name of this file.
    if syncs {
        folder::sync_name(path)?;
    }
    let has_log = match &mut file {
        Some(file) => is_marker(file)?,
        // The power may have failed before the marker was written.
        None => LogStore::exists(&log)?,
    };
    match (form, file) {
        (Form::Log, Some(file)) if !has_log => return to_log(path, &log, file, id, syncs),
        (Form::Log, file) => {
            if !has_log {
                LogStore::make(&log, owner(id), |_| Ok(()))?;
            }
            if file.is_none() {
                mark(path)?;
            }
            return open_log(&log, id, syncs);
        }
        (Form::Redb, _) if has_log => to_redb(path, &log, id)?,
        (Form::Redb, None) => Tables::make_empty(path, id)?,
        // It can be left by a crash during the conversion.
        (Form::Redb, Some(_)) => remove(&log)?,
    }
    let made = file::find(path)?;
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

/// Says that the store is a log from now on.
fn mark(path: &Path) -> Result<(), StoreError> {
    file::make(path, |mut file| {
        file.write_all(MARKER.as_bytes())?;
        Ok(file.sync_all()?)
    })
}

/// Converts a redb file into a log, and opens that.
fn to_log(
    path: &Path,
    log: &Path,
    file: File,
    id: NodeId,
    syncs: bool,
) -> Result<(Box<dyn Store>, Loaded), StoreError> {
    let (tables, before) = Tables::open(file, id, true)?;
    info!(path = %path.display(), "converts the store into a log");
    remove(log)?;
    LogStore::make_with(log, owner(id), tables.identity(), |store| {
        let snapshot = before.stored.snapshot.as_ref();
        let (mut old, len) = (tables.snapshot()?, snapshot.map_or(0, Snapshot::len));
        let mut offset = 0;
        while offset < len || offset == 0 {
            let part = old.read(offset, (len - offset).min(PART) as usize)?;
            store.save_own_snapshot(offset, &part)?;
            offset += PART;
        }
        store.copy(tables.log()?, snapshot)
    })?;
    // This is the moment at which the log takes the place of the file.
    mark(path)?;
    let (store, mut loaded) = open_log(log, id, syncs)?;
    // Version 0.1.0 stored the state, too.
    loaded.stored.applied = before.stored.applied;
    loaded.state = before.state;
    Ok((store, loaded))
}

/// Number of bytes of a snapshot that are copied at a time.
const PART: u64 = 1 << 20;

/// Converts a log into a redb file.
fn to_redb(path: &Path, log: &Path, id: NodeId) -> Result<(), StoreError> {
    let (store, stored) = LogStore::open(log, owner(id), true)?;
    info!(path = %path.display(), "converts the log into a redb file");
    let len = stored.snapshot.as_ref().map_or(0, Snapshot::len);
    Tables::make(
        path,
        (id, store.identity()),
        store.rows()?,
        (&mut *store.snapshot()?, len),
    )?;
    drop(store);
    remove(log)
}

fn remove(log: &Path) -> Result<(), StoreError> {
    match LogStore::exists(log)? {
        true => Ok(fs::remove_dir_all(log)?),
        false => Ok(()),
    }
}
