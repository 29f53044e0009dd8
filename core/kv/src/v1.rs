//! Compatibility with versions up to 0.1.3, which were not built on [`raftbare_server::Service`].
//!
//! A cluster keeps their log format until all its members run a later version. The leader then registers the members, and
//! from that entry on, the log and the snapshots have the format of any other service.
//!
//! May import `handlers`, `protocol`, `pairs` and `util`.

mod machine;
mod nodes;
mod requests;
pub mod state;
pub mod store;

pub use machine::Machine;
pub(crate) use nodes::{learn_addresses, serve_node};
pub(crate) use requests::handle;
