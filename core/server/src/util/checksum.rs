//! The checksum of everything that is stored or sent: the CRC-32 of Ethernet.

pub use crc32fast::{Hasher, hash as checksum};
