//! [`Hello`]: the frame with which a board announces itself on each link, once a second.
//!
//! | Bytes of the payload | What |
//! |---|---|
//! | 2 | nonce, little-endian |
//! | 2 | label, little-endian |
//! | 1 | address of the neighbour that the source hears on this link; 0 for none; 255 in the first second after a boot |
//!
//! Hellos make an idle link differ from a dead link. The random nonce tells a loopback from a second board with the same
//! ID. A hello takes 17 bytes on the wire, and changes no routes.

use super::frame::{Frame, Kind, MAX_PAYLOAD};

/// The destination of a hello. No node has this address.
const EVERYBODY: u8 = 0xff;

/// Stands for the neighbour in the hellos of a board that has not listened for long enough.
pub(super) const NOT_KNOWN_YET: u8 = 0xff;

/// Boards forward hellos, but learn no routes from them: a hello does not prove that the opposite direction works.
#[derive(Debug, Clone, Copy)]
pub(super) struct Hello {
    /// Random for each boot. It tells a board's own hellos from those of another board with the same address.
    pub(super) nonce: u16,
    /// See [`Link::set_label`](super::Link::set_label).
    pub(super) label: u16,
    /// The neighbour that the source hears on the link on which it has sent this hello.
    pub(super) hears: Option<u8>,
}

impl Hello {
    pub(super) fn frame(self, from: u8, number: u16, hops_left: u8) -> Frame {
        let [a, b] = self.nonce.to_le_bytes();
        let [c, d] = self.label.to_le_bytes();
        let bytes = [a, b, c, d, self.hears.unwrap_or(0)];
        Frame {
            to: EVERYBODY,
            from,
            hops_left,
            kind: Kind::Raft,
            number,
            payload: heapless::Vec::<u8, MAX_PAYLOAD>::from_slice(&bytes).unwrap_or_default(),
        }
    }

    /// Returns `None` for any other frame. Ignores further bytes, which a later version may add.
    pub(super) fn of(frame: &Frame) -> Option<Self> {
        let (EVERYBODY, &[a, b, c, d, hears, ..]) = (frame.to, frame.payload.as_slice()) else {
            return None;
        };
        Some(Self {
            nonce: u16::from_le_bytes([a, b]),
            label: u16::from_le_bytes([c, d]),
            hears: (hears != 0).then_some(hears),
        })
    }
}

/// The content of this board's hellos.
#[derive(Debug)]
pub(super) struct OwnHellos {
    pub(super) nonce: u16,
    pub(super) label: u16,
    /// The sequence number of the last hello. Other frames are counted separately.
    pub(super) number: u16,
}

impl OwnHellos {
    pub(super) const fn new(nonce: u16) -> Self {
        Self {
            nonce,
            label: 0,
            number: nonce,
        }
    }
}

/// The last hello of another node.
#[derive(Debug, Clone, Copy)]
pub(super) struct LastHello {
    pub(super) number: u16,
    pub(super) label: u16,
    /// Number of ticks until the label expires.
    pub(super) ticks_left: u8,
}

impl LastHello {
    pub(super) const NONE: Self = Self {
        number: 0,
        label: 0,
        ticks_left: 0,
    };
}
