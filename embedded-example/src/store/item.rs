//! [`Item`]: the unit in which a store is written.
//!
//! | Bytes | Content, in little-endian |
//! |---|---|
//! | 2 | from the lowest bit on: length of the item (9 bits), length of the key less one (3), kind (3), whether it is a copy |
//! | 1 to 8 | key, whose meaning depends on the [`Kind`] |
//! | any | value |
//! | 4 | CRC-32, XOR the sequence of the sector: remains of an earlier lap are invalid |
//! | to the end of a word | erased |

use crate::CRC;

/// Maximum length of a value in bytes.
pub(super) const MAX_VALUE: usize = 320;

/// Number of bytes of a snapshot or a type record in one item. An item of a snapshot then has at most 128 bytes.
pub(super) const PIECE: usize = 120;

/// A buffer that fits any item.
pub(super) type Buffer = [u8; MAX_VALUE + 32];

pub(super) const BUFFER: Buffer = [0; _];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A piece of the snapshot in slot 0; the key counts the pieces. One slot holds the snapshot, the other receives
    /// the next.
    Slot0,
    Slot1,
    /// A log entry; the key is its index.
    Record,
    /// Term, vote and snapshot metadata. The key is twice the index of the snapshot, plus its slot.
    State,
    /// Truncates the log: removes the entries whose index is the key or above.
    Truncate,
    /// Data of the node besides its replica. Only the newest item counts.
    Metadata,
    /// A piece of the record of a service's types; the key counts the pieces.
    ///
    /// It is stored as a `Truncate` with the key's complement, which is beyond any log. So 0.1.13 passes over it, and a rollback
    /// finds all data.
    Types,
}

impl Kind {
    /// The kinds in the flash, by their numbers.
    const ALL: [Self; 6] = [
        Self::Slot0,
        Self::Slot1,
        Self::Record,
        Self::State,
        Self::Truncate,
        Self::Metadata,
    ];

    /// Returns the slot that the lowest bit names.
    pub(super) fn slot(key: u64) -> Self {
        Self::ALL[key as usize % 2]
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Item<'a> {
    pub(super) kind: Kind,
    pub(super) key: u64,
    pub(super) value: &'a [u8],
    /// Whether the item was copied from an older sector. Copies are written before the header of their new sector.
    pub(super) is_copy: bool,
}

impl<'a> Item<'a> {
    pub(super) fn new(kind: Kind, key: u64, value: &'a [u8]) -> Self {
        Self {
            kind,
            key,
            value,
            is_copy: false,
        }
    }

    /// Returns the kind and the key in the flash.
    fn stored_as(&self) -> (Kind, u64) {
        match self.kind {
            Kind::Types => (Kind::Truncate, !self.key),
            kind => (kind, self.key),
        }
    }

    fn key_len(&self) -> usize {
        (self.stored_as().1 | 1).ilog2() as usize / 8 + 1
    }

    /// Returns the padded length in a flash with words of this size.
    pub(super) fn len(&self, word: usize) -> u32 {
        (2 + self.key_len() + self.value.len() + 4).next_multiple_of(word) as u32
    }

    /// Returns the length of the item that begins with these bytes. For erased bytes, it exceeds a [`Buffer`].
    pub(super) fn announced_len(start: [u8; 2]) -> usize {
        usize::from(u16::from_le_bytes(start) & 0x1ff)
    }

    /// Precondition: the value has at most [`MAX_VALUE`] bytes.
    pub(super) fn encode<'b>(
        &self,
        sequence: u32,
        word: usize,
        buffer: &'b mut Buffer,
    ) -> &'b [u8] {
        let ((kind, key), key_len) = (self.stored_as(), self.key_len());
        let len = self.len(1) as usize;
        let start =
            len | (key_len - 1) << 9 | (kind as usize) << 12 | usize::from(self.is_copy) << 15;
        let bytes = &mut buffer[..self.len(word) as usize];
        bytes.fill(0xff);
        bytes[..2].copy_from_slice(&start.to_le_bytes()[..2]);
        bytes[2..][..key_len].copy_from_slice(&key.to_le_bytes()[..key_len]);
        bytes[2 + key_len..len - 4].copy_from_slice(self.value);
        let crc = CRC.checksum(&bytes[..len - 4]) ^ sequence;
        bytes[len - 4..len].copy_from_slice(&crc.to_le_bytes());
        bytes
    }

    pub(super) fn decode(bytes: &'a [u8], sequence: u32) -> Option<Self> {
        let (checked, crc) = bytes.split_last_chunk()?;
        let (&[_, bits], rest) = checked.split_first_chunk()?;
        let (key, value) = rest.split_at_checked(usize::from(bits >> 1 & 7) + 1)?;
        let mut item = Self {
            kind: *Kind::ALL.get(usize::from(bits >> 4 & 7))?,
            key: key.iter().rfold(0, |sum, &byte| sum << 8 | u64::from(byte)),
            value,
            is_copy: bits >> 7 == 1,
        };
        if item.kind == Kind::Truncate && !item.key <= u8::MAX.into() {
            (item.kind, item.key) = (Kind::Types, !item.key);
        }
        (CRC.checksum(checked) ^ sequence == u32::from_le_bytes(*crc)).then_some(item)
    }
}
