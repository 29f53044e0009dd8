//! The rules of the Raft paper as checks.
//!
//! Each rule is one function in [`rules`]. Two checkers collect facts and call these functions: that of the simulator, which
//! sees all nodes and disks after every step, and the module `recording`, which reads the recordings of real nodes.
#![no_std]

extern crate alloc;

pub mod notation;
pub mod positions;
#[cfg(feature = "recording")]
pub mod recording;
pub mod rule;
pub mod rules;
pub mod text;
pub mod violation;
