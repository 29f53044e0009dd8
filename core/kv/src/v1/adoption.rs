//! Moves the store of a release up to 0.1.13 to where every service has it.
//!
//! Such a release keeps node 2 in `DIR/node-2.store`, and several nodes can share `DIR`. A service looks only at `store` in its
//! data directory. It would take `DIR` for empty, and then create a new cluster, or replace the member that had its address.
//!
//! **The rule:** the old store of a data directory is the only one inside it, or, for `DIR/node-2`, that of node 2 in `DIR`.
//! [`adopt`] renames it to `store`, and every other use of such a directory is refused.
//!
//! | Step | A crash after it leaves |
//! |---|---|
//! | 1. Convert a redb file, and take the lock | an old store |
//! | 2. Write the service's name and the node's markers into the log's directory | an old store, with files that 0.1.13 ignores |
//! | 3. Rename that directory | an ordinary store with all its markers |
//! | 4. Delete the old markers | the same |
//!
//! The file `node-2.redb` stays for good. With it, neither an old nor a new binary takes `DIR` for empty.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{self, Path, PathBuf};

use raftbare::{NodeId, Term};
use raftbare_server::StateMachine as _;
use raftbare_server::internal::data_dir;
use raftbare_server::internal::store::{LogStore, Store};
use tracing::info;

use super::store::{self, StoreError};
use crate::pairs::Pairs;
use crate::util::failure::Failure;

/// The name of an ordinary store in its data directory.
const STORE: &str = "store";

/// Makes the old store of this data directory its ordinary store, if there is one.
pub fn adopt(data_dir: &Path) -> Result<(), Failure> {
    let Some(old) = OldStore::of(data_dir)? else {
        return Ok(());
    };
    let is_adopted = old.is_adopted()?;
    let adopted = match is_adopted {
        true => old.delete_markers().map_err(StoreError::from),
        false => old.adopt(),
    };
    adopted.map_err(|error| old.unusable(&error))
}

/// Fails if this data directory has an old store that is not adopted yet.
pub fn check_adopted(data_dir: &Path) -> Result<(), Failure> {
    match OldStore::of(data_dir)? {
        Some(old) if !old.is_adopted()? => Err(Failure::new(
            Failure::STORE,
            format!(
                "{} has the data of node {} from an earlier release: start that node with `serve`, or choose another --data-dir",
                old.dir.display(),
                old.id
            ),
        )),
        _ => Ok(()),
    }
}

/// Returns the node IDs of the old stores in a directory, adopted ones included.
pub fn node_ids_in(dir: &Path) -> io::Result<BTreeSet<u64>> {
    let entries = match fs::read_dir(dir) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            return Ok(BTreeSet::new());
        }
        entries => entries?,
    };
    let mut ids = BTreeSet::new();
    for entry in entries {
        let name = entry?.file_name();
        let name = name.to_string_lossy();
        let stem = name.strip_suffix(".store").or(name.strip_suffix(".redb"));
        ids.extend(stem.and_then(node_id));
    }
    Ok(ids)
}

/// Fails if a directory without a store has the data directory of a node inside, as that of `cluster` has.
fn check_no_node_inside(dir: &Path) -> Result<(), Failure> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let nodes = entries.filter(|entry| node_id(&entry.file_name().to_string_lossy()).is_some());
    let with_store = nodes
        .map(|entry| entry.path())
        .filter(|node| node.join(STORE).exists());
    match with_store.min().filter(|_| !dir.join(STORE).exists()) {
        Some(node) => Err(Failure::usage(format!(
            "{} has the data directories of nodes inside: give one of those, such as --data-dir {}, or choose another directory",
            dir.display(),
            node.display()
        ))),
        None => Ok(()),
    }
}

/// Reads `node-ID`.
fn node_id(name: &str) -> Option<u64> {
    let id = name.strip_prefix("node-")?.parse().ok()?;
    (name == format!("node-{id}")).then_some(id)
}

/// The files of one node, as an earlier release has named them.
#[derive(Debug)]
struct OldStore {
    dir: PathBuf,
    id: u64,
    /// The data directory that gets the store.
    data_dir: PathBuf,
}

impl OldStore {
    fn of(data_dir: &Path) -> Result<Option<Self>, Failure> {
        let found = Self::all_of(data_dir).map_err(|error| {
            let text = format!(
                "cannot read the data directory {}: {error}",
                data_dir.display()
            );
            Failure::new(Failure::STORE, text)
        })?;
        if found.is_empty() {
            check_no_node_inside(data_dir)?;
        }
        if found.len() <= 1 {
            return Ok(found.into_iter().next());
        }
        let flags = found.iter().map(|old| {
            let own = old.dir.join(format!("node-{}", old.id));
            format!("\n  node {}: --data-dir {}", old.id, own.display())
        });
        Err(Failure::usage(format!(
            "{} has the stores of several nodes. Give each node the directory below, and its store moves there:{}",
            data_dir.display(),
            String::from_iter(flags)
        )))
    }

