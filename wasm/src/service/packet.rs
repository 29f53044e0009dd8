//! [`Packet`]: the wire format between nodes.

use alloc::vec::Vec;

/// The first byte of a packet. Other bytes on the same channel are ignored.
const FORMAT: u8 = 0x72;

// The byte after the header gives the kind of content. Released nodes send these values, so they cannot change.
const FRAME: u8 = 0;
const REFUSED: u8 = 8;
/// Any kind with this bit is a hello, and has the two flags below.
const HELLO: u8 = 1;
const IS_REQUEST: u8 = 2;
const IS_NEW: u8 = 4;

/// A packet from node `from`, whose store has the ID `store`, to node `to`.
#[derive(Debug)]
pub(super) struct Packet<'a> {
    pub(super) to: u64,
    pub(super) from: u64,
    pub(super) store: u64,
    pub(super) content: Content<'a>,
}

#[derive(Debug)]
pub(super) enum Content<'a> {
    /// A frame for the engine.
    Frame(&'a [u8]),
    /// A bootstrap probe, or the response to one.
    Hello(Hello),
    /// The receiver's store ID, `store`, is not the ID by which the cluster knows that node.
    Refused {
        store: u64,
        /// The cluster ID.
        cluster: u64,
    },
}

#[derive(Debug)]
pub(super) struct Hello {
    /// Whether the receiver must respond with its own hello.
    pub(super) is_request: bool,
    /// Whether the sender has no cluster yet.
    pub(super) is_new: bool,
    /// The sender's initial cluster, ascending. Empty unless `is_new`.
    pub(super) first_nodes: Vec<u64>,
}

impl Packet<'_> {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(64);
        bytes.push(FORMAT);
        for number in [self.to, self.from, self.store] {
            bytes.extend(number.to_le_bytes());
        }
        match &self.content {
            Content::Frame(frame) => {
                bytes.push(FRAME);
                bytes.extend_from_slice(frame);
            }
            Content::Hello(hello) => {
                let request_flag = if hello.is_request { IS_REQUEST } else { 0 };
                let new_flag = if hello.is_new { IS_NEW } else { 0 };
                bytes.push(HELLO | request_flag | new_flag);
                bytes.extend(hello.first_nodes.iter().flat_map(|id| id.to_le_bytes()));
            }
            Content::Refused { store, cluster } => {
                bytes.push(REFUSED);
                bytes.extend(store.to_le_bytes());
                bytes.extend(cluster.to_le_bytes());
            }
        }
        bytes
    }
}

impl<'a> Packet<'a> {
    /// Decodes a packet. Returns `None` for any other bytes.
    pub(super) fn decode(bytes: &'a [u8]) -> Option<Self> {
        let mut rest = bytes.strip_prefix(&[FORMAT])?;
        let to = read_u64(&mut rest)?;
        let from = read_u64(&mut rest)?;
        let store = read_u64(&mut rest)?;
        let (kind, mut rest) = rest.split_first()?;
        let content = match *kind {
            FRAME => Content::Frame(rest),
            REFUSED => Content::Refused {
                store: read_u64(&mut rest)?,
                cluster: read_u64(&mut rest)?,
            },
            flags if flags & HELLO != 0 => Content::Hello(Hello {
                is_request: flags & IS_REQUEST != 0,
                is_new: flags & IS_NEW != 0,
                first_nodes: core::iter::from_fn(|| read_u64(&mut rest)).collect(),
            }),
            _ => return None,
        };
        Some(Self {
            to,
            from,
            store,
            content,
        })
    }
}

fn read_u64(bytes: &mut &[u8]) -> Option<u64> {
    let (number, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(u64::from_le_bytes(*number))
}
