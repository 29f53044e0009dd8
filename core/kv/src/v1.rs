//! What releases up to 0.1.13 have stored: their data directories, and the log entries, snapshots and redb files of the old format.
//!
//! [`adoption`] moves such a store to where every service has it. No stored entry is converted, because stopped nodes have
//! different logs, and none knows which of its entries are committed. [`Machine`] replays old entries with their old meaning, and
//! the first entry of a new leader ends the old format.
//!
//! May import `pairs` and `util`.

pub mod adoption;
mod machine;
pub mod state;
pub mod store;

pub use machine::Machine;
