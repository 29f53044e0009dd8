//! Everything in the data directory: the Raft log, snapshots, the SQLite files, and the thread that writes them.
//!
//! May import `error`, `util` and `net`. The disk thread sends snapshot chunks straight to the links.

pub(crate) mod atomic_file;
pub(crate) mod backup;
pub(crate) mod blank;
pub(crate) mod command_order;
pub(crate) mod data_dir;
#[cfg(feature = "sqlite")]
pub(crate) mod database;
pub(crate) mod disk;
pub(crate) mod log;
pub(crate) mod markers;
pub(crate) mod open;
pub(crate) mod spool;
pub(crate) mod type_record;
