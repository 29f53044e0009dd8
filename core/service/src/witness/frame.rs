//! [`Frame`]: the wire format between a server and a witness.
//!
//! On the link, a frame is COBS-encoded and delimited by zeros. It consists of its postcard encoding and a CRC-32. For
//! frames that make or carry a promise, the CRC also covers a key that is not sent, like the pseudo-header of TCP. So a
//! link needs no connection: after a cable is moved, the receiver drops the frames that are not meant for it.
//!
//! A [dismissal](Frame::dismissal) is a `Leave` with a trailer: the byte 1, a node ID, and a second CRC-32.
//! A `Card` has a trailer of the same form, with the [storage latency](Sealed::store_ms).

use alloc::vec::Vec;

use crc::{CRC_32_ISO_HDLC, Crc, NoTable};
use serde::{Deserialize, Deserializer, Serialize};

use super::record::{Record, Seat};
use crate::codec::format;

const CRC: Crc<u32, NoTable> = Crc::<u32, NoTable>::new(&CRC_32_ISO_HDLC);

/// A message. Servers send the first four variants, and the witness sends the others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Frame {
    /// Requests the witness's status. `server` is the sender's node ID, and `store` is the store ID that the sender
    /// expects, or 0.
    Ping { server: u64, store: u64 },
    /// Invites a witness that belongs to no cluster. The response is its status.
    Offer(Seat),
    /// Makes the witness leave its cluster. The response is its status.
    Leave,
    /// A Raft request.
    Call(Vec<u8>),
    /// The status of the witness.
    Card(Card),
    /// A Raft response.
    Reply(Vec<u8>),
}

/// The status that a witness reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[doc(alias = "Status")]
pub struct Card {
    /// The stored record. `None` if the witness was never used.
    pub record: Option<Record>,
    /// The number of records that the flash can still take. `None` if the witness has no flash.
    pub writes_left: Option<u64>,
}

impl Frame {
    /// Encodes the frame for the link between the witness with this store ID and the server with this node ID.
    #[must_use]
    pub fn encode(&self, store: u64, server: u64) -> Vec<u8> {
        delimit(&(self, self.checksum(store, server)))
    }

    /// Returns the bytes of a [`Leave`](Self::Leave) that names the server on which the cluster is being recovered.
    #[must_use]
    pub fn dismissal(store: u64, server: u64) -> Vec<u8> {
        Self::Leave.encode_with_trailer(store, server)
    }

    pub(super) fn encode_with_trailer(&self, store: u64, value: u64) -> Vec<u8> {
        let trailer = Some((value, checksum(&(store, value))));
        delimit(&(self, self.checksum(store, 0), trailer))
    }

    fn checksum(&self, store: u64, server: u64) -> [u8; 4] {
        let key = match self {
            Self::Ping { .. } | Self::Offer(_) | Self::Card(_) => (0, 0),
            Self::Leave | Self::Call(_) => (store, 0),
            Self::Reply(_) => (store, server),
        };
        checksum(&(key, self))
    }
}

fn delimit(value: &impl Serialize) -> Vec<u8> {
    let bytes = postcard::to_allocvec_cobs(value);
    // The leading zero flushes any noise from the receiver's buffer.
    [&[0], bytes.unwrap_or_default().as_slice()].concat()
}

fn checksum(value: &impl Serialize) -> [u8; 4] {
    let mut bytes = Vec::new();
    // Encoding integers and bytes cannot fail.
    let _ = format::write(value, &mut bytes);
    CRC.checksum(&bytes).to_le_bytes()
}

/// A received frame whose checksum is not verified yet.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Sealed {
    frame: Frame,
    checksum: [u8; 4],
    /// The first byte after the checksum. It distinguishes a damaged trailer from a missing one.
    #[serde(deserialize_with = "if_present")]
    tag: Option<u8>,
    #[serde(deserialize_with = "if_present")]
    trailer: Option<(u64, [u8; 4])>,
}

/// Reads a value at which the bytes may already have ended.
#[expect(clippy::unnecessary_wraps, reason = "serde needs this signature")]
fn if_present<'a, D: Deserializer<'a>, T: Deserialize<'a>>(from: D) -> Result<Option<T>, D::Error> {
    Ok(T::deserialize(from).ok())
}

impl Sealed {
    /// Returns the frame, unless it is damaged, or meant for another store or server.
    #[must_use]
    pub fn open(self, store: u64, server: u64) -> Option<Frame> {
        // A damaged dismissal must not pass for a plain `Leave`, after which any server could claim the recovery.
        // Nor must a damaged status pass for that of a witness which does not probe its storage.
        let is_complete = self.tag.is_none()
            || match self.frame {
                Frame::Leave => self.trailer(store).is_some(),
                Frame::Card(_) => self.store_ms().is_some(),
                _ => true,
            };
        (is_complete && self.frame.checksum(store, server) == self.checksum).then_some(self.frame)
    }

    /// Returns the [`store_ms`](super::Engine::store_ms) that follows a [`Card`], if the witness has measured it.
    #[must_use]
    pub fn store_ms(&self) -> Option<u64> {
        self.trailer(0)
    }

    /// Returns the value in the trailer, if its checksum is right for this store.
    pub(super) fn trailer(&self, store: u64) -> Option<u64> {
        let (value, sum) = self.trailer?;
        (sum == checksum(&(store, value))).then_some(value)
    }
}

/// Splits the bytes of one link into frames. After noise, it resynchronizes at the next frame.
#[derive(Debug, Default)]
pub struct Reader(Vec<u8>);

impl Reader {
    /// The maximum length of a frame, without its delimiters.
    pub const MAX_LEN: usize = 128;

    /// Consumes the next byte. Returns a frame if this byte completes it.
    pub fn push(&mut self, byte: u8) -> Option<Sealed> {
        if byte != 0 {
            if self.0.len() < Self::MAX_LEN {
                self.0.push(byte);
            }
            return None;
        }
        let sealed = postcard::from_bytes_cobs(&mut self.0).ok();
        self.0.clear();
        sealed
    }
}
