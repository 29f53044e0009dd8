//! [`MemberSlot`]: a node ID with the boards that have held it, and the rule for giving it to a blank board.
//!
//! A replacement consists of two ordinary membership changes: the removal of the old [generation](crate::identity), and
//! the addition of the next. Each step follows from the replicated membership, so any member can continue after a power cut.
//!
//! Between the two, the cluster would look as if it was made smaller on purpose. So a replacement first commits a
//! [mark](replacement_mark), and the slot is [vacant](MemberSlot::is_vacant) until a later generation votes, or is removed.
//!
//! # Why no two stores vote under one Raft ID
//!
//! - A cluster with a final ID [refuses](crate::gate) an empty store, unless it has invited that store.
//! - The addition commits a record that binds the Raft ID to the nonce of one start of one blank board. The membership
//!   never changes that binding, and only that nonce is invited. A board that restarts before it has stored its
//!   invitation, or is erased afterwards, has another nonce, and needs the next generation.
//! - Generation 0 is never invited, because an initial node has no record.
//! - Each message names the generation of its receiver, so a new board never responds for the old one.
//!
//! None of that relies on the old board being dead. The checks for that only keep an operator from removing a working node.
//! It does rely on nobody copying a store: the copy has the same cluster ID and Raft ID.

use alloc::string::String;

use raftbare::NodeId;
use raftbare_service::engine::{Change, Member, MemberState};

use super::Refused;
use crate::gate::Sighting;
use crate::identity::{Identity, MAX_GENERATION, address, generation, raft_id};

/// The store ID of the nodes that have joined without an invitation.
const UNINVITED: u64 = 1;

/// Returns the ID of the record which says that the replacement of a member has begun.
///
/// Its address is 0, which no board has. So a leader writes the record when it is asked to remove this ID, and nothing
/// else changes.
pub(super) fn replacement_mark(member: NodeId) -> u64 {
    member.get() << u8::BITS
}

/// Returns the address of the slot that a record can leave vacant.
pub(super) fn awaited_address(record: &Member) -> Option<u8> {
    let id = match record.id >> u8::BITS {
        0 => (record.standing == MemberState::Joining).then_some(record.id)?,
        marked => marked,
    };
    Some(address(NodeId::new(id)))
}

/// What one node knows about a node ID.
pub(super) struct MemberSlot {
    /// The Raft ID in the configuration, which has at most one generation of a node. Otherwise, that of the newest generation.
    pub(super) id: NodeId,
    /// From the record of `id` in the membership, like `store`. Initial nodes and unused IDs have no record.
    pub(super) state: Option<MemberState>,
    pub(super) store: Option<u64>,
    /// Whether the membership has the [`replacement_mark`] of `id`.
    pub(super) is_marked: bool,
    pub(super) is_voter: bool,
    /// Whether this voter does not respond to the leader.
    pub(super) is_absent: bool,
    /// The board that has the node ID now.
    pub(super) sighting: Option<Sighting>,
    /// The identity of the node whose view this is.
    pub(super) observer: Identity,
    /// Whether all other members have just been heard. The agreement on a cluster ID needs each of them.
    pub(super) are_others_running: bool,
}

impl MemberSlot {
    /// Returns whether the newest generation is a voter, or has left. A learner has no vote that it could have forgotten.
    pub(super) fn was_taken(&self) -> bool {
        self.is_voter || self.state > Some(MemberState::Joining)
    }

    pub(super) fn is_occupied(&self) -> bool {
        self.is_voter
            || self
                .state
                .is_some_and(|state| state != MemberState::Removed)
    }

    /// Returns whether a new board was to take this slot, and does not vote yet. Generation 0 does not count: without a
    /// cluster ID, even a mistyped addition leaves a record.
    pub(super) fn is_vacant(&self) -> bool {
        let is_invited = self.state == Some(MemberState::Joining) && generation(self.id) > 0;
        !self.is_voter && (self.is_marked || is_invited)
    }

    /// Returns the steps of a removal, which also gives up an unfinished replacement.
    pub(super) fn steps_to_remove(&self) -> impl Iterator<Item = Change> {
        let ids = [Some(self.id), self.is_marked.then(|| self.successor())];
        ids.into_iter().flatten().map(|id| Change::Remove(id.get()))
    }

    pub(super) fn is_reserved_for(&self, nonce: u32) -> bool {
        !self.was_taken() && self.store == Some(nonce.into())
    }

    /// Returns the next step of an addition, which never displaces a voter.
    pub(super) fn step_to_add(&self) -> Result<Change, Refused> {
        match self.sighting {
            _ if self.state == Some(MemberState::Removed) => Err(Refused::NumberUsed),
            Some(Sighting::Stranger) => Err(Refused::NotBlank),
            // Without a cluster ID, a blank board formats its store by the bootstrap rule.
            _ if self.observer.cluster.is_none() => Ok(self.resume()),
            Some(Sighting::Blank { .. }) if self.is_voter => Err(Refused::NumberUsed),
            _ if self.is_voter => Ok(self.resume()),
            _ => self.step_to_replace(),
        }
    }

    /// Returns the next step of a replacement. An addition is the last step.
    pub(super) fn step_to_replace(&self) -> Result<Change, Refused> {
        let generation = generation(self.id);
        let is_heard = self.sighting == Some(Sighting::Peer { generation });
        match self.sighting {
            _ if !self.observer.is_final && !self.are_others_running => Err(Refused::NotUpgraded),
            _ if is_heard && self.state == Some(MemberState::Joining) => Ok(self.resume()),
            Some(Sighting::Stranger) => Err(Refused::NotBlank),
            _ if self.is_voter && (is_heard || !self.is_absent) => Err(Refused::Answers),
            None => Err(Refused::Silent),
            Some(Sighting::Peer { .. }) => Err(Refused::NotBlank),
            Some(Sighting::Blank { nonce }) if self.is_reserved_for(nonce) => Ok(self.resume()),
            _ if generation == MAX_GENERATION => Err(Refused::TooManyReplacements),
            _ if self.is_occupied() && !self.is_marked => {
                Ok(Change::Remove(replacement_mark(self.id)))
            }
            _ if self.is_occupied() => Ok(Change::Remove(self.id.get())),
            // The survivors agree on a cluster ID as soon as the dead member is gone.
            _ if !self.observer.is_final => Err(Refused::NotUpgraded),
            Some(Sighting::Blank { nonce }) => Ok(addition(self.successor(), nonce.into())),
        }
    }

    fn successor(&self) -> NodeId {
        raft_id(address(self.id), generation(self.id) + 1)
    }

    fn resume(&self) -> Change {
        addition(self.id, self.store.unwrap_or(UNINVITED))
    }
}

fn addition(id: NodeId, store: u64) -> Change {
    Change::Add {
        id: id.get(),
        address: String::new(),
        store,
    }
}
