//! Hidden interfaces that the key-value server and the simulator use.
//!
//! May import every other module. No other module imports this one.

pub mod custom;
pub mod internal;
pub mod simulated;
