//! Restore and recovery checks for the database of a node that is not running.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use raftbare::replica::Stored;
use raftbare::{LogIndex, LogPosition, Term};
use raftbare_service::engine::{Membership, marker};
use rusqlite::Connection;

use super::error::{DatabaseError, Result};
use super::files::{self, Files, MAGIC};
use super::{catalog, metadata};
use crate::StopKind;
use crate::storage::data_dir;
use crate::storage::log::{Payload, StoreError};

/// What a new store needs to know about a restored database.
#[derive(Debug)]
pub(crate) struct Restored {
    pub(crate) service: String,
    /// The position of the last entry in the database.
    pub(crate) position: LogPosition,
    /// The snapshot for the store, which is only a marker.
    pub(crate) marker: Vec<u8>,
}

impl Restored {
    pub(crate) fn of(connection: &Connection) -> Result<Self> {
        Ok(Self {
            service: metadata::service(connection)?,
            // No node of the new cluster knows an older term.
            position: LogPosition {
                term: Term::new(1),
                index: LogIndex::new(metadata::applied(connection)?),
            },
            marker: marker(&Membership::default())?,
        })
    }
}

/// Returns whether this is a SQLite file.
pub(crate) fn is_sqlite_file(path: &Path) -> bool {
    let mut header = [0; MAGIC.len()];
    File::open(path).is_ok_and(|mut it| it.read_exact(&mut header).is_ok() && header == *MAGIC)
}

/// Refuses a database that has no log. It can be the last copy, and a new store would skip all commands up to its index.
pub(crate) fn check_absent(dir: &Path) -> Result<()> {
    let path = Files::of(dir).database();
    match path.try_exists()? {
        true => Err(DatabaseError::new(
            StopKind::MissingData,
            format!(
                "the database {} has no log. If the other nodes have a leader, move the data directory aside, and start this \
                 node again. Otherwise, call `restore` with the database and a new data directory",
                path.display()
            ),
        )),
        false => Ok(()),
    }
}

/// Removes the database of a blank store. Fails if it has data, as when it was fetched before the log arrived.
pub(crate) fn remove_unused(dir: &Path) -> Result<()> {
    let files = Files::of(dir);
    let connection = files.open()?;
    let has_tables = connection
        .prepare("SELECT 1 FROM sqlite_schema")?
        .exists([])?;
    if has_tables && metadata::applied(&connection)? > 0 {
        return check_absent(dir);
    }
    drop(connection);
    files::remove(&files.database())?;
    Ok(data_dir::sync(dir)?)
}

/// Creates the database of a new cluster from a backup, or from the database of a node that is not running.
pub(crate) fn restore(from: &Path, dir: &Path) -> Result<Restored, StoreError> {
    let files = Files::of(dir);
    let restored =
        stage(from, &files.staged()).inspect_err(|_| drop(files::remove(&files.staged())));
    let restored = restored.map_err(|it| StoreError::new(it.into_stop()))?;
    Ok(files.replace().map(|()| restored)?)
}

/// Checks a backup in place. Returns the name of its service, its applied index, and its version.
#[cfg(feature = "ctl")]
pub(crate) fn verify_backup(path: &Path) -> Result<(String, u64, u32)> {
    if files::is_unsealed(path)? {
        return Err(DatabaseError::new(
            StopKind::WrongData,
            "it is not a backup, but the database of a node that is running or was not shut down, so it may lack acknowledged \
             writes: start that node in its own data directory (after `recover`, if the other members are lost), and take \
             a backup. If no node has made the file, use `import`",
        ));
    }
    files::verify(path, || false).map_err(damaged_backup)?;
    let connection = files::connect(path)?;
    Ok((
        metadata::service(&connection)?,
        metadata::applied(&connection)?,
        connection.query_one("SELECT count(*) FROM raftbare_schema", [], |it| it.get(0))?,
    ))
}

/// Checks in place that [`restore`] accepts the schema of a backup.
#[cfg(feature = "ctl")]
pub(crate) fn verify_edits(path: &Path) -> Result<()> {
    check_edits(&files::connect(path)?)
}

fn damaged_backup(error: DatabaseError) -> DatabaseError {
    match error {
        DatabaseError::Damaged(what) => DatabaseError::Other(what.map_text(|damage| {
            format!("it is damaged or not complete ({damage}): take another backup")
        })),
        other => other,
    }
}

/// Copies and verifies a database, and clears its membership.
fn stage(from: &Path, to: &Path) -> Result<Restored> {
    files::copy(from, to)?;
    let verified =
        files::settle(to).and_then(|connection| files::verify(to, || false).map(|()| connection));
    let connection = verified.map_err(damaged_backup)?;
    let is_empty = !connection
        .prepare("SELECT 1 FROM sqlite_schema")?
        .exists([])?;
    if is_empty && files::is_unsealed(from)? {
        return Err(DatabaseError::new(
            StopKind::MissingData,
            format!(
                "it has no tables, because a node keeps all data in its WAL until the first checkpoint: put that node's \
                 `state.sqlite-wal` at {}, or start the node in its own data directory",
                files::wal_of(from).display()
            ),
        ));
    }
    let restored = Restored::of(&connection)?;
    check_edits(&connection)?;
    metadata::clear_membership(&connection)?;
    Ok(restored)
}

/// Refuses a backup whose schema was edited in a way that would stop the nodes, or make them diverge.
fn check_edits(connection: &Connection) -> Result<()> {
    let edit = catalog::forbidden_edit(connection)?;
    edit.map_or(Ok(()), |description| {
        Err(DatabaseError::new(StopKind::WrongData, description))
    })
}

/// Returns an error unless the log continues where the database ends. Otherwise the recovered node would reuse indexes.
pub(crate) fn check_recovery(dir: &Path, stored: &Stored<Payload>) -> Result<()> {
    let files = Files::of(dir);
    files.finish_replacing()?;
    let path = files.database();
    let applied = match is_sqlite_file(&path) {
        true => {
            let connection = files::connect(&path)?;
            let has_metadata = connection.table_exists(None, "raftbare")?;
            has_metadata
                .then(|| metadata::applied(&connection))
                .transpose()?
        }
        false => None,
    };
    let first = stored
        .snapshot
        .as_ref()
        .map_or(0, |it| it.position().index.get());
    match applied.unwrap_or(0) {
        it if it < first => Err(DatabaseError::new(
            StopKind::MissingData,
            "its database is missing or older than its log: take another node",
        )),
        it if it > stored.last_position().index.get() => Err(DatabaseError::new(
            StopKind::MissingData,
            format!(
                "its database is newer than its log, so it has all writes of this node: call `{}` with {} and a new data \
                 directory",
                match files::is_unsealed(&path)? {
                    true => "restore_unsealed",
                    false => "restore",
                },
                path.display()
            ),
        )),
        _ => Ok(()),
    }
}
