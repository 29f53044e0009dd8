//! Services whose state is a SQLite file.

mod cluster;
mod commands;
#[path = "../common/mod.rs"]
mod common;
mod copies;
mod damage;
mod files;
mod finalization;
#[path = "../common/log.rs"]
mod log;
mod reads;
mod rebuilds;
mod scripts;
mod simulated;
mod steps;
