//! [`Identity`]: the cluster to which a store belongs, and the Raft ID under which it votes.
//!
//! The node ID that users see is an *address*: it names a place in the wiring, and outlives the board there. Raft must
//! never see one ID for two stores, so its ID is the address plus 16 times the *generation* of the store. Initial nodes
//! have generation 0, as have all nodes of the settings firmware, and all stores that releases up to 0.1.6 have written.
//!
//! Imports no other module of this crate.

use core::num::NonZeroU32;

use embassy_time::Instant;
use raftbare::NodeId;

/// With this generation, a Raft ID still fits into a byte.
pub(crate) const MAX_GENERATION: u8 = 15;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) cluster: Option<NonZeroU32>,
    /// Whether all members are known to have stored `cluster`. A final identity has a cluster ID, and never changes.
    pub(crate) is_final: bool,
    /// At most [`MAX_GENERATION`], and 0 unless the identity is final.
    pub(crate) generation: u8,
}

impl Identity {
    /// The identity of an empty store, and of all stores of releases up to 0.1.6.
    pub(crate) const NONE: Self = Self {
        cluster: None,
        is_final: false,
        generation: 0,
    };

    pub(crate) const LEN: usize = 5;

    const FINAL: u8 = 0x10;

    pub(crate) fn final_cluster(self) -> Option<u32> {
        self.cluster.filter(|_| self.is_final).map(NonZeroU32::get)
    }

    /// Returns whether two stores may exchange Raft messages.
    pub(crate) fn admits(self, other: Self) -> bool {
        self.cluster == other.cluster || !(self.is_final || other.is_final)
    }

    /// The cluster ID in little-endian, or 0; then a byte with the generation, plus 16 if the identity is final.
    pub(crate) fn encode(self) -> [u8; Self::LEN] {
        let [a, b, c, d] = self.cluster.map_or(0, NonZeroU32::get).to_le_bytes();
        let flag = if self.is_final { Self::FINAL } else { 0 };
        [a, b, c, d, self.generation | flag]
    }

    pub(crate) fn decode([cluster @ .., last]: [u8; Self::LEN]) -> Self {
        Self {
            cluster: NonZeroU32::new(u32::from_le_bytes(cluster)),
            is_final: last & Self::FINAL != 0,
            generation: last & MAX_GENERATION,
        }
    }
}

pub(crate) fn raft_id(address: u8, generation: u8) -> NodeId {
    NodeId::new(u64::from(generation << 4 | address))
}

pub(crate) fn address(id: NodeId) -> u8 {
    id.get() as u8 & 0xf
}

pub(crate) fn generation(id: NodeId) -> u8 {
    id.get() as u8 >> 4
}

/// Returns a cluster ID or a nonce. The exact time gives a chip without a noise source a little entropy.
pub(crate) fn random(seed: u64) -> NonZeroU32 {
    let mix = |bits: u64| bits.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(32);
    let bits = mix(mix(seed) ^ Instant::now().as_ticks());
    NonZeroU32::new(bits as u32).unwrap_or(NonZeroU32::MAX)
}
