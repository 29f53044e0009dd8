//! [`Header`]: the start of a sector. A sector is valid from the moment at which its header is complete.
//!
//! | Bytes | Content, in little-endian |
//! |---|---|
//! | 8, 1 | `raftbare`, and the format 2 |
//! | 1, 2, 4 | [`Content`] plus 2 if the store can have metadata, number of sectors, node ID |
//! | 4, 4, 4 | sequence, previous, tail |
//! | 4 | CRC-32 |

use raftbare::NodeId;

use crate::CRC;

/// A multiple of the word size of every flash.
pub(super) const LEN: u32 = 32;

pub(super) type Bytes = [u8; LEN as usize];

pub(super) const ERASED: Bytes = [0xff; LEN as usize];

const START: &[u8; 9] = b"raftbare\x02";

/// The format of the commands and snapshots in a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    Settings = 0,
    Service = 1,
}

/// The node and the kind of firmware to which a store belongs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Owner {
    /// The low 32 bits of the node ID.
    pub(super) node: u32,
    content: u8,
}

impl Owner {
    /// Marks an area that was erased. A worn sector can still have an older header.
    pub(super) const NOBODY: Self = Self {
        node: 0,
        content: 0xff,
    };

    /// Protects the metadata item from firmware up to 0.1.6, which would drop it as a torn write, but refuses this bit.
    const HAS_METADATA: u8 = 2;

    pub(super) fn with_metadata(self) -> Self {
        Self {
            content: self.content | Self::HAS_METADATA,
            ..self
        }
    }

    pub(super) fn new(id: NodeId, content: Content) -> Self {
        Self {
            node: id.get() as u32,
            content: content as u8,
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) owner: Owner,
    /// Number of sectors in the ring.
    pub(super) sectors: u16,
    /// Rises by one with each sector of the ring, including skipped sectors.
    pub(super) sequence: u32,
    /// The end address of the last item in the previous sector.
    pub(super) previous: u32,
    /// The oldest sector with live items.
    pub(super) tail: u32,
}

impl Header {
    pub(super) fn encode(&self) -> Bytes {
        let mut bytes = ERASED;
        bytes[..9].copy_from_slice(START);
        bytes[9] = self.owner.content;
        bytes[10..12].copy_from_slice(&self.sectors.to_le_bytes());
        let numbers = [self.owner.node, self.sequence, self.previous, self.tail];
        bytes[12..28].copy_from_slice(numbers.map(u32::to_le_bytes).as_flattened());
        let crc = CRC.checksum(&bytes[..28]);
        bytes[28..].copy_from_slice(&crc.to_le_bytes());
        bytes
    }

    pub(super) fn decode(bytes: &Bytes) -> Option<Self> {
        Self::decode_unchecked(bytes).filter(|_| has_checksum(bytes))
    }

    /// Also decodes a header whose last word is torn. Its `tail` can be wrong.
    pub(super) fn decode_unchecked(bytes: &Bytes) -> Option<Self> {
        bytes.starts_with(START).then(|| Self {
            owner: Owner {
                node: u32_at(bytes, 12),
                content: bytes[9],
            },
            sectors: u16::from_le_bytes([bytes[10], bytes[11]]),
            sequence: u32_at(bytes, 16),
            previous: u32_at(bytes, 20),
            tail: u32_at(bytes, 24),
        })
    }
}

pub(super) fn has_checksum(bytes: &Bytes) -> bool {
    CRC.checksum(&bytes[..28]) == u32_at(bytes, 28)
}

pub(super) fn u32_at(bytes: &Bytes, at: usize) -> u32 {
    u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}
