//! Everything that only versions up to 0.1.3 need. They did not run on [`raftbare_server::Service`].
//!
//! A cluster keeps their format until all its members run a later version. Then the leader lists the members in the roster,
//! and from that entry on the log and the snapshots are those of any service.

mod machine;
mod nodes;
mod requests;
pub mod state;
pub mod store;

pub use machine::Machine;
pub(crate) use nodes::{learn_addresses, serve_node};
pub(crate) use requests::answer;
