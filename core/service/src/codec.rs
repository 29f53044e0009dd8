//! Serialization of commands, responses and states. Imports nothing from this crate.

mod defect;
mod depth;
pub(crate) mod format;
pub(crate) mod outline;
pub mod round_trip;
mod skim;
pub(crate) mod sum;
mod walk;
