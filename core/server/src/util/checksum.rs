//! The checksum of everything that is stored or sent: CRC-32 (IEEE).

pub use crc32fast::{Hasher, hash as checksum};
