//! The edges of a service: clients during a restore, new addresses, interrupted joins, and programs that are mixed up.

mod addresses;
mod clients;
mod cluster;
#[path = "../common/mod.rs"]
mod common;
mod faults;
mod joins;
#[path = "../common/log.rs"]
mod log;
mod problems;
mod strangers;
mod users;
mod wire;
