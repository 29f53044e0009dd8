//! [`NodeSet`]: a set of node IDs in two bytes.

use core::fmt;

use super::MAX_ADDRESS;

/// A set of node IDs up to [`MAX_ADDRESS`]. It is displayed as `1 2 3`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeSet(pub(crate) u16);

impl NodeSet {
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
        let bit = |id: u8| 1_u16.checked_shl(id.into()).unwrap_or(0);
        Self(ids.into_iter().fold(0, |bits, id| bits | bit(id)))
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
