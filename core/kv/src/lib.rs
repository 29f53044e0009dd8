//! A durable replicated key-value server, built on [`raftbare_server::Service`].
//!
//! It keeps the command line and the client protocol of version 0.1.0, which predate that crate. A new service needs only a
//! file like `pairs.rs`.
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
//! | [`v1`] | the log format, stores and peers of versions up to 0.1.3 |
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

#[doc(inline)]
pub use cli::lists;
pub use lab::{bench, check, cluster, growth, processes, watch, watched, wires};
pub use protocol::{findings, transport, witnesses};
pub use raftbare_server::internal::{folder, record};
pub use server::{listen, recovery, witness};
pub use util::{failure, output, signals};
pub use v1::{state, store};
