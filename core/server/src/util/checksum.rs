//! The checksum of everything that is stored or sent: CRC-32 (IEEE).

pub(crate) use crc32fast::Hasher;
pub use crc32fast::hash as checksum;
