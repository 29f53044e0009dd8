//! Marker files that say which service and which peer a store belongs to.
//!
//! The file `service` holds the service's [name](crate::StateMachine::SERVICE_NAME), and is absent if the service has no
//! name. The file `database` exists if the state is in a database. The file `address` has the listed address with which a
//! node with a peer list last started. The file `diverged` has the index at which the state differed from the majority.
//! The file `copied` exists while the state is an unconfirmed copy of a member's state.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use tracing::warn;

use crate::storage::atomic_file::replace;
use crate::storage::data_dir;
use crate::{Stop, StopKind};

const SERVICE: &str = "service";
const DATABASE: &str = "database";
const ADDRESS: &str = "address";
const DIVERGED: &str = "diverged";
const COPIED: &str = "copied";

pub(crate) fn diverged_at(store: &Path) -> Option<u64> {
    let index = fs::read_to_string(store.join(DIVERGED)).ok()?;
    Some(index.parse().unwrap_or(0))
}

/// Stores the verdict of the consistency check. A failure is only logged, because the members repeat their verdicts.
pub(crate) fn set_diverged_at(store: &Path, index: Option<u64>) {
    if let Err(error) = set(store, DIVERGED, index.map(|it| it.to_string())) {
        warn!(%error, "cannot store whether this node has diverged");
    }
}

pub(crate) fn is_copied(store: &Path) -> bool {
    store.join(COPIED).exists()
}

/// A failure is only logged, because the marker matters only after both a divergence and a restart.
pub(crate) fn set_copied(store: &Path, is_copied: bool) {
    if let Err(error) = set(store, COPIED, is_copied.then(String::new)) {
        warn!(%error, "cannot store whether the state of this node is a copy");
    }
}

/// Writes a marker, or removes it.
fn set(store: &Path, name: &str, content: Option<String>) -> io::Result<()> {
    let path = store.join(name);
    match content {
        Some(content) => replace(&path, &[content.as_bytes()]),
        None => fs::remove_file(path).and_then(|()| data_dir::sync(store)),
    }
}

pub(crate) fn remembered_address(store: &Path) -> Option<String> {
    fs::read_to_string(store.join(ADDRESS)).ok()
}

/// Stores the node's address. A failure is only logged: a later start that needs the address then asks for it.
pub(crate) fn remember_address(store: &Path, address: &str) {
    if remembered_address(store).as_deref() != Some(address)
        && let Err(error) = replace(&store.join(ADDRESS), &[address.as_bytes()])
    {
        warn!(%error, "cannot store the address of this node");
    }
}

/// Returns whether the state of this store is in a database.
pub(crate) fn has_database(store: &Path) -> bool {
    store.join(DATABASE).exists()
}

#[cfg(feature = "sqlite")]
pub(crate) fn mark_database(store: &Path) -> io::Result<()> {
    replace(&store.join(DATABASE), &[b"sqlite"])
}

/// Refuses a store whose state is in memory if the application needs a database, and vice versa.
pub(crate) fn check_kind(store: &Path, needs_database: bool, is_empty: bool) -> Result<(), Stop> {
    let (found, own) = match (has_database(store), needs_database) {
        (true, false) => ("a database", "memory"),
        (false, true) if !is_empty => ("memory", "a database"),
        _ => return Ok(()),
    };
    Err(Stop::store(
        StopKind::WrongData,
        format!(
            "the store {} belongs to a service with its state in {found}, but this binary has it in {own}: choose another \
             data directory. To move the data, send it to a new cluster as commands",
            store.display()
        ),
    ))
}

/// Returns whether a service has given this store its name.
pub(crate) fn has_service(store: &Path) -> bool {
    store.join(SERVICE).exists()
}

/// Refuses the store of another service. A store without a name is given `name`.
pub(crate) fn claim(store: &Path, name: &str) -> Result<(), Stop> {
    match check_service(store, name)? {
        true => Ok(()),
        false => write(store, name).map_err(|error| cannot_use_service(store, error)),
    }
}

/// Refuses the store of another service. Returns whether the store has a name.
pub(crate) fn check_service(store: &Path, name: &str) -> Result<bool, Stop> {
    match fs::read_to_string(store.join(SERVICE)) {
        Ok(found) if found == name => Ok(true),
        Ok(found) => Err(Stop::store(
            StopKind::WrongData,
            format!(
                "the store {} has the data of the service {found:?}, but the `SERVICE_NAME` of this binary is {name:?}: \
                 choose the data directory or the backup of this service. If the name in the store is wrong, delete its \
                 file `{SERVICE}`",
                store.display()
            ),
        )),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        Err(error) => Err(cannot_use_service(store, error)),
    }
}

fn cannot_use_service(store: &Path, error: io::Error) -> Stop {
    let path = store.join(SERVICE);
    Stop::of_file(error).map_text(|it| format!("cannot use the file {}: {it}", path.display()))
}

/// Returns the name of the service that owns a store. It is empty if the service has none.
#[cfg(feature = "ctl")]
pub(crate) fn service(store: &Path) -> io::Result<String> {
    match fs::read_to_string(store.join(SERVICE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
        name => name,
    }
}

/// Writes the service's name into a store. The caller must hold the store's lock.
pub(crate) fn write(store: &Path, name: &str) -> io::Result<()> {
    if name.is_empty() {
        return Ok(());
    }
    replace(&store.join(SERVICE), &[name.as_bytes()])
}
