//! A durable replicated key-value server, built on [`raftbare_server::Service`].
//!
//! It has a command line and a client protocol of its own. A new service needs only a file like `pairs.rs`.
//!
//! Each module imports only from the rows above it:
//!
//! | Module | Purpose |
//! |---|---|
//! | `util` | exit codes, standard output, signals |
//! | [`pairs`] | the state machine |
//! | [`protocol`] | the handshake, requests and responses, their framing, and status reports |
//! | [`client`] | a client that finds the leader and retries safely |
//! | `handlers` | client requests, turned into calls of the service |
//! | [`v1`] | the store, and the reader of the old format |
//! | [`server`] | the process of a node or a witness: startup, bootstrap, connections, recovery |
//! | `lab` | local clusters to watch, break, check and measure |
//! | `cli` | arguments, and the subcommands |

#[doc(hidden)]
pub mod cli;
pub mod client;
mod handlers;
mod lab;
pub mod pairs;
pub mod protocol;
pub mod server;
mod util;
pub mod v1;

pub use lab::processes::free_ports;
pub use util::failure;
