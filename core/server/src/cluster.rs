//! A node's view of its cluster: bootstrap, joining, peer discovery, witness links, and status.
//!
//! May import `client` and the modules before it in `lib.rs`.

pub(crate) mod address_book;
pub(crate) mod bootstrap;
pub(crate) mod certificates;
pub(crate) mod discovery;
pub(crate) mod duplicates;
pub(crate) mod join;
pub(crate) mod last_copy;
pub(crate) mod peer_list;
pub(crate) mod problem_table;
pub(crate) mod problems;
pub(crate) mod quorum;
pub(crate) mod reachability;
pub(crate) mod removal;
pub(crate) mod routine;
pub(crate) mod status;
pub(crate) mod witness_links;
