//! Serialization of commands, responses and states. Imports nothing from this crate.

mod depth;
pub(crate) mod format;
pub(crate) mod outline;
