//! The transport: TCP and TLS connections, framing, the handshake, and the links to peers.
//!
//! May import `error` and `util`.

pub(crate) mod accept;
pub(crate) mod address;
pub(crate) mod carrier;
mod connect;
pub(crate) mod duplicates;
pub(crate) mod frames;
pub(crate) mod handshake;
pub(crate) mod links;
pub(crate) mod listen;
mod outbox;
pub(crate) mod peer_list;
pub(crate) mod peers;
pub(crate) mod progress;
pub(crate) mod resolve;
pub(crate) mod stream;
pub(crate) mod surveyor;
#[cfg(not(feature = "tls"))]
#[path = "net/no_tls.rs"]
pub(crate) mod tls;
#[cfg(feature = "tls")]
pub(crate) mod tls;
pub(crate) mod tls_report;
