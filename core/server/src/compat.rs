//! Hidden interfaces that the key-value server uses, and that released versions have exported.
//!
//! May import every other module. No other module imports this one.

pub mod custom;
pub mod internal;
