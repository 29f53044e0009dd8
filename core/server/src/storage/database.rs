//! The files of a SQLite database: how they are opened, fsynced, copied and replaced. The [`sqlite`](crate::sqlite) backend
//! applies commands to the database.
//!
//! The Raft log makes a write durable, so the database is not fsynced for each write. After a power failure, the database is
//! consistent but may lag behind the log. The store's snapshot is only a marker that the database is durable up to its
//! index.

pub(crate) mod backlog;
pub(crate) mod catalog;
pub(crate) mod error;
pub(crate) mod files;
pub(crate) mod log_queue;
pub(crate) mod metadata;
mod offline;
pub(crate) mod purge;
pub(crate) mod receive_snapshot;
pub(crate) mod schema;
pub(crate) mod send_snapshot;
mod suspension;
pub(crate) mod transfer;
pub(crate) mod vacuum;
pub(crate) mod wal;

pub(crate) use offline::{
    Restored, check_absent, check_recovery, is_sqlite_file, remove_unused, restore,
};
#[cfg(feature = "ctl")]
pub(crate) use offline::{verify_backup, verify_edits};
pub(crate) use send_snapshot::SnapshotSender;
