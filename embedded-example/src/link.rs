//! Links: frames over serial lines, and their way through boards that stand between.
//!
//! [`frame`] makes bytes of frames and finds them again in a noisy stream. [`Router`] says which frame leaves by which
//! port, without I/O. [`Link`] puts both between readers and writers.
//!
//! Ethernet and Wi-Fi are a [`Network`], too: `Udp`, with the feature `udp`.

mod bus;
pub mod frame;
mod heard;
mod network;
mod port;
mod queue;
mod router;
#[cfg(feature = "udp")]
mod udp;

pub use bus::{Bus, BusReader, BusWriter};
pub use frame::{Frame, Kind, MAX_PAYLOAD, Receiver};
pub(crate) use heard::first_number;
pub use network::Network;
pub(crate) use network::payload;
pub use port::Link;
pub use router::{Counters, Router};
#[cfg(feature = "udp")]
pub use udp::{Udp, UdpBuffers};

/// The highest address of a node: they are 1 to 15, so that tables by address are small.
pub const MAX_ADDRESS: u8 = 15;
