//! [`Contacts`]: a leader's failure detector, which finds followers that are down or stuck.
//!
//! It feeds problem reports, membership changes, snapshot retransmissions and the quorum check. Safety does not depend on it.

use alloc::vec::Vec;

use crate::ids::place_of;
use crate::{LogIndex, MessageSeqNo, Node, NodeId};

/// The liveness of the other members, sampled at each timeout of the leader. A timeout in another role clears it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Contacts {
    /// Sorted by node ID. A member that is missing here has all counters at zero.
    contacts: Vec<Contact>,
}

/// The liveness of one follower. Each timeout updates two counters, from what has happened since the previous one:
///
/// | Counter | Is reset if the follower | Otherwise rises if | A high value means |
/// |---|---|---|---|
/// | `silent_timeouts` | has replied, or given another sign of life | the leader has sent something | down or unreachable |
/// | `idle_timeouts` | has acknowledged more, or has the whole log | the follower has replied | up, but stuck |
#[derive(Debug, Clone, Copy)]
struct Contact {
    id: NodeId,
    /// The highest sequence number that the follower had answered at the last timeout.
    answered_seqno: Option<MessageSeqNo>,
    /// Whether the follower has given a sign of life other than a reply since the last timeout.
    is_alive: bool,
    silent_timeouts: u32,
    /// The sample of the last timeout.
    acknowledged: Acknowledged,
    idle_timeouts: u32,
    /// Number of leadership transfers to this follower that the leader has tried, in order to be removed.
    transfers: u32,
}

/// How much a follower has acknowledged of the log, and of a snapshot in transfer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Acknowledged {
    pub(crate) index: LogIndex,
    pub(crate) snapshot_bytes: u64,
}

impl Contacts {
    /// Records a timeout of this node. `has_sent` is whether it has sent anything since the one before: if not, nobody
    /// could answer.
    pub(crate) fn on_timeout(
        &mut self,
        node: &Node,
        has_sent: bool,
        acknowledged: impl Fn(NodeId) -> Acknowledged,
    ) {
        self.keep_followers(node);
        if !node.role().is_leader() {
            return;
        }
        let last_index = node.log().last_position().index;
        for id in node.peers() {
            if let Some(contact) = self.contact_or_new(id) {
                contact.on_timeout(node.last_answer(id), acknowledged(id), last_index, has_sent);
            }
        }
    }

    /// Forgets former members, or all if this node does not lead.
    pub(crate) fn keep_followers(&mut self, node: &Node) {
        self.contacts
            .retain(|contact| node.match_index(contact.id).is_some());
    }

    /// Records a sign of life other than a reply.
    pub(crate) fn record_alive(&mut self, id: NodeId) {
        if let Some(contact) = self.contacts.iter_mut().find(|contact| contact.id == id) {
            contact.is_alive = true;
        }
    }

    /// Returns whether this member has given a sign of life other than a reply since the last timeout.
    pub(crate) fn is_alive(&self, id: NodeId) -> bool {
        self.contact(id).is_some_and(|contact| contact.is_alive)
    }

    /// Returns whether this member has answered during the last `timeouts` timeouts.
    pub(crate) fn has_answered(&self, node: &Node, id: NodeId, timeouts: u32) -> bool {
        let answered_seqno = node.last_answer(id);
        let is_recent = |contact: &Contact| {
            contact.answered_seqno != answered_seqno || contact.silent_timeouts < timeouts
        };
        answered_seqno.is_some() && self.contact(id).is_none_or(is_recent)
    }

    /// Returns the number of timeouts since this member has answered, or since it became a member.
    pub(crate) fn silent_timeouts(&self, id: NodeId) -> u32 {
        self.contact(id)
            .map_or(0, |contact| contact.silent_timeouts)
    }

    /// Returns the number of timeouts for which this member has answered, but has taken none of the entries that it
    /// lacks.
    pub(crate) fn idle_timeouts(&self, id: NodeId) -> u32 {
        self.contact(id).map_or(0, |contact| contact.idle_timeouts)
    }

    /// Resets the idle counters, because the followers are waiting for the leader and are not stuck.
    pub(crate) fn reset_idle_timeouts(&mut self) {
        for contact in &mut self.contacts {
            contact.idle_timeouts = 0;
        }
    }

    /// Counts an attempt to transfer leadership to this voter.
    pub(crate) fn count_transfer(&mut self, id: NodeId) {
        if let Some(contact) = self.contact_or_new(id) {
            contact.transfers = contact.transfers.saturating_add(1);
        }
    }

    /// Returns the number of attempts to transfer leadership to this voter.
    pub(crate) fn transfers(&self, id: NodeId) -> u32 {
        self.contact(id).map_or(0, |contact| contact.transfers)
    }

    fn contact_or_new(&mut self, id: NodeId) -> Option<&mut Contact> {
        let slot = self
            .contacts
            .binary_search_by_key(&id, |contact| contact.id);
        let slot = slot.unwrap_or_else(|slot| {
            self.contacts.insert(slot, Contact::new(id));
            slot
        });
        self.contacts.get_mut(slot)
    }

    fn contact(&self, id: NodeId) -> Option<&Contact> {
        let slot = place_of(&self.contacts, id, |contact| contact.id)?;
        self.contacts.get(slot)
    }
}

impl Contact {
    fn new(id: NodeId) -> Self {
        Self {
            id,
            answered_seqno: None,
            is_alive: false,
            silent_timeouts: 0,
            acknowledged: Acknowledged {
                index: LogIndex::ZERO,
                snapshot_bytes: 0,
            },
            idle_timeouts: 0,
            transfers: 0,
        }
    }

    fn on_timeout(
        &mut self,
        answered_seqno: Option<MessageSeqNo>,
        acknowledged: Acknowledged,
        last_index: LogIndex,
        has_sent: bool,
    ) {
        let has_answered = answered_seqno != self.answered_seqno;
        if self.is_alive || has_answered {
            self.silent_timeouts = 0;
        } else if has_sent {
            self.silent_timeouts = self.silent_timeouts.saturating_add(1);
        }
        let has_more = acknowledged.index > self.acknowledged.index
            || acknowledged.snapshot_bytes > self.acknowledged.snapshot_bytes;
        if has_more || acknowledged.index == last_index {
            self.idle_timeouts = 0;
        } else if has_answered {
            self.idle_timeouts = self.idle_timeouts.saturating_add(1);
        }
        self.is_alive = false;
        self.answered_seqno = answered_seqno;
        self.acknowledged = acknowledged;
    }
}
