//! The server side of incoming connections: frames from peers, and requests from clients.
//!
//! May import `machine_type` and the modules before it in `lib.rs`.

pub(crate) mod connection;
pub(crate) mod drain;
#[cfg(feature = "http")]
pub(crate) mod json_api;
pub(crate) mod read_sharing;
mod reads;
mod recent_results;
mod requests;
#[cfg(feature = "web")]
pub(crate) mod web;
