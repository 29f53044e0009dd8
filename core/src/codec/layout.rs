//! Constants of the binary format that the `codec` module documents.

/// The format version. The decoder accepts no other version.
pub(super) const VERSION: u8 = 1;

/// Meanings of the lowest three bits of a tag.
pub(crate) mod tag {
    pub(crate) const REQUEST_VOTE_CALL: u8 = 0;
    pub(crate) const VOTE_REFUSED: u8 = 1;
    pub(crate) const VOTE_GRANTED: u8 = 2;
    pub(crate) const APPEND_ENTRIES_CALL: u8 = 3;
    pub(crate) const APPEND_ENTRIES_REPLY: u8 = 4;
    pub(crate) const STORED: u8 = 5;
    pub(crate) const TRANSFER: u8 = 6;

    /// Returns these bits of the first byte of an encoding.
    pub(crate) fn value(byte: u8) -> u8 {
        byte & 0b111
    }
}

/// Kinds of stored values.
pub(crate) mod stored {
    pub(crate) const HARD_STATE: u8 = 0;
    pub(crate) const ENTRIES: u8 = 1;
    pub(crate) const CONFIG: u8 = 2;
    pub(crate) const SNAPSHOT: u8 = 3;
}

/// Kinds of the parts of a snapshot transfer.
pub(crate) mod transfer {
    pub(crate) const CHUNK: u8 = 0;
    pub(crate) const CHUNK_REPLY: u8 = 1;
}

/// Values of an item's first varint. Higher values encode a run of commands.
pub(crate) mod item {
    pub(crate) const TERM: u64 = 0;
    pub(crate) const CONFIG: u64 = 1;
}

/// Position of the kind within a sequence number.
pub(super) const KIND_SHIFT: u32 = 50;
