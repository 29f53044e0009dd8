//! A cluster of microcontrollers over UARTs, as a library for any board.
//!
//! - [`link`]: frames over serial links, routed by destination, so that boards with two UARTs form a ring; or over UDP;
//! - [`store`]: the data of a replica in NOR flash, which survives any power cut;
//! - [`service`]: runs an application of your own;
//! - [`watchdog`]: how long a board must wait before it takes over an output;
//! - [`node`]: runs a table of settings, which is in [`app`], with a [`console`];
//! - [`witness`]: makes a board the third voter of two servers.
//!
//! A board provides byte readers and writers, a flash, a clock and an LED, and calls [`node::run`] or
//! [`Service::run`](service::Service::run).
//!
//! The feature `defmt` implements `defmt::Format` for the public types except links, stores and the console, which hold your
//! drivers. It also logs starts, elections, members and stops.
#![no_std]
#![deny(missing_docs)]

extern crate alloc;

pub mod app;
mod board;
pub mod console;
mod crash;
#[cfg(feature = "defmt")]
mod defmt;
mod flash;
mod gate;
mod identity;
pub mod link;
mod log;
mod lost_data;
pub mod node;
mod note;
mod options;
mod outline;
pub mod service;
pub mod store;
pub mod watchdog;
pub mod witness;

pub use board::{Board, Light};
pub use crash::log_panic;
pub use note::Note;
pub use raftbare_service::{Context, Difference, StateMachine, check, decode};

/// The CRC-32 of Ethernet, for frames and the store. Its table takes 1 kB.
static CRC: crc::Crc<u32> = crc::Crc::<u32>::new(&crc::CRC_32_ISO_HDLC);
