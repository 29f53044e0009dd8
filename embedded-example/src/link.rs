//! The transport: frames over serial links, forwarded by the boards in between.
//!
//! [`frame`] encodes frames, and finds them again in a noisy byte stream. [`Router`] chooses the port for each frame,
//! and is sans-io. [`Link`] connects both to readers and writers. [`Wiring`] says what arrives on each link.
//!
//! Ethernet and Wi-Fi are a [`Network`], too: `Udp`, with the feature `udp`.
//!
//! This module imports only `identity` and `log`.

mod bus;
mod dedup;
pub mod frame;
mod hello;
mod monitor;
mod network;
mod node_set;
mod port;
mod queue;
mod router;
mod stamp;
#[cfg(feature = "udp")]
mod udp;
mod wiring;

pub use bus::{Bus, BusReader, BusWriter};
pub(crate) use dedup::initial_seq;
pub use frame::{Frame, Kind, MAX_PAYLOAD, Receiver};
pub use network::Network;
pub(crate) use network::payload;
pub use node_set::NodeSet;
pub use port::Link;
pub use router::{Counters, Router};
pub(crate) use stamp::Stamp;
#[cfg(feature = "udp")]
pub use udp::{Udp, UdpBuffers};
pub use wiring::{LinkState, MAX_LINKS, Wiring};

/// The highest address of a node. An address is a node ID from 1 to 15, which keeps tables by address small.
pub const MAX_ADDRESS: u8 = 15;
