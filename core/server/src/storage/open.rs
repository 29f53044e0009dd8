//! [`open`]: opens a node's store, and explains its failures to the operator.

use std::error::Error as _;
use std::io;
use std::path::Path;

use raftbare::NodeId;
use raftbare::replica::Stored;
use tracing::warn;

use crate::storage::log::Payload;
use crate::storage::log::{Cause, LogStore, Owner, Store, StoreError};
use crate::storage::{data_dir, markers};
use crate::{Action, Stop, StopKind};

/// A function that opens the store when the node starts.
pub(crate) type Open = Box<dyn FnOnce() -> Result<OpenStore, Stop> + Send>;
/// An open store with its content.
pub(crate) type Opened = Result<(LogStore, Stored<Payload>), Stop>;

/// A store that this binary has not changed yet.
pub(crate) struct OpenStore {
    pub(crate) store: Box<dyn Store>,
    pub(crate) stored: Stored<Payload>,
    /// Stores the name and the types of this binary. It runs after all checks, so that a refused binary leaves no trace.
    pub(crate) record_binary: Box<dyn FnOnce() -> Result<(), Stop>>,
}

/// The name of the store's directory within the data directory.
pub(crate) const STORE: &str = "store";
/// The format of the log entries.
const FORMAT: u64 = 1;
/// The format of the key-value server's stores up to 0.1.13, which can begin with the entries of a predecessor.
const INHERITED_FORMAT: u64 = 0;
/// The maximum length of the membership, which is encoded at the start of a snapshot.
pub(crate) const MAX_MEMBERSHIP: usize = 1 << 20;

/// Opens the store in this data directory. Creates both if necessary.
pub(crate) fn open(id: u64, dir: &Path) -> Opened {
    create_data_dir(dir)?;
    if data_dir::is_in_memory(dir) {
        let dir = dir.display();
        warn!(folder = %dir, "the store is in memory (tmpfs): a restart of the machine empties it");
    }
    let path = dir.join(STORE);
    let opened = LogStore::exists(&path).and_then(|exists| {
        if !exists {
            LogStore::make(&path, owner(id), |_| Ok(()))?;
        }
        LogStore::open_as(&path, true, |found| Owner {
            id: NodeId::new(id),
            format: expected_format(&path, found),
        })
    });
    opened.map_err(|error| unusable(&path, error))
}

/// Reads the store in this data directory, as [`LogStore::inspect`] does.
#[cfg(feature = "ctl")]
pub(crate) fn inspect(dir: &Path) -> Result<(NodeId, (LogStore, Stored<Payload>)), Stop> {
    let path = dir.join(STORE);
    LogStore::inspect(&path, |found| expected_format(&path, found)).map_err(|error| {
        let stop = error.into_stop();
        stop.map_text(|it| format!("the store {} cannot be read: {it}", path.display()))
    })
}

/// A store keeps its inherited format. Its service must have named itself, so that no other service opens it.
fn expected_format(store: &Path, found: Owner) -> u64 {
    match found.format {
        INHERITED_FORMAT if markers::has_service(store) => INHERITED_FORMAT,
        _ => FORMAT,
    }
}

pub(super) fn create_data_dir(dir: &Path) -> Result<(), Stop> {
    data_dir::create(dir).map_err(|error| {
        let dir = dir.display();
        Stop::of_file(error)
            .map_text(|cause| format!("cannot create the data directory {dir}: {cause}"))
    })
}

/// Returns the node ID of the store in this data directory, if there is a store.
pub(crate) fn stored_id(dir: &Path) -> Result<Option<u64>, Stop> {
    let path = dir.join(STORE);
    let owner = LogStore::exists(&path)
        .and_then(|exists| exists.then(|| LogStore::owner(&path)).transpose());
    let owner = owner.map_err(|error| unusable(&path, error))?;
    Ok(owner.map(|it| it.id.get()))
}

/// Describes why the store at `path` cannot be opened or created, and what the operator must do.
pub(super) fn unusable(path: &Path, error: StoreError) -> Stop {
    let path = path.display();
    let cause = error.cause();
    let stop = error.into_stop();
    advise(
        stop.map_text(|it| format!("the store {path} cannot be used: {it}")),
        cause,
    )
}

/// Wraps a function that opens a [`LogStore`] as an [`Open`].
#[cfg(test)]
pub(crate) fn deferred(open: impl FnOnce() -> Opened + Send + 'static) -> Open {
    let opened = |(store, stored)| OpenStore {
        store: Box::new(store),
        stored,
        record_binary: Box::new(|| Ok(())),
    };
    Box::new(move || open().map(opened))
}

