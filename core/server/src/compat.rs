//! Hidden interfaces that this repository's binaries and its simulator use.
//!
//! May import every other module. No other module imports this one.

pub mod internal;
pub mod simulated;
