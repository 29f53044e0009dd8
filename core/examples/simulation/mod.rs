//! The seeded clock, network and disk on which the recipes run. Times are in milliseconds.

#![allow(dead_code, reason = "each example uses a part of the simulation")]

pub(crate) mod cluster;
pub(crate) mod counter;
pub(crate) mod disk;
pub(crate) mod io;
pub(crate) mod work;

pub(crate) type Result<T, E = Box<dyn std::error::Error>> = std::result::Result<T, E>;