pub(crate) fn owner(id: u64) -> Owner {
    Owner {
        id: NodeId::new(id),
        format: FORMAT,
    }
}

/// Describes the failure of a running node's store, and what the operator must do.
pub(crate) fn failure(error: impl Into<StoreError>) -> Stop {
    let mut error = error.into();
    let source = error.source().and_then(|it| it.downcast_ref::<io::Error>());
    if source.is_some_and(|it| it.kind() == io::ErrorKind::NotFound) {
        error = error.into_missing("the data directory");
    }
    let cause = error.cause();
    let stop = (error.into_stop()).map_text(|it| format!("the store has failed: {it}"));
    match cause {
        // After a failed fsync, the kernel may evict the data from the page cache at any time. Until then, reads still return
        // the data, so a restarted process would trust data that is not on disk.
        Cause::Other => stop
            .map_text(|it| format!("{it}. Recent writes may be only in the page cache"))
            .advise(Action::RestartMachine),
        _ => advise(stop, cause),
    }
}

/// Adds the remedy for a failure of the store.
pub(crate) fn advise(stop: Stop, cause: Cause) -> Stop {
    let setting = match cause {
        Cause::Damaged => {
            let warning = "This node cannot start, and its data directory can be the last copy";
            return (stop.map_text(|it| format!("{it}. {warning}"))).advise(Action::RunDoctor);
        }
        // A plain restart is enough even if an fsync reported the error, because the next start rewrites the last record.
        Cause::Full => return stop.advise(Action::FreeDiskSpace),
        Cause::FileLimit => {
            "Raise the limit on open files (`ulimit -n`, or `LimitNOFILE` of systemd)"
        }
        Cause::Denied => {
            "Let the user of this process read and write the data directory and its files"
        }
        Cause::Other if stop.kind() == StopKind::WrongData => {
            return stop.advise(Action::MountVolume);
        }
        Cause::Other => return stop,
    };
    stop.map_text(|it| format!("{it}. {setting}, then start this node again"))
        .with_action(Action::CorrectSettings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(unix)]
    #[test]
    fn the_advice_fits_the_cause() {
        use crate::StopKind::{Io, MissingData};
        use rustix::io::Errno;
        for (error, kind, action, advice) in [
            (Errno::MFILE, Io, Action::CorrectSettings, "`ulimit -n`"),
            (
                Errno::ACCESS,
                Io,
                Action::CorrectSettings,
                "read and write the data directory",
            ),
            (Errno::IO, Io, Action::RestartMachine, "Restart the machine"),
            (Errno::NOENT, MissingData, Action::RunDoctor, "put it back"),
        ] {
            let stop = failure(io::Error::from(error));
            assert_eq!(stop.kind(), kind);
            assert_eq!(stop.remedy(), Some(action.here()));
            assert!(stop.source().is_some());
            let text = stop.to_string();
            assert!(text.contains(advice), "{text}");
        }
    }

    #[cfg(unix)]
    #[test]
    fn other_users_cannot_read_a_new_store() {
        use std::os::unix::fs::MetadataExt as _;
        let above = tempfile::tempdir().unwrap();
        open(1, &above.path().join("node")).unwrap();
        for name in ["node", "node/store", "node/store/log-1"] {
            let mode = above.path().join(name).metadata().unwrap().mode();
            assert_eq!(mode & 0o077, 0, "{name}");
        }
    }

    #[test]
    fn a_second_start_leaves_a_store_alone_that_is_being_made() {
        let dir = tempfile::tempdir().unwrap();
        let made = LogStore::make(&dir.path().join(STORE), owner(1), |_| {
            let text = open(1, dir.path()).unwrap_err().to_string();
            assert!(text.contains("another process has it open"), "{text}");
            Ok(())
        });
        made.unwrap();
        open(1, dir.path()).unwrap();
    }

    #[test]
    fn a_start_that_loses_the_race_to_make_a_store_can_retry() {
        let dir = tempfile::tempdir().unwrap();
        open(1, dir.path()).unwrap();
        let late = LogStore::make(&dir.path().join(STORE), owner(1), |_| Ok(()));
        assert_eq!(late.unwrap_err().into_stop().kind(), StopKind::Locked);
        open(1, dir.path()).unwrap();
    }
}
