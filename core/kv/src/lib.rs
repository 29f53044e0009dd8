//! A durable replicated key-value server: an ordinary service on [`raftbare_server`].
//!
//! [`pairs`] is the whole service, and the file to copy for your own. The other modules are tools, and read old data.
//!
//! Each module imports only from the rows above it:
//!
//! | Module | Purpose |
//! |---|---|
//! | `util` | exit codes, standard output, signals |
//! | [`pairs`] | the state machine and its queries |
//! | [`v1`] | the stores and the log entries of releases up to 0.1.13 |
//! | `server` | the process of a node or of a witness |
//! | `lab` | local clusters to watch, break, check and measure |
//! | `cli` | arguments, and the subcommands |

#[doc(hidden)]
pub mod cli;
mod lab;
pub mod pairs;
mod server;
mod util;
pub mod v1;

pub use lab::ports::free_ports;
pub use util::failure::Failure;
