//! [`Announcement`]: the message that boards exchange outside of Raft, also between clusters.
//!
//! | Bytes | What |
//! |---|---|
//! | 1 | 0x48 |
//! | 1 | the variant of the [`Subject`], from 0, plus 0x80 for a request |
//! | 4 | the value of the subject, little-endian |
//! | 5 | the [`Identity`] |
//! | 0 or 1 | flags, if any is set: 1 if the store of the sender is damaged, 2 if a sum follows |
//! | 0 or 12 | the fields of the [`StateSum`], little-endian |

use crate::identity::Identity;
use crate::link::{MAX_PAYLOAD, NodeSet};

const TAG: u8 = 0x48;
const FLAGS_AT: usize = 6 + Identity::LEN;
const REQUEST: u8 = 0x80;
const DAMAGED: u8 = 1;
const HAS_SUM: u8 = 2;

#[derive(Clone, Copy)]
pub(super) struct Announcement {
    /// The stored identity of the sender. In an invitation, the identity for the receiver.
    pub(super) identity: Identity,
    pub(super) subject: Subject,
    /// Whether the receiver must introduce itself, with `Term` or `Blank`.
    pub(super) is_request: bool,
    pub(super) is_damaged: bool,
    pub(super) state: Option<StateSum>,
}

/// The sum of a service's state.
#[derive(Clone, Copy)]
pub(crate) struct StateSum {
    /// The low bits of the applied index.
    pub(crate) index: u32,
    /// The `VERSION` of the firmware. Another one can store the same data in another form.
    pub(crate) version: u32,
    pub(crate) sum: u32,
}

impl StateSum {
    pub(crate) fn is_comparable(self, other: Self) -> bool {
        self.index == other.index && self.version == other.version
    }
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
        let mut bytes = [TAG; FLAGS_AT + 1 + 12];
        bytes[1] = variant | if self.is_request { REQUEST } else { 0 };
        bytes[2..6].copy_from_slice(&value.to_le_bytes());
        bytes[6..FLAGS_AT].copy_from_slice(&self.identity.encode());
        bytes[FLAGS_AT] = if self.is_damaged { DAMAGED } else { 0 };
        let mut len = FLAGS_AT + usize::from(self.is_damaged);
        if let Some(state) = self.state {
            let words = [state.index, state.version, state.sum].map(u32::to_le_bytes);
            bytes[FLAGS_AT] |= HAS_SUM;
            bytes[FLAGS_AT + 1..].copy_from_slice(words.as_flattened());
            len = bytes.len();
        }
        heapless::Vec::from_slice(&bytes[..len]).unwrap_or_default()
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
        let (&identity, rest) = rest.split_first_chunk()?;
        let (&flags, rest) = rest.split_first().unwrap_or((&0, &[]));
        let words = rest.as_chunks().0.first_chunk();
        let state = words.filter(|_| flags & HAS_SUM != 0).map(|words| {
            let [index, version, sum] = words.map(u32::from_le_bytes);
            StateSum {
                index,
                version,
                sum,
            }
        });
        Some(Self {
            identity: Identity::decode(identity),
            subject,
            is_request: variant & REQUEST != 0,
            is_damaged: flags & DAMAGED != 0,
            state,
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

    #[test]
    fn a_sum_follows_what_a_release_without_sums_reads() {
        let mut bytes = RELEASED[..FLAGS_AT].to_vec();
        bytes.extend([HAS_SUM, 1, 0, 0, 0, 2, 0, 0, 0, 3, 0, 0, 0]);
        let announcement = Announcement::decode(&bytes).unwrap();
        let state = announcement.state.unwrap();
        assert_eq!((state.index, state.version, state.sum), (1, 2, 3));
        assert!(!announcement.is_damaged);
        assert_eq!(announcement.encode(), bytes[..]);
    }
}
