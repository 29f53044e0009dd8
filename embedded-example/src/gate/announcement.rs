//! [`Announcement`]: the message that boards exchange outside of Raft, also between clusters.
//!
//! | Bytes | What |
//! |---|---|
//! | 1 | 0x48 |
//! | 1 | the variant of the [`Subject`], from 0, plus 0x80 for a request |
//! | 4 | the value of the subject, little-endian |
//! | 5 | the [`Identity`] |
//! | 0 or 1 | flags, if any is set: 1 if the store of the sender is damaged |

use crate::identity::Identity;
use crate::link::{MAX_PAYLOAD, NodeSet};

const TAG: u8 = 0x48;
const REQUEST: u8 = 0x80;
const DAMAGED: u8 = 1;

#[derive(Clone, Copy)]
pub(super) struct Announcement {
    /// The stored identity of the sender. In an invitation, the identity for the receiver.
    pub(super) identity: Identity,
    pub(super) subject: Subject,
    /// Whether the receiver must introduce itself, with `Term` or `Blank`.
    pub(super) is_request: bool,
    pub(super) is_damaged: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subject {
    /// The sender has data, and its term has these low bits.
    Term(u32),
    /// The sender has no data.
    Blank { nonce: u32 },
    /// The blank board with this nonce may join.
    Invitation { nonce: u32 },
    /// The cluster has removed this generation of the receiver.
    Removed { generation: u8 },
    /// The sender leads, and these voters do not work.
    Absent(NodeSet),
}

impl Announcement {
    pub(super) fn encode(self) -> heapless::Vec<u8, MAX_PAYLOAD> {
        let (variant, value) = match self.subject {
            Subject::Term(term) => (0, term),
            Subject::Blank { nonce } => (1, nonce),
            Subject::Invitation { nonce } => (2, nonce),
            Subject::Removed { generation } => (3, generation.into()),
            Subject::Absent(nodes) => (4, nodes.0.into()),
        };
        let mut bytes = [TAG; 6 + Identity::LEN];
        bytes[1] = variant | if self.is_request { REQUEST } else { 0 };
        bytes[2..6].copy_from_slice(&value.to_le_bytes());
        bytes[6..].copy_from_slice(&self.identity.encode());
        let mut payload = heapless::Vec::from_slice(&bytes).unwrap_or_default();
        if self.is_damaged {
            let _ = payload.push(DAMAGED);
        }
        payload
    }

    /// Returns `None` for any other message. Ignores further bytes, which a later version may add.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let &[TAG, variant, a, b, c, d, ref rest @ ..] = bytes else {
            return None;
        };
        let value = u32::from_le_bytes([a, b, c, d]);
        let subject = match variant & !REQUEST {
            0 => Subject::Term(value),
            1 => Subject::Blank { nonce: value },
            2 => Subject::Invitation { nonce: value },
            3 => Subject::Removed { generation: a },
            4 => Subject::Absent(NodeSet(value as u16)),
            _ => return None,
        };
        Some(Self {
            identity: Identity::decode(*rest.first_chunk()?),
            subject,
            is_request: variant & REQUEST != 0,
            is_damaged: rest
                .get(Identity::LEN)
                .is_some_and(|flags| flags & DAMAGED != 0),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RELEASED: &[u8] =
        include_bytes!("../../../tests/released/0.1.7/replaced/announcements.bin");

    #[test]
    fn the_released_announcements_are_understood_and_sent() {
        let nonce = 0xda32_e3ea;
        let expected = [
            (Subject::Term(1), false),
            (Subject::Blank { nonce }, false),
            (Subject::Invitation { nonce }, false),
            (Subject::Removed { generation: 0 }, false),
            (Subject::Absent(NodeSet(1 << 3)), false),
            (Subject::Term(0), true),
            (Subject::Blank { nonce }, true),
        ];
        for (bytes, meaning) in RELEASED.chunks(11).zip(expected) {
            let announcement = Announcement::decode(bytes).unwrap();
            assert!(
                (announcement.subject, announcement.is_request) == meaning,
                "{bytes:x?}"
            );
            assert_eq!(announcement.encode(), bytes);
        }
    }
}
