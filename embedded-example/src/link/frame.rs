//! Frames on the wire: COBS between zeros, a CRC-32 at the end.
//!
//! | Bytes | What |
//! |---|---|
//! | 1 | address of the destination |
//! | 1 | address of the source |
//! | 1 | how many boards may still hand it on; the highest bit: it can wait |
//! | 2 | number of the frame, counted by the source, little-endian |
//! | 0 to 256 | payload |
//! | 4 | CRC-32 of all before, little-endian |

use cobs::CobsEncoder;

use crate::CRC;

/// The most bytes that a frame carries.
pub const MAX_PAYLOAD: usize = 256;

pub(super) const HEADER_LEN: usize = 5;
const CRC_LEN: usize = 4;
pub(super) const MAX_BODY: usize = HEADER_LEN + MAX_PAYLOAD + CRC_LEN;

/// The most bytes of a frame on the wire, with the zeros around it.
pub const MAX_WIRE: usize = cobs::max_encoding_length(MAX_BODY) + 2;

/// The bit of the third byte that says that a frame can wait.
const BULK: u8 = 0x80;

/// How urgent a frame is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A message of Raft: elections and commits wait for it.
    Raft,
    /// A part of a snapshot: it leaves when nothing else waits.
    Bulk,
}

/// A frame with its sender, receiver and payload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame {
    /// The address of the destination.
    pub to: u8,
    /// The address of the source.
    pub from: u8,
    /// How many boards may still hand it on, 127 at most.
    pub hops_left: u8,
    /// Whether it can wait.
    pub kind: Kind,
    /// The source's number of the frame.
    pub number: u16,
    /// The payload of the frame.
    pub payload: heapless::Vec<u8, MAX_PAYLOAD>,
}

impl Frame {
    /// Writes the frame as it goes over the wire; returns how many bytes that are.
    ///
    /// It stands between zeros: the first one ends what noise may have left in the receiver.
    pub fn encode(&self, wire: &mut [u8; MAX_WIRE]) -> usize {
        let (header, crc) = self.ends();
        wire[0] = 0;
        let mut encoder = CobsEncoder::new(&mut wire[1..]);
        for part in [header.as_slice(), &self.payload, &crc] {
            // `MAX_WIRE` has room for the longest one.
            let _ = encoder.push(part);
        }
        let end = encoder.finalize() + 1;
        // Not before: the encoder may leave a byte behind its end.
        wire[end] = 0;
        end + 1
    }

    /// Returns the bytes before the payload.
    pub(super) fn header(&self) -> [u8; HEADER_LEN] {
        let bulk = match self.kind {
            Kind::Raft => 0,
            Kind::Bulk => BULK,
        };
        let [low, high] = self.number.to_le_bytes();
        let hops = self.hops_left & !BULK;
        [self.to, self.from, hops | bulk, low, high]
    }

    /// Makes a frame of its header and its payload.
    pub(super) fn from_parts(
        [to, from, hops, low, high]: [u8; HEADER_LEN],
        payload: heapless::Vec<u8, MAX_PAYLOAD>,
    ) -> Self {
        let kind = match hops & BULK {
            0 => Kind::Raft,
            _ => Kind::Bulk,
        };
        Self {
            to,
            from,
            hops_left: hops & !BULK,
            kind,
            number: u16::from_le_bytes([low, high]),
            payload,
        }
    }

    /// Returns the bytes before and after the payload.
    fn ends(&self) -> ([u8; HEADER_LEN], [u8; CRC_LEN]) {
        let header = self.header();
        let mut digest = CRC.digest();
        digest.update(&header);
        digest.update(&self.payload);
        (header, digest.finalize().to_le_bytes())
    }

    /// Returns the bytes of the frame without COBS, for wires that keep frames apart.
    #[cfg(feature = "udp")]
    pub(super) fn body(&self) -> heapless::Vec<u8, MAX_BODY> {
        let (header, crc) = self.ends();
        let parts = [header.as_slice(), &self.payload, &crc];
        parts.into_iter().flatten().copied().collect()
    }

    /// Reads the bytes between two zeros. `None` if they are no frame, or damaged.
    fn decode(encoded: &mut [u8]) -> Option<Self> {
        let len = cobs::decode_in_place(encoded).ok()?;
        Self::read(encoded.get(..len)?)
    }

    /// Reads a frame without COBS. `None` if the bytes are no frame, or damaged.
    pub(super) fn read(body: &[u8]) -> Option<Self> {
        let (body, crc) = body.split_last_chunk::<CRC_LEN>()?;
        if CRC.checksum(body) != u32::from_le_bytes(*crc) {
            return None;
        }
        let (header, payload) = body.split_first_chunk::<HEADER_LEN>()?;
        let payload = heapless::Vec::from_slice(payload).ok()?;
        Some(Self::from_parts(*header, payload))
    }
}

/// Finds frames in a stream of bytes. After noise it is back with the next frame.
#[derive(Debug, Default)]
pub struct Receiver {
    bytes: heapless::Vec<u8, MAX_WIRE>,
    is_too_long: bool,
    damaged: u32,
}

impl Receiver {
    /// Makes one that has seen nothing yet.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            bytes: heapless::Vec::new(),
            is_too_long: false,
            damaged: 0,
        }
    }

    /// Takes the next byte; returns the frame that ends with it.
    pub fn push(&mut self, byte: u8) -> Option<Frame> {
        if byte != 0 {
            self.is_too_long |= self.bytes.push(byte).is_err();
            return None;
        }
        if self.bytes.is_empty() {
            return None;
        }
        let is_whole = !core::mem::take(&mut self.is_too_long);
        let frame = is_whole.then(|| Frame::decode(&mut self.bytes)).flatten();
        self.bytes.clear();
        if frame.is_none() {
            self.damaged = self.damaged.wrapping_add(1);
        }
        frame
    }

    /// Notes that bytes are missing here: the frame around them is lost.
    pub fn note_gap(&mut self) {
        self.is_too_long |= !self.bytes.is_empty();
    }

    /// How many pieces between zeros were no frames.
    #[must_use]
    pub const fn damaged(&self) -> u32 {
        self.damaged
    }
}
