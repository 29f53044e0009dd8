//! [`Gate`]: stands between a node and its network, and keeps the messages of other clusters from the node.
//!
//! Raft cannot tell two clusters apart: their logs have the same positions, with different commands. So a cluster
//! [agrees on a random ID](agreement), and each message has a [`Stamp`] with the stored [`Identity`] of its sender.
//!
//! | Receiver | Admits a sender with |
//! |---|---|
//! | no ID | no ID, or any provisional ID |
//! | a provisional ID | the same, or its own ID as a final one |
//! | a final ID | its own ID |
//!
//! So two clusters cannot mix once all boards of either know that their ID is final. Until then, a board cannot tell a
//! stranger without a final ID from a member that lags. A refused message changes nothing, and gets an [`Announcement`] in
//! response, so that both boards can report the mistake.
//!
//! A final ID reaches a further store only by an invitation, which a leader sends to a learner. So an empty store cannot
//! vote in the name of a member.
//!
//! May import `identity` and `link`.

mod agreement;
mod announcement;
mod sightings;

use core::num::NonZeroU32;

use raftbare::{Node, NodeId};

pub(crate) use announcement::{StateSum, Subject};
pub(crate) use sightings::{NOT_ERASED, Sighting, Stranger};

use crate::identity::{Identity, address, generation, raft_id, random};
use crate::link::{Kind, Network, NodeSet, Stamp};
use announcement::Announcement;
use sightings::Sightings;

/// What a board announces whose store is unusable. A node that takes part in a cluster has a higher term.
const STOPPED: Subject = Subject::Term(0);

pub(crate) struct Gate<'a, N> {
    network: &'a N,
    address: u8,
    /// Random for each start. It binds an invitation to this start of this board.
    nonce: NonZeroU32,
    /// The identity in the flash. Other nodes never see any other.
    stored: Identity,
    /// The identity that belongs into the flash.
    wanted: Identity,
    /// The nodes that have announced the stored cluster ID and this node's term, in the current round of the agreement.
    confirmed: NodeSet,
    next_round_ms: u64,
    pub(crate) sightings: Sightings,
    /// Whether announcements report that the store of this node is damaged.
    pub(crate) is_damaged: bool,
    /// What announcements say about the state of this node.
    pub(crate) state: Option<StateSum>,
}

/// What a payload means for the node.
pub(crate) enum Received<'a> {
    /// A message for the replica or the engine.
    Message(NodeId, &'a [u8]),
    /// An announcement from this node's cluster.
    Announced(NodeId, Subject, Option<StateSum>),
    /// A board without data has announced this nonce.
    Blank(u32),
    /// This node has no data, and joins a cluster by formatting its store with this identity.
    Invited(Identity),
    Nothing,
}

impl<'a, N: Network> Gate<'a, N> {
    pub(crate) fn new(network: &'a N, address: u8, seed: u64, stored: Identity) -> Self {
        Self {
            network,
            address,
            nonce: random(seed),
            stored,
            wanted: stored,
            confirmed: NodeSet::EMPTY,
            next_round_ms: 0,
            sightings: Sightings::NONE,
            is_damaged: false,
            state: None,
        }
    }

    /// Makes other boards refuse this one, whose store is unusable: it claims a cluster of its own.
    pub(crate) fn announce_stranger(network: &'a N, address: u8, seed: u64, boards: NodeSet) {
        let identity = Identity {
            cluster: Some(random(seed)),
            is_final: true,
            generation: 0,
        };
        let gate = Self::new(network, address, seed, identity);
        boards.iter().for_each(|to| gate.tell(to, STOPPED));
    }

    /// Like [`Sightings::tick`], and renews the sightings of strangers, which may speak only when they are asked.
    pub(crate) fn tick(&mut self, node: &Node, now_ms: u64) -> bool {
        let is_due = self.sightings.tick(now_ms);
        if is_due && !self.is_blank(Some(node)) {
            self.ask(Some(node), self.sightings.strangers());
        }
        is_due
    }

    pub(crate) fn identity(&self) -> Identity {
        self.stored
    }

    /// Returns whether this board has neither entries nor a cluster ID. Without a store, it has no `node`.
    pub(crate) fn is_blank(&self, node: Option<&Node>) -> bool {
        self.wanted.cluster.is_none()
            && node.is_none_or(|node| node.log().last_position().index.get() == 0)
    }

