//! Parts that the key-value server of this repository uses, too. They can change in every version.

pub mod accept;
pub mod checksum;
mod connect;
pub mod disk;
pub mod folder;
pub mod frames;
pub(crate) mod gather;
pub mod links;
pub mod listen;
mod outbox;
pub mod record;
pub(crate) mod replace;
mod resolve;
pub(crate) mod room;
pub(crate) mod spool;
pub mod store;
pub mod stream;
pub(crate) mod tasks;
#[cfg(not(feature = "tls"))]
#[path = "internal/no_tls.rs"]
pub mod tls;
#[cfg(feature = "tls")]
pub mod tls;
