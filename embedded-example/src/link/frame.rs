//! Frames on the wire: COBS between zeros, a CRC-32 at the end.
//!
//! | Bytes | What |
//! |---|---|
//! | 1 | address of the destination |
//! | 1 | address of the source |
//! | 1 | hop limit: how many boards may still forward the frame; the highest bit marks a bulk frame |
//! | 2 | sequence number, counted by the source, little-endian |
//! | 0 to 256 | payload |
//! | 4 | CRC-32 of all preceding bytes, little-endian |
//!
//! With COBS and the zeros, the overhead is 12 bytes. A receiver finds the next frame after noise by its zero.

use cobs::CobsEncoder;

use crate::CRC;

/// Maximum length of a frame's payload in bytes.
pub const MAX_PAYLOAD: usize = 256;

pub(super) const HEADER_LEN: usize = 5;
const CRC_LEN: usize = 4;
pub(super) const MAX_BODY: usize = HEADER_LEN + MAX_PAYLOAD + CRC_LEN;

/// Maximum length of a frame on the wire, with its two zero delimiters.
pub const MAX_WIRE: usize = cobs::max_encoding_length(MAX_BODY) + 2;

/// The bit of the third byte that marks a bulk frame.
const BULK: u8 = 0x80;

/// The priority of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[doc(alias = "priority")]
pub enum Kind {
    /// A Raft message: elections and commits wait for it.
    Raft,
    /// A snapshot chunk: it is sent only when no Raft message is queued.
    Bulk,
}

/// A frame with its sender, receiver and payload.
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Frame {
    /// The address of the destination.
    pub to: u8,
    /// The address of the source.
    pub from: u8,
    /// How many boards may still forward the frame, 127 at most.
    #[doc(alias = "ttl")]
    pub hops_left: u8,
    /// The priority of the frame.
    pub kind: Kind,
    /// The sequence number, counted by the source.
    #[doc(alias("seq", "sequence"))]
    pub number: u16,
    /// The payload of the frame.
    pub payload: heapless::Vec<u8, MAX_PAYLOAD>,
}

impl Frame {
    /// Encodes the frame for the wire, and returns its length there.
    ///
    /// The frame is delimited by zeros. The leading zero terminates any noise that the receiver has buffered.
    pub fn encode(&self, wire: &mut [u8; MAX_WIRE]) -> usize {
        let (header, crc) = self.ends();
        wire[0] = 0;
        let mut encoder = CobsEncoder::new(&mut wire[1..]);
        for part in [header.as_slice(), &self.payload, &crc] {
            // The longest frame fits into `MAX_WIRE`.
            let _ = encoder.push(part);
        }
        let end = encoder.finalize() + 1;
        // Written last, because the encoder may leave a byte after its end.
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

    /// Builds a frame from its header and its payload.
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

    /// Returns the bytes of the frame without COBS, for transports that preserve message boundaries.
    #[cfg(feature = "udp")]
    pub(super) fn body(&self) -> heapless::Vec<u8, MAX_BODY> {
        let (header, crc) = self.ends();
        let parts = [header.as_slice(), &self.payload, &crc];
        parts.into_iter().flatten().copied().collect()
    }

    /// Decodes the bytes between two zeros. Returns `None` unless they are an intact frame.
    fn decode(encoded: &mut [u8]) -> Option<Self> {
        let len = cobs::decode_in_place(encoded).ok()?;
        Self::read(encoded.get(..len)?)
    }

    /// Decodes a frame without COBS. Returns `None` unless the bytes are an intact frame.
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

/// Finds frames in a byte stream. After noise, it resynchronizes at the next frame.
#[derive(Debug, Default)]
pub struct Receiver {
    bytes: heapless::Vec<u8, MAX_WIRE>,
    is_too_long: bool,
    damaged: u32,
}

impl Receiver {
    /// Creates an empty receiver.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            bytes: heapless::Vec::new(),
            is_too_long: false,
            damaged: 0,
        }
    }

    /// Takes the next byte, and returns the frame that the byte completes, if any.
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

    /// Records that bytes were lost here, and drops the current frame. The lost bytes may include the delimiter of the
    /// next frame, so the next byte can begin a frame.
    pub fn note_gap(&mut self) {
        self.is_too_long = !self.bytes.is_empty();
        self.push(0);
    }

    /// Number of invalid frames so far.
    #[must_use]
    pub const fn damaged(&self) -> u32 {
        self.damaged
    }
}
