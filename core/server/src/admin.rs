//! Offline operations on a data directory: recovery from quorum loss, and restoring a backup.
//!
//! May import `cluster` and the modules before it in `lib.rs`.

pub(crate) mod recover;
pub(crate) mod restore;
