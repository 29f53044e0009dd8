//! Simulated clusters of `Node` and `Replica`, and the checkers that judge them.
//!
//! These tests are one binary, so that the generic simulator is compiled and optimized once.

mod async_storage;
mod checked;
mod checker;
mod common;
mod flaws;
mod nodes;
mod replica;
#[allow(unreachable_pub, reason = "a library exports this file too")]
#[path = "../../../src/seeds.rs"]
mod seeds;
mod store;
mod varied;
mod your_integration;
