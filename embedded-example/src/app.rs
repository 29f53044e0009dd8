//! The demo application: a replicated table of settings. It imports no other module of this crate.

mod command;
mod settings;

pub use command::{Command, Key, MAX_COMMAND, MAX_KEY, MAX_VALUE, Payload, Value};
pub use settings::{MAX_SETTINGS, MAX_SNAPSHOT, Outcome, Settings};
