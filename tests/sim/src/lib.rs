//! A deterministic simulator of Raft clusters: the real [`raftbare::Node`] in a simulated environment with faults.
//!
//! Time, network, disks, programs, clients and crashes are simulated. There is one source of randomness, one queue of
//! events, no threads and no I/O. So a seed determines the whole run, and a clone of a
//! [`Simulation`](simulation::Simulation) continues identically. After every step, the [`Checker`](checker::Checker)
//! checks Raft's guarantees.
//!
//! ```
//! use raftbare_sim::simulation::Simulation;
//!
//! let mut simulation = Simulation::with_random_faults(42);
//! simulation.run(1_000).expect("no guarantee is broken");
//! ```
//!
//! You can test your own store and transport in place of the simulated ones: see [`integration`].
#![no_std]

extern crate alloc;
#[cfg(feature = "service")]
extern crate std;

pub mod async_storage;
pub mod checker;
pub mod crash_file;
pub mod disk;
mod earlier_names;
pub mod flaw;
pub mod hardware;
pub mod integration;
pub mod network;
pub mod options;
pub mod random;
pub mod replica;
pub mod script;
pub mod server;
#[cfg(feature = "service")]
pub mod service;
pub mod simulation;
pub mod state;
pub mod trace;
pub mod traffic;
pub mod write;

#[doc(hidden)]
pub use earlier_names::{late, medium};
#[doc(inline)]
pub use raftbare_rules::{notation, violation};
#[cfg(feature = "service")]
pub use service::simulate;
