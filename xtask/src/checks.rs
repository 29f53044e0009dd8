//! Lints and test suites that need little more than a cargo command, and runs of the examples.
//!
//! May import `measure`, `release`, `visualizer`, `firmware`, `npm`, `setup` and `util`.

pub(crate) mod chaos;
mod defmt;
pub(crate) mod deploy;
pub(crate) mod engines;
pub(crate) mod examples;
pub(crate) mod faults;
pub(crate) mod fuzz;
pub(crate) mod host;
pub(crate) mod jobs;
pub(crate) mod lint;
pub(crate) mod macos;
pub(crate) mod paper;
pub(crate) mod proof;
pub(crate) mod search;
pub(crate) mod shop;
pub(crate) mod targets;
pub(crate) mod tutorials;
pub(crate) mod windows;
