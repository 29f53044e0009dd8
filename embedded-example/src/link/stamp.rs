//! [`Stamp`]: the prefix of each message of a node that has a cluster ID.
//!
//! | Bytes | What |
//! |---|---|
//! | 1 | 0x50 plus the generation of the receiver. No other payload begins with such a byte |
//! | 5 | the [`Identity`] of the sender |
//!
//! The stamp is a part of the payload, so every [`Network`](super::Network) carries it. A replica may fill all 256 bytes,
//! but its limits on entries and commands keep it below 250: `tests/host/bounds.rs` builds the longest messages.
//! At 115,200 baud, the stamp costs 10 to 20 % of the commits per second.

use super::frame::{Frame, MAX_PAYLOAD};
use crate::identity::{Identity, MAX_GENERATION};

const TAG: u8 = 0x50;

#[derive(Clone, Copy)]
pub(crate) struct Stamp {
    pub(crate) sender: Identity,
    pub(crate) receiver_generation: u8,
}

impl Stamp {
    /// Stands for a missing stamp.
    const NONE: Self = Self {
        sender: Identity::NONE,
        receiver_generation: 0,
    };

    /// Returns the payload for a message, if it fits. Without a cluster ID, that is the bare message.
    pub(crate) fn prepend_to(self, message: &[u8]) -> Option<heapless::Vec<u8, MAX_PAYLOAD>> {
        let mut payload = heapless::Vec::new();
        if self.sender.cluster.is_some() {
            payload.push(TAG | self.receiver_generation).ok()?;
            payload.extend_from_slice(&self.sender.encode()).ok()?;
        }
        payload.extend_from_slice(message).ok()?;
        Some(payload)
    }

    /// Reverses [`prepend_to`](Self::prepend_to).
    pub(crate) fn split(payload: &[u8]) -> (Self, &[u8]) {
        match payload.split_first_chunk::<{ 1 + Identity::LEN }>() {
            Some((&[tag, ref sender @ ..], message)) if tag & !MAX_GENERATION == TAG => {
                let stamp = Self {
                    sender: Identity::decode(*sender),
                    receiver_generation: tag & MAX_GENERATION,
                };
                (stamp, message)
            }
            _ => (Self::NONE, payload),
        }
    }
}

impl Frame {
    /// Returns the payload without the cluster ID that a service or the settings firmware puts before each message.
    #[must_use]
    pub fn message(&self) -> &[u8] {
        Stamp::split(&self.payload).1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A heartbeat from an initial node to a replacement.
    const RELEASED: &[u8] = include_bytes!("../../../tests/released/0.1.7/replaced/stamped.bin");

    #[test]
    fn the_released_stamp_is_understood_and_sent() {
        let (stamp, message) = Stamp::split(RELEASED);
        assert_eq!(stamp.sender.final_cluster(), Some(0x1bcc_8319));
        assert_eq!(stamp.sender.generation, 0);
        assert_eq!(stamp.receiver_generation, 1);
        assert_eq!(stamp.prepend_to(message).unwrap(), RELEASED);
    }
}
