//! The store, and the reader of the old format: the log entries, snapshots and redb files that releases up to 0.1.12 have written.
//!
//! Stopped nodes have different logs, and none knows which of its entries are committed. So no stored entry is converted. Old
//! entries are replayed with their old meaning, and a leader ends the old format with one entry, by registering itself.
//!
//! May import `handlers`, `protocol`, `pairs` and `util`.

mod machine;
mod nodes;
pub mod state;
pub mod store;

pub use machine::Machine;
pub(crate) use nodes::learn_addresses;
