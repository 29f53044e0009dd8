//! Reads the old format: the log entries, snapshots and redb files that releases up to 0.1.12 have written.
//!
//! Nothing here proposes an entry, and no stored entry is rewritten. A leader ends the old format by registering itself.
//!
//! May import `handlers`, `protocol`, `pairs` and `util`.

mod machine;
mod nodes;
pub mod state;
pub mod store;

pub use machine::Machine;
pub(crate) use nodes::learn_addresses;
