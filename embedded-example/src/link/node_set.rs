//! [`NodeSet`]: a set of node IDs in two bytes.

use alloc::collections::BTreeSet;
use core::fmt;

use raftbare::{ClusterConfig, NodeId};

use super::MAX_ADDRESS;
use crate::identity::address;

/// A set of node IDs up to [`MAX_ADDRESS`]. It is displayed as `1 2 3`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeSet(pub(crate) u16);

impl NodeSet {
    pub(crate) const EMPTY: Self = Self(0);

    /// Returns the addresses of these Raft IDs.
    pub(crate) fn of(ids: &BTreeSet<NodeId>) -> Self {
        ids.iter().copied().map(address).collect()
    }

    /// Returns the addresses of all voters and learners.
    pub(crate) fn of_config(config: &ClusterConfig) -> Self {
        Self::of(&config.voters)
            .union(Self::of(&config.new_voters))
            .union(Self::of(&config.non_voters))
    }

    /// Ignores an ID above [`MAX_ADDRESS`].
    pub(crate) fn insert(&mut self, id: u8) {
        self.0 |= 1_u16.checked_shl(id.into()).unwrap_or(0);
    }

    pub(crate) fn remove(&mut self, id: u8) {
        self.0 &= !1_u16.checked_shl(id.into()).unwrap_or(0);
    }

    pub(crate) const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(crate) const fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// Returns whether `id` is one of these voters, and the others have no majority while the `missing` ones do not work.
    pub(crate) fn needs_for_quorum(self, id: u8, mut missing: Self) -> bool {
        missing.insert(id);
        self.contains(id) && 2 * self.without(missing).0.count_ones() <= self.0.count_ones()
    }

    /// Returns whether a node is in the set.
    #[must_use]
    pub const fn contains(self, id: u8) -> bool {
        id <= MAX_ADDRESS && self.0 & 1 << id != 0
    }

    /// Returns whether the set has no node.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns the node IDs in ascending order.
    pub fn iter(self) -> impl Iterator<Item = u8> {
        (0..MAX_ADDRESS + 1).filter(move |&id| self.contains(id))
    }
}

/// Leaves out IDs above [`MAX_ADDRESS`].
impl FromIterator<u8> for NodeSet {
    fn from_iter<T: IntoIterator<Item = u8>>(ids: T) -> Self {
        let mut set = Self::EMPTY;
        for id in ids {
            set.insert(id);
        }
        set
    }
}

impl fmt::Display for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for id in self.iter() {
            write!(f, "{separator}{id}")?;
            separator = " ";
        }
        Ok(())
    }
}
