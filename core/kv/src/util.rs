//! What every command needs from its process: exit codes, standard output and signals.
//!
//! Imports nothing from this crate.

pub(crate) mod failure;
pub(crate) mod output;
pub(crate) mod signals;
