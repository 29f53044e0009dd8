//! Decodes the headers of snapshot chunks and of their replies, because replicas do not reveal their content.

use raftbare::{LogIndex, LogPosition, NodeId, Term};

/// The tag of a chunk, and the tag of its reply.
const CHUNK: u8 = 0x26;
const REPLY: u8 = 0x2e;

/// The header of a chunk or of its reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ChunkHeader {
    pub(super) from: NodeId,
    /// The term of the leader that sends the snapshot.
    pub(super) term: Term,
    pub(super) position: LogPosition,
    /// In a reply: the checksum of the snapshot, and the next byte to send.
    pub(super) reply: Option<(u32, u64)>,
}

impl ChunkHeader {
    /// Reads the header of a chunk or of its reply. Returns `None` for any other packet.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        let (&tag, mut rest) = bytes.split_first()?;
        let from = NodeId::new(read_varint(&mut rest)?);
        let leader_term = Term::new(read_varint(&mut rest)?);
        let index = LogIndex::new(read_varint(&mut rest)?);
        let term = Term::new(read_varint(&mut rest)?);
        let reply = match tag {
            CHUNK => None,
            REPLY => Some((read_varint(&mut rest)? as u32, read_varint(&mut rest)?)),
            _ => return None,
        };
        let position = LogPosition { term, index };
        Some(Self {
            from,
            term: leader_term,
            position,
            reply,
        })
    }

    /// Corrupts the bytes of a chunk. Returns whether the packet is a chunk.
    pub(super) fn corrupt(bytes: &mut [u8]) -> bool {
        let is_chunk = bytes.first() == Some(&CHUNK);
        if is_chunk && let Some(last) = bytes.last_mut() {
            *last ^= 1;
        }
        is_chunk
    }
}

/// An unsigned LEB128.
fn read_varint(rest: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let (&byte, after) = rest.split_first()?;
        *rest = after;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}
