//! Creates and discards *blank* stores: stores without an entry that a leader has written.
//!
//! A blank store holds no write, and its node has acknowledged none. Discarding it is safe, because its store ID ends with
//! it, and peers accept a node ID only together with its store ID.

use std::fs;
use std::path::Path;

use raftbare::replica::Stored;
use raftbare::{ClusterConfig, LogEntries, LogEntry, LogPosition, NodeId, Term, codec};
use raftbare_service::engine::{Member, member_entry};

use crate::Stop;
#[cfg(feature = "sqlite")]
use crate::storage::database::{self, error::DatabaseError};
use crate::storage::log::{LogStore, Payload, StoreError};
use crate::storage::open::{STORE, create_data_dir, open, owner, unusable};
use crate::storage::{atomic_file, data_dir};

pub(crate) fn is_blank(stored: &Stored<Payload>) -> bool {
    stored.last_position().term == Term::ZERO
}

/// Fails if a store cannot be created in this data directory, or if the directory has data without a store.
pub(crate) fn check_vacant(data_dir: &Path) -> Result<(), Stop> {
    create_data_dir(data_dir)?;
    let probe = atomic_file::temporary(data_dir);
    let writable = fs::write(&probe, []).and_then(|()| fs::remove_file(&probe));
    writable.map_err(|error| unusable(&data_dir.join(STORE), error.into()))?;
    #[cfg(feature = "sqlite")]
    database::check_absent(data_dir).map_err(DatabaseError::into_stop)?;
    Ok(())
}

/// Creates the store of node `id`, with the store ID `store`, unless a store has appeared meanwhile.
///
/// The node that bootstraps passes the `initial_cluster`. Its log then begins with the configuration and the membership, so
/// that each node ID is bound to a store ID before the first vote.
pub(crate) fn create(
    data_dir: &Path,
    (id, store): (u64, u64),
    initial_cluster: &[Member],
) -> Result<(), Stop> {
    let path = data_dir.join(STORE);
    let create = || {
        if LogStore::exists(&path)? {
            return Ok(());
        }
        data_dir::create(data_dir)?;
        LogStore::make_with(&path, owner(id), store, |store| match initial_cluster {
            [] => Ok(()),
            members => store.copy(initial_log(members)?, None),
        })
    };
    create().map_err(|error| unusable(&path, error))
}

/// Returns the rows of a log of term 0. The first member determines the cluster ID.
fn initial_log(members: &[Member]) -> Result<Vec<(u64, Vec<u8>)>, StoreError> {
    let mut config = ClusterConfig::new();
    let ids = members.iter().map(|it| NodeId::new(it.id));
    config.voters.extend(ids);
    let mut entries = vec![(LogEntry::ClusterConfig(config), Vec::new())];
    for member in members {
        let payload = member_entry(member.clone()).map_err(|it| StoreError::other(it.to_string()));
        entries.push((LogEntry::Command, payload?));
    }
    let mut last = LogPosition::ZERO;
    let row = |(entry, payload)| {
        let (one, mut record) = (LogEntries::from_iter(last, [entry]), Vec::new());
        codec::encode_entries(&one, &mut record).expect("a Vec has room");
        last = one.last_position();
        (last.index.get(), [record, payload].concat())
    };
    Ok(entries.into_iter().map(row).collect())
}

/// Deletes the store of the stopped node `id` if it is blank. Returns whether it was.
pub(crate) fn discard(data_dir: &Path, id: u64) -> Result<bool, Stop> {
    let (store, stored) = open(id, data_dir)?;
    if !is_blank(&stored) {
        return Ok(false);
    }
    let path = data_dir.join(STORE);
    #[cfg(feature = "sqlite")]
    if crate::storage::markers::has_database(&path) {
        database::remove_unused(data_dir).map_err(DatabaseError::into_stop)?;
    }
    // Windows cannot rename a directory with open files.
    #[cfg(windows)]
    drop(store);
    // The rename is atomic, and the next creation cleans up what a crash leaves behind.
    let unfinished = LogStore::unfinished(&path);
    let removed = atomic_file::rename(&path, &unfinished)
        .and_then(|()| data_dir::sync(data_dir))
        .and_then(|()| fs::remove_dir_all(&unfinished));
    #[cfg(not(windows))]
    drop(store);
    removed.map_err(|error| unusable(&path, error.into()))?;
    Ok(true)
}
