//! Small helpers that know nothing about Raft.
//!
//! This module imports no other module of the crate.

pub(crate) mod background;
pub(crate) mod budget;
pub(crate) mod checksum;
pub(crate) mod deadline;
pub(crate) mod digest;
pub(crate) mod free_space;
pub(crate) mod histogram;
pub(crate) mod lock;
pub(crate) mod panics;
pub(crate) mod progress;
pub(crate) mod queue_limit;
pub(crate) mod resumable;
pub(crate) mod running_command;
pub(crate) mod shapes;
pub(crate) mod signals;
pub(crate) mod tasks;
pub(crate) mod text;
pub(crate) mod watch_pace;
