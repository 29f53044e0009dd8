//! The files of a SQLite database: how they are opened, synced, copied and replaced. [`sqlite`](crate::sqlite) applies
//! commands to them.
//!
//! The log makes a write durable, so the database is not synced for each one. After a power failure it is whole, and some
//! commands behind. The snapshot in the store only says that the database is on the disk up to its index.

pub(crate) mod error;
pub(crate) mod files;
pub(crate) mod metadata;
mod offline;
pub(crate) mod receive_snapshot;
mod send_snapshot;
pub(crate) mod wal;

pub(crate) use offline::{check_recovery, is_one, restore};
pub(crate) use send_snapshot::SnapshotSender;
