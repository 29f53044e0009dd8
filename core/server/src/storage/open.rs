//! [`open`]: opens the store of a node.

use std::path::Path;

use raftbare::NodeId;
use raftbare::replica::Stored;
use tracing::warn;

use crate::Stop;
use crate::storage::data_dir;
use crate::storage::log::Payload;
use crate::storage::log::{Cause, LogStore, Owner, Store, StoreError};

/// Opens the store of a node.
pub(crate) type Open = Box<dyn FnOnce() -> Result<(Box<dyn Store>, Stored<Payload>), Stop> + Send>;
pub(crate) type Opened = Result<(LogStore, Stored<Payload>), Stop>;

/// The name of the folder with the store.
pub(crate) const STORE: &str = "store";
/// The format of the log entries: 0 is that of the key-value server.
const FORMAT: u64 = 1;
/// The roster is at the beginning of a snapshot, and has at most this number of bytes.
pub(crate) const MAX_ROSTER: usize = 1 << 20;

/// Advice for a store that is damaged.
pub(crate) const DAMAGED: &str = "Leave this node off, and keep its data directory: it can be the last copy. Do not start \
     it with an empty one: it has forgotten its votes, and the cluster could lose data. If the other nodes have a leader, \
     remove this node, and let a new one join with a node ID that was never used. If no other node is left, restore a backup \
     into a new directory";

/// Opens the store in this folder, or makes one.
pub(crate) fn open(id: u64, folder: &Path) -> Opened {
    data_dir::make(folder).map_err(|error| {
        let folder = folder.display();
        Stop::store(format!("cannot create the folder {folder}: {error}"))
    })?;
    if data_dir::is_in_memory(folder) {
        let folder = folder.display();
        warn!(%folder, "the store is in memory (tmpfs): a restart of the machine empties it");
    }
    let path = folder.join(STORE);
    let opened = LogStore::exists(&path).and_then(|exists| {
        if !exists {
            LogStore::make(&path, owner(id), |_| Ok(()))?;
        }
        LogStore::open(&path, owner(id), true)
    });
    opened.map_err(|error: StoreError| {
        let path = path.display();
        let advice = remedy(error.cause()).map_or_else(String::new, |it| format!(". {it}"));
        Stop::store(format!("the store {path} cannot be used: {error}{advice}"))
    })
}

/// Returns a function that opens a log when the node starts.
pub(crate) fn deferred(open: impl FnOnce() -> Opened + Send + 'static) -> Open {
    Box::new(|| open().map(|(store, stored)| (Box::new(store) as _, stored)))
}

pub(crate) fn owner(id: u64) -> Owner {
    Owner {
        id: NodeId::new(id),
        format: FORMAT,
    }
}

/// Says what an operator must do when a running node could not use its store.
pub(crate) fn failure(error: &StoreError) -> String {
    // After a failed fsync the system may drop data from its cache at any time. Until then it reads them from there,
    // so the next start would trust data that are not on the disk.
    let advice = remedy(error.cause()).unwrap_or(
        "Recent data may be missing on the disk although they can still be read: restart the machine before you \
         start this node again",
    );
    format!("the store has failed: {error}. {advice}")
}

fn remedy(cause: Cause) -> Option<&'static str> {
    Some(match cause {
        Cause::Damaged => DAMAGED,
        // Also if an fsync has reported it: the next start writes the last record again.
        Cause::Full => "Free some space, then start this node again",
        Cause::FileLimit => {
            "Raise the limit on open files (`ulimit -n`, or `LimitNOFILE` of systemd), then start this node again"
        }
        Cause::Denied => {
            "Let the user of this process read and write the folder and its files, then start this node again"
        }
        Cause::Other => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(unix)]
    #[test]
    fn the_advice_fits_the_cause() {
        use rustix::io::Errno;
        for (error, advice) in [
            (Errno::MFILE, "`ulimit -n`"),
            (Errno::ACCESS, "read and write the folder"),
            (Errno::IO, "restart the machine"),
        ] {
            let text = failure(&std::io::Error::from(error).into());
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
        let folder = tempfile::tempdir().unwrap();
        let made = LogStore::make(&folder.path().join(STORE), owner(1), |_| {
            let text = open(1, folder.path()).unwrap_err().to_string();
            assert!(text.contains("another process has it open"), "{text}");
            Ok(())
        });
        made.unwrap();
        open(1, folder.path()).unwrap();
    }
}
