//! [`Membership`]: who is who in the cluster. It is part of the replicated state.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

/// The nodes that are or were members. Equal on all nodes at an index.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    cluster: u64,
    /// Numbers rising.
    members: Vec<Member>,
}

/// A node, as the whole cluster knows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub id: u64,
    /// The address for the other nodes.
    pub address: String,
    /// The identity of its store. A node with another store is another node: it knows nothing of the votes of this one.
    pub store: u64,
    pub standing: MemberState,
}

impl Member {
    /// The address of a witness begins with this. Its `HOST:PORT` follows, unless it is on serial lines.
    pub const WITNESS: &str = "witness@";

    /// Returns the rest of the address, if this is a witness.
    #[must_use]
    pub fn witness_address(&self) -> Option<&str> {
        self.address.strip_prefix(Self::WITNESS)
    }
}

/// How far a node is in its life as a member. It never goes back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MemberState {
    /// It gets the log, and has no vote yet.
    Joining,
    Member,
    /// It was removed. Its number is never used again.
    Removed,
}

impl Membership {
    /// Returns the identity of the cluster, if a node is listed: that of the first store.
    #[must_use]
    pub fn cluster(&self) -> Option<u64> {
        (self.cluster != 0).then_some(self.cluster)
    }

    /// Returns all nodes that are or were members, by number.
    #[must_use]
    pub fn members(&self) -> &[Member] {
        &self.members
    }

    #[must_use]
    pub fn get(&self, id: u64) -> Option<&Member> {
        let position = self.members.binary_search_by_key(&id, |it| it.id);
        self.members.get(position.ok()?)
    }

    /// Returns the same roster with this identity of the cluster, or with none.
    pub(crate) fn with_cluster(self, cluster: Option<u64>) -> Self {
        let cluster = cluster.unwrap_or(0);
        Self { cluster, ..self }
    }

    /// Takes note of a node. A number stays with its first store, and a removed node stays removed.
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