    fn all_of(data_dir: &Path) -> io::Result<Vec<Self>> {
        let old = |dir: &Path, id| Self {
            dir: dir.to_owned(),
            id,
            data_dir: data_dir.to_owned(),
        };
        let inside = node_ids_in(data_dir)?.into_iter();
        let mut found = Vec::from_iter(inside.map(|id| old(data_dir, id)));
        // An empty path fails later, with a better message.
        let absolute = path::absolute(data_dir).unwrap_or_default();
        let id = absolute
            .file_name()
            .and_then(|name| node_id(name.to_str()?));
        if let Some((parent, id)) = absolute.parent().zip(id) {
            let beside = old(parent, id);
            if exists(&beside.log())? || exists(&beside.redb())? {
                found.push(beside);
            }
        }
        Ok(found)
    }

    fn file(&self, extension: &str) -> PathBuf {
        self.dir.join(format!("node-{}.{extension}", self.id))
    }

    fn log(&self) -> PathBuf {
        self.file("store")
    }

    /// A whole store of 0.1.0, or else the marker beside a log.
    fn redb(&self) -> PathBuf {
        self.file("redb")
    }

    fn target(&self) -> PathBuf {
        self.data_dir.join(STORE)
    }

    /// The old path of each marker, and its name inside a store.
    fn markers(&self) -> [(PathBuf, String); 3] {
        let record = format!("replay-check-{}", self.id);
        [
            (self.file("removed"), "removed".into()),
            (self.file("last-copy"), "last-copy".into()),
            (self.dir.join(&record), record),
        ]
    }

    /// Returns whether the rename has happened. Fails unless the data are in exactly one of the two places.
    fn is_adopted(&self) -> Result<bool, Failure> {
        let look = || -> Result<_, StoreError> {
            let has_data = exists(&self.log())? || !store::is_only_marker(&self.redb())?;
            Ok((has_data, exists(&self.target())?))
        };
        let (id, redb, target) = (self.id, self.redb(), self.target());
        let (redb, target) = (redb.display(), target.display());
        let text = match look().map_err(|error| self.unusable(&error))? {
            (true, false) => return Ok(false),
            (false, true) => return Ok(true),
            (true, true) => format!(
                "node {id} has a store of an earlier release beside {redb}, and there is another store in {target}. Either can \
                 have the only copy of writes: move the one that you do not want to start aside"
            ),
            (false, false) => format!(
                "{redb} says that node {id} has had data, but they are neither in {} nor in {target}. Mount its volume, or give \
                 the --data-dir with which it has last run. Only to replace this node in a cluster that serves, move that \
                 file aside",
                self.log().display()
            ),
        };
        Err(Failure::new(Failure::STORE, text))
    }

    fn adopt(&self) -> Result<(), StoreError> {
        let (lock, stored) = store::open(&self.redb(), NodeId::new(self.id), true)?;
        if stored.last_position().term == Term::ZERO {
            return Ok(self.discard(lock)?);
        }
        self.copy_markers()?;
        self.rename(lock)?;
        info!(id = self.id, store = %self.target().display(), "moved the store of an earlier release");
        Ok(self.delete_markers()?)
    }

    fn copy_markers(&self) -> io::Result<()> {
        let log = self.log();
        data_dir::replace(&log.join("service"), &[Pairs::SERVICE_NAME.as_bytes()])?;
        for (old, name) in self.markers() {
            match fs::read(old) {
                Ok(content) => data_dir::replace(&log.join(name), &[&content])?,
                // The earlier release can have deleted the marker since an interrupted adoption.
                Err(error) if error.kind() == ErrorKind::NotFound => remove(&log.join(name))?,
                Err(error) => return Err(error),
            }
        }
        data_dir::sync_name(&log.join("service"))
    }

    fn rename(&self, lock: Box<dyn Store>) -> io::Result<()> {
        data_dir::create(&self.data_dir)?;
        rename_durably(&self.log(), &self.target(), lock)
    }

    fn delete_markers(&self) -> io::Result<()> {
        let socket = self.dir.join(format!("admin.{}.sock", self.id));
        let markers = self.markers().map(|(old, _)| old);
        markers
            .iter()
            .chain([&socket])
            .try_for_each(|old| remove(old))
    }

    /// Deletes a store without an entry of a leader, such as that of `init`. It holds no write, and its node has acknowledged
    /// none. The marker goes first, because a marker without a log stands for lost data.
    fn discard(&self, lock: Box<dyn Store>) -> io::Result<()> {
        remove(&self.redb())?;
        data_dir::sync_name(&self.redb())?;
        let unfinished = LogStore::unfinished(&self.log());
        rename_durably(&self.log(), &unfinished, lock)?;
        fs::remove_dir_all(unfinished)?;
        info!(
            id = self.id,
            "discarded a store of an earlier release that has no data"
        );
        self.delete_markers()
    }

    fn unusable(&self, error: &StoreError) -> Failure {
        let text = format!(
            "the store {} cannot be used: {error}",
            self.redb().display()
        );
        Failure::new(Failure::STORE, text)
    }
}

/// Renames the directory of an open log, and then closes the log.
fn rename_durably(from: &Path, to: &Path, lock: Box<dyn Store>) -> io::Result<()> {
    // Windows cannot rename a directory with open files.
    let lock = (!cfg!(windows)).then_some(lock);
    fs::rename(from, to)?;
    data_dir::sync_name(to)?;
    data_dir::sync_name(from)?;
    drop(lock);
    Ok(())
}

/// Unlike `Path::exists`, this takes neither an error nor a dangling link for a missing file.
fn exists(path: &Path) -> io::Result<bool> {
    match fs::symlink_metadata(path) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(false)
        }
        found => found.map(|_| true),
    }
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

#[cfg(test)]
mod tests;
