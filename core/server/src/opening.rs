//! [`open`]: opens the store of a node.

use std::path::Path;

use raftbare::NodeId;
use raftbare::replica::Stored;
use tracing::warn;

use crate::Stop;
use crate::internal::disk::Payload;
use crate::internal::folder;
use crate::internal::store::{Cause, LogStore, Owner, StoreError};

/// Opens the store of a node.
pub(crate) type Open = Box<dyn FnOnce() -> Opened + Send>;
pub(crate) type Opened = Result<(LogStore, Stored<Payload>), Stop>;

/// The name of the folder with the store.
pub(crate) const STORE: &str = "store";
/// The format of the log entries: 0 is that of the key-value server.
const FORMAT: u64 = 1;
/// The roster is at the beginning of a snapshot, and has at most this number of bytes.
pub(crate) const MAX_ROSTER: usize = 1 << 20;

/// Advice for a store that is damaged.
pub(crate) const DAMAGED: &str = "Leave this node off, the others go on without it. Do not start it with an empty \
     folder: it has forgotten its votes, and the cluster could lose data";

/// Opens the store in this folder, or makes one.
pub(crate) fn open(id: u64, folder: &Path) -> Opened {
    folder::make(folder).map_err(|error| {
        let folder = folder.display();
        Stop::store(format!("cannot create the folder {folder}: {error}"))
    })?;
    if folder::is_in_memory(folder) {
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
        let advice = match error.cause() {
            Cause::Damaged => format!(". {DAMAGED}"),
            Cause::Full | Cause::Other => String::new(),
        };
        Stop::store(format!("the store {path} cannot be used: {error}{advice}"))
    })
}

pub(crate) fn owner(id: u64) -> Owner {
    Owner {
        id: NodeId::new(id),
        format: FORMAT,
    }
}

/// Says what an operator must do when a running node could not use its store.
pub(crate) fn failure(error: &StoreError) -> String {
    let advice = match error.cause() {
        Cause::Full => "Free some space, then start this node again",
        Cause::Damaged => DAMAGED,
        // After a failed fsync the system may drop data from its cache at any time. Until then it reads them from there,
        // so the next start would trust data that are not on the disk.
        Cause::Other => {
            "Recent data may be missing on the disk although they can still be read: restart the machine before you \
             start this node again"
        }
    };
    format!("the store has failed: {error}. {advice}")
}