    /// Stamps and sends a message, unless it is empty or too long.
    #[inline(never)]
    pub(crate) fn send(&self, to: NodeId, kind: Kind, message: &[u8]) {
        let stamp = Stamp {
            sender: self.stored,
            receiver_generation: generation(to),
        };
        if !message.is_empty()
            && let Some(payload) = stamp.prepend_to(message)
        {
            self.network.send(address(to), kind, payload);
        }
    }

    #[inline(never)]
    pub(crate) fn receive<'b>(
        &mut self,
        node: Option<&Node>,
        from: u8,
        payload: &'b [u8],
    ) -> Received<'b> {
        if let Some(announcement) = Announcement::decode(payload) {
            return self.on_announcement(node, from, announcement);
        }
        let (stamp, message) = Stamp::split(payload);
        if self.admit(node, from, stamp.sender)
            && stamp.receiver_generation == self.stored.generation
        {
            return Received::Message(raft_id(from, stamp.sender.generation), message);
        }
        self.introduce(node, from);
        Received::Nothing
    }

    fn on_announcement(
        &mut self,
        node: Option<&Node>,
        from: u8,
        announcement: Announcement,
    ) -> Received<'static> {
        let Announcement {
            identity,
            subject,
            is_request,
            is_damaged,
            state,
        } = announcement;
        if is_request {
            self.introduce(node, from);
        }
        match subject {
            Subject::Invitation { nonce } if nonce == self.nonce.get() && self.is_blank(node) => {
                Received::Invited(identity)
            }
            Subject::Invitation { .. } => Received::Nothing,
            Subject::Blank { nonce } => {
                self.sightings.record(from, Sighting::Blank { nonce });
                Received::Blank(nonce)
            }
            // A blank board is not a member, so it must not copy a provisional ID that it overhears.
            _ if self.is_blank(node) && !identity.is_final => Received::Nothing,
            _ if self.admit(node, from, identity) => {
                let generation = identity.generation;
                self.sightings.record(from, Sighting::Peer { generation });
                if is_damaged {
                    self.sightings.record_damage(from);
                }
                if identity.cluster == self.stored.cluster && subject == self.introduction(node) {
                    self.confirmed.insert(from);
                }
                Received::Announced(raft_id(from, generation), subject, state)
            }
            STOPPED => {
                self.sightings.record_stop(from);
                Received::Nothing
            }
            _ => Received::Nothing,
        }
    }

    /// Returns whether the node may hear a sender, and learns from the sender's identity.
    fn admit(&mut self, node: Option<&Node>, from: u8, sender: Identity) -> bool {
        let Some(node) = node.filter(|_| self.wanted.admits(sender)) else {
            self.sightings.record(from, Sighting::Stranger);
            return false;
        };
        // A bare message does not say whether its sender is blank. Only an announcement does.
        if sender.cluster.is_some() {
            let generation = sender.generation;
            self.sightings.record(from, Sighting::Peer { generation });
            self.learn(node, from, sender);
        }
        true
    }

    /// Returns what this node says about itself.
    fn introduction(&self, node: Option<&Node>) -> Subject {
        match node.filter(|_| !self.is_blank(node)) {
            Some(node) => Subject::Term(node.current_term().get() as u32),
            None => Subject::Blank {
                nonce: self.nonce.get(),
            },
        }
    }

    pub(crate) fn introduce(&self, node: Option<&Node>, to: u8) {
        self.tell(to, self.introduction(node));
    }

    /// Introduces this node to other boards, and asks them to do the same.
    pub(crate) fn ask(&self, node: Option<&Node>, boards: NodeSet) {
        for to in boards.iter() {
            self.announce(to, self.stored, self.introduction(node), true);
        }
    }

    pub(crate) fn tell(&self, to: u8, subject: Subject) {
        self.announce(to, self.stored, subject, false);
    }

    /// Lets the blank board with this nonce become the node `id`, if this node leads and has added `id` as a learner.
    pub(crate) fn invite(&self, node: &Node, id: NodeId, nonce: u32) {
        if self.stored.is_final && node.role().is_leader() && node.config().non_voters.contains(&id)
        {
            let identity = Identity {
                generation: generation(id),
                ..self.stored
            };
            self.announce(address(id), identity, Subject::Invitation { nonce }, false);
        }
    }

    #[inline(never)]
    fn announce(&self, to: u8, identity: Identity, subject: Subject, is_request: bool) {
        if to != self.address {
            let announcement = Announcement {
                identity,
                subject,
                is_request,
                is_damaged: self.is_damaged,
                state: self.state,
            };
            self.network.send(to, Kind::Raft, announcement.encode());
        }
    }
}
