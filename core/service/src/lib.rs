//! Write a state machine once, and run it replicated.
//!
//! You implement [`StateMachine`]: a type that holds the state, and one method that applies a command to it. Every node
//! of a cluster applies the same commands in the same order, so every node has the same state.
//!
//! ```
//! use raftbare_service::{Context, StateMachine, check};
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
//! check::<Counter>(0..1_000, 1)?; // two machines agree after each command
//! # Ok::<(), raftbare_service::Difference>(())
//! ```
//!
//! This crate is sans-io and `no_std`. A runtime connects it to a network, a store and a clock: `raftbare-server`,
//! `raftbare-embedded` and the simulator (`raftbare_sim::simulate`) are runtimes. To write your own, start at
//! [`engine`].
//!
//! The feature `defmt` implements `defmt::Format` for the public types.
#![no_std]
#![deny(missing_docs)]

extern crate alloc;

// A module imports only from the rows above it.
//
// | Module | Job |
// |---|---|
// | `codec`, `random`, `peer_frame` | serialization and its checks; a seeded generator; the tags of the frames between servers |
// | `types` | the comparison of two versions of a stored type |
// | `bootstrap` | the rule for when a node without data may create a cluster |
// | `predecessor`, `machine`, `raw` | the formats of an older application; the traits that users implement |
// | `driver` | timers, storage jobs, snapshots and apply, around a `Replica` |
// | `state` | everything that the log determines: entries, sessions, membership, the snapshot format |
// | `engine` | requests on any node, with backpressure; dry runs of commands; membership changes; versions |
// | `maintenance` | optional steps: poison recovery, session expiry, consistency checks, diagnostics, the witness policy |
// | `witness`, `check` | a witness's record, frames and protocol; the determinism check |
// | `control_plane` | one turn of a server: the order of those steps, the fault tolerance, and the handover at a shutdown |
pub mod bootstrap;
mod check;
mod codec;
#[doc(hidden)]
pub mod control_plane;
#[cfg(feature = "defmt")]
mod defmt;
pub mod driver;
pub mod engine;
mod machine;
mod maintenance;
mod peer_frame;
mod predecessor;
mod random;
mod raw;
mod state;
#[doc(hidden)]
pub mod types;
#[doc(hidden)]
pub mod witness;

pub use check::{Difference, check};
pub use codec::format::{FormatError, decode, encode};
pub use machine::{Context, Queries, StateMachine};
pub use raw::RawMachine;
