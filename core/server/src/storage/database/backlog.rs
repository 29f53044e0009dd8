//! [`Backlog`]: the log entries that arrive with a copy of a database, and wait on disk until that copy is installed.

use std::io::{self, Write as _};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock};

use serde::{Deserialize, Serialize};

use crate::storage::spool::Spool;
use crate::util::free_space;
use crate::util::lock::lock;

/// The limit at which a transfer has ended. The order of the variants is a wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Limit {
    /// The donor's WAL has grown too much for the donor's disk.
    DonorDisk,
    /// Too many entries were waiting for the link.
    Link,
    /// The copy or the backlog is too large for the receiver's disk.
    ReceiverDisk,
}

impl Limit {
    /// Returns the reason for the receiver's log.
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Self::DonorDisk => "the WAL of that node has grown too much for its disk",
            Self::Link => "commands arrive faster than the link carries them",
            Self::ReceiverDisk => "this node has too little disk space",
        }
    }
}

/// The task of the transfer appends, and the node's thread reads. The backlog is not durable: it only saves another copy.
#[derive(Debug)]
pub(crate) struct Backlog {
    dir: Arc<Path>,
    entries: Mutex<Spool>,
    waiting_at_donor: AtomicU64,
    /// Set when no more entries will arrive.
    end: OnceLock<Option<Limit>>,
}

impl Backlog {
    /// Creates an empty backlog, whose temporary file will be in `dir`.
    pub(crate) fn new(dir: Arc<Path>) -> Self {
        Self {
            entries: Mutex::new(Spool::new(dir.clone())),
            dir,
            waiting_at_donor: AtomicU64::new(0),
            end: OnceLock::new(),
        }
    }

    /// Returns the number of bytes that have arrived.
    pub(crate) fn len(&self) -> u64 {
        lock(&self.entries).len()
    }

    /// Returns some of the bytes from `offset` on. The result is empty if no more have arrived.
    pub(crate) fn read(&self, offset: u64) -> io::Result<Vec<u8>> {
        lock(&self.entries).part(offset)
    }

    /// Returns the number of bytes that the donor could not send yet.
    pub(crate) fn waiting_at_donor(&self) -> u64 {
        self.waiting_at_donor.load(Relaxed)
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.end.get().is_some()
    }

    /// Returns the limit at which the transfer has ended, if any.
    pub(crate) fn limit(&self) -> Option<Limit> {
        self.end.get().copied().flatten()
    }

    pub(crate) fn end(&self, limit: Option<Limit>) {
        let _ = self.end.set(limit);
    }

    /// Returns whether the disk has room for this many bytes.
    pub(super) fn has_room_for(&self, len: u64) -> bool {
        len <= free_space::disk(&self.dir)
    }

    pub(super) fn append(&self, bytes: &[u8], waiting_at_donor: u64) -> io::Result<()> {
        self.waiting_at_donor.store(waiting_at_donor, Relaxed);
        lock(&self.entries).write_all(bytes)
    }
}
