//! Thin JavaScript bindings for the simulator and the checker of [`raftbare_sim`].
//!
//! This module may import `arguments`, `buffer`, `codes`, `results` and [`node`](crate::node), but not `service`.

mod checker;
pub mod codes;
mod event;
mod notation;
mod options;
mod script;
mod simulation;
mod wire;

pub use checker::RawChecker;
pub use notation::RawNotation;
pub use raftbare_sim::trace;
pub use script::RawScriptWorld;
pub use simulation::RawSimulation;
