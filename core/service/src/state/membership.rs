//! [`Membership`]: the address, store ID and state of each node. Raft's own configuration has only node IDs.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

/// The current and former members. This is replicated state, so it is equal on all nodes at a given index.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The cluster ID, which is the store ID of the first member. 0 until there is a member.
    cluster: u64,
    /// The members, sorted by node ID. A removed member stays, so that its ID is never reused.
    members: Vec<Member>,
}

/// A node in the [`Membership`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Member {
    /// The node ID.
    pub id: u64,
    /// The address at which the other nodes reach this node.
    pub address: String,
    /// The store ID. A node with another store is another node, because it does not know how this node has voted.
    pub store: u64,
    /// Whether the node is a learner, a voter, or removed.
    pub standing: MemberState,
}

impl Member {
    /// The prefix of a witness's address. `HOST:PORT` follows, unless the witness is on serial links.
    pub const WITNESS: &str = "witness@";

    /// Returns the address without its prefix, if this member is a witness.
    #[must_use]
    pub fn witness_address(&self) -> Option<&str> {
        self.address.strip_prefix(Self::WITNESS)
    }
}

/// The state of a member. It only advances, in the order of the variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum MemberState {
    /// A learner: the node receives the log, but has no vote yet.
    #[doc(alias("Learner"))]
    Joining,
    /// A voter.
    #[doc(alias("Voter"))]
    Member,
    /// The node was removed. Its ID is never used again.
    Removed,
}

impl Membership {
    /// Returns the cluster ID, which is the store ID of the first member. `None` if there is no member yet.
    #[must_use]
    pub fn cluster(&self) -> Option<u64> {
        (self.cluster != 0).then_some(self.cluster)
    }

    /// Returns all current and former members, sorted by node ID.
    #[must_use]
    pub fn members(&self) -> &[Member] {
        &self.members
    }

    /// Returns the current or former member with this node ID.
    #[must_use]
    pub fn get(&self, id: u64) -> Option<&Member> {
        let position = self.members.binary_search_by_key(&id, |it| it.id);
        self.members.get(position.ok()?)
    }

    /// Replaces the cluster ID.
    pub(crate) fn with_cluster(self, cluster: Option<u64>) -> Self {
        let cluster = cluster.unwrap_or(0);
        Self { cluster, ..self }
    }

    /// Adds or updates a member. A node ID stays bound to its first store, and a removed node stays removed.
    pub(crate) fn update(&mut self, new: Member) {
        if self.cluster == 0 {
            self.cluster = new.store;
        }
        match self.members.binary_search_by_key(&new.id, |it| it.id) {
            Err(position) => self.members.insert(position, new),
            Ok(position) => {
                let old = self.members.get_mut(position);
                if let Some(old) = old.filter(|it| it.store == new.store) {
                    old.address = new.address;
                    old.standing = old.standing.max(new.standing);
                }
            }
        }
    }
}
