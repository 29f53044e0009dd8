//! A service in everyday use. These tests are one program, because most of what each must compile is the same.

mod backup;
mod client;
mod cluster;
#[path = "../common/mod.rs"]
mod common;
mod members;
mod metrics;
#[cfg(feature = "web")]
mod web;
