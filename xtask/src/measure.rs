//! Measurements: speed, instruction counts, failover time, panics and code size, coverage, and mutation testing.
//!
//! May import `firmware`, `setup` and `util`.

pub(crate) mod bench;
pub(crate) mod callgrind;
pub(crate) mod coverage;
pub(crate) mod equal_work;
pub(crate) mod failover;
pub(crate) mod mutants;
pub(crate) mod panics;
pub(crate) mod sqlite_bench;
