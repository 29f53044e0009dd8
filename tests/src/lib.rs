//! Shared by the tests of raftbare: short names for values, random values, a disk that executes actions, and nodes that
//! exchange messages.
//!
//! Nothing here looks inside the core: everything goes through its public items, as a user's code does.

pub mod cluster;
pub mod disk;
pub mod generate;
pub mod seeds;
pub mod values;
