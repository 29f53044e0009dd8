//! The tests that run on the host, with simulated flashes, wires and time.
//!
//! The mock time driver has one clock for the whole process. A test that reads or advances it must hold
//! [`support::clock`], as every `Boards` does.

extern crate alloc;

mod app;
mod bounds;
mod bus;
mod cluster;
mod console;
mod decode;
mod durable;
mod link;
mod minimal;
#[allow(unreachable_pub, reason = "a library exports this file too")]
#[path = "../../../tests/src/seeds.rs"]
mod seeds;
mod service;
mod store;
mod support;
mod udp;
mod witness;
