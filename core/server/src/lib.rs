//! Write a state machine once, and run it replicated on servers.
//!
//! You implement [`StateMachine`]: a type with the state, and one method that applies a command to it. A [`Service`] runs
//! it on several nodes, which apply the same commands in the same order. The service goes on as long as a majority of the
//! nodes is up, and no acknowledged write is lost.
//!
//! ```no_run
//! use raftbare_server::{Context, Service, StateMachine};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Default, Serialize, Deserialize)]
//! struct Counter(i64);
//!
//! impl StateMachine for Counter {
//!     type Command = i64;
//!     type Answer = i64;
//!
//!     fn apply(&mut self, add: i64, _context: &Context) -> i64 {
//!         self.0 += add;
//!         self.0
//!     }
//! }
//!
//! #[tokio::main]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     // Start this program on three machines, with the numbers 1, 2 and 3.
//!     let id: u64 = std::env::args().nth(1).ok_or("which node?")?.parse()?;
//!     let counter = Service::<Counter>::builder(id, "counter-data")
//!         .first_nodes([(1, "alpha:7100"), (2, "beta:7100"), (3, "gamma:7100")])
//!         .start()
//!         .await?;
//!     println!("{} after my write", counter.write(1).await?);
//!     println!("{} in a fresh read", counter.read(|counter| counter.0).await?);
//!     counter.shutdown().await?;
//!     Ok(())
//! }
//! ```
//!
//! # Limits
//!
//! - Everyone who reaches a node's port can read and change the state. Protect the ports with a firewall, or use the feature
//!   `tls`: then all connections are encrypted and need a certificate.
//! - A node needs up to three times the memory of its state, because it keeps a second copy for queries and snapshots.
//!   For a larger state, use the module `sqlite`, which has a feature of that name.

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

mod arriving;
mod backup;
mod bootstrap;
mod builder;
mod client;
mod connection;
mod copy;
#[doc(hidden)]
pub mod custom;
#[cfg(feature = "sqlite")]
mod database;
mod deadline;
mod directory;
mod encoding;
mod error;
mod failed;
mod format;
mod gauges;
mod greeting;
mod identity;
mod input;
#[doc(hidden)]
pub mod internal;
mod joining;
mod keeper;
mod line;
mod lines;
mod lock;
mod memory;
mod metrics;
mod naming;
mod network;
mod node;
mod opening;
mod panics;
mod peers;
mod problems;
mod protocol;
mod readers;
mod reading;
mod recovery;
mod refusals;
mod restoring;
mod scout;
mod service;
mod serving;
#[cfg(feature = "sqlite")]
pub mod sqlite;
mod start;
mod status;
#[cfg(test)]
mod tests;
mod transfer;
mod upkeep;
mod watching;
#[cfg(feature = "web")]
mod web;
mod witness;

pub use builder::Builder;
pub use client::{Client, Watch, WatchQuery};
pub use error::{Error, Stop};
#[cfg(feature = "tls")]
pub use internal::tls::Tls;
pub use raftbare::Role;
pub use raftbare::replica::{Problem, Trouble};
pub use raftbare_service::engine::{Cause, LeaderChange};
pub use raftbare_service::{Context, Difference, Queries, StateMachine, check, decode};
pub use recovery::{last_entry, recover, recover_without_witness};
pub use restoring::restore;
#[cfg(feature = "sqlite")]
pub use restoring::restore_unsealed;
pub use service::{Changes, Service};
pub use status::{Member, Status};
pub use witness::{Witness, WitnessBuilder};
