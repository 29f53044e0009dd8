//! A leader's view of the other members: how far a change of members is (§6, thesis §4.2), how long ago each member
//! answered, and which excluded member was notified.

use alloc::vec::Vec;

use super::tickets::Ticket;
use crate::{ClusterConfig, LogIndex, LogPosition, MessageSeqNo, Node, NodeId, Term};

/// The effect of a change on its member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Add,
    Remove,
}

/// A change of one member that this leader has begun.
#[derive(Debug, Clone)]
pub(crate) struct MemberChange {
    kind: Kind,
    member: NodeId,
    /// The position of the first configuration that was proposed for the change.
    ticket: Ticket,
    /// Whether a client waits for the ticket.
    is_awaited: bool,
    step: Step,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    /// The new member gets the log as a non-voter, until it has all entries up to `goal`.
    CatchUp {
        goal: LogIndex,
        /// Number of timeouts since the log ended at `goal`.
        age: u32,
    },
    /// The first final configuration from this index on ends the change when it is committed.
    Finish(LogIndex),
}

impl MemberChange {
    /// A change that is finished with the first final configuration from this position on.
    pub(crate) fn finishing(kind: Kind, member: NodeId, position: LogPosition) -> Self {
        Self {
            kind,
            member,
            ticket: Ticket(position),
            is_awaited: true,
            step: Step::Finish(position.index),
        }
    }

    /// A change whose new member is a non-voter from this position on.
    pub(crate) fn catching_up(member: NodeId, position: LogPosition) -> Self {
        let step = Step::CatchUp {
            goal: position.index,
            age: 0,
        };
        Self {
            step,
            ..Self::finishing(Kind::Add, member, position)
        }
    }

    /// The position of the first configuration that was proposed.
    pub(crate) fn position(&self) -> LogPosition {
        self.ticket.position()
    }

    /// Returns the ticket for a client that asks for this very change; `None` if it asks for another one.
    pub(crate) fn join(&mut self, kind: Kind, member: NodeId) -> Option<Ticket> {
        let is_same = (kind, member) == (self.kind, self.member);
        self.is_awaited |= is_same;
        is_same.then_some(self.ticket)
    }

    /// Returns the new member and the last entry that it needs to become a voter, while it is catching up.
    pub(crate) fn goal(&self) -> Option<(NodeId, LogIndex)> {
        match self.step {
            Step::CatchUp { goal, .. } => Some((self.member, goal)),
            Step::Finish(_) => None,
        }
    }

    /// thesis §4.2.1: records a timeout of the leader, whose log ends at `last_index`. A new member that has not
    /// reached its goal within `max_age` timeouts gets a new goal, so it is never further behind than that when it
    /// becomes a voter.
    pub(crate) fn on_timeout(&mut self, last_index: LogIndex, max_age: u32) {
        if let Step::CatchUp { goal, age } = &mut self.step {
            *age = age.saturating_add(1);
            if *age >= max_age {
                (*goal, *age) = (last_index, 0);
            }
        }
    }

    /// Records that the last configuration of this change is proposed at this position, or the joint one before it.
    pub(crate) fn finish(&mut self, kind: Kind, position: LogPosition) {
        self.kind = kind;
        self.step = Step::Finish(position.index);
    }

    /// Returns whether the change is done when this configuration is committed.
    pub(crate) fn ends_with(&self, index: LogIndex, config: &ClusterConfig) -> bool {
        matches!(self.step, Step::Finish(from) if from <= index) && !config.is_joint_consensus()
    }

    /// Ends the wait for this ticket. Returns whether somebody waited.
    pub(crate) fn forget(&mut self, ticket: Ticket) -> bool {
        let is_awaited = self.is_awaited && self.ticket == ticket;
        self.is_awaited &= !is_awaited;
        is_awaited
    }

    /// Returns the ticket if a client waits for it.
    pub(crate) fn into_ticket(self) -> Option<Ticket> {
        self.is_awaited.then_some(self.ticket)
    }
}

/// The other members as their leader sees them. Time is counted in timeouts of the leader.
#[derive(Debug, Clone, Default)]
pub(crate) struct Contacts {
    /// Ids rising.
    rows: Vec<Contact>,
}

#[derive(Debug, Clone, Copy)]
struct Contact {
    id: NodeId,
    /// The newest call that it had answered at the last timeout.
    answered: Option<MessageSeqNo>,
    /// Whether it has given another sign of life since the last timeout.
    is_alive: bool,
    /// Number of timeouts since the last answer or other sign of life.
    silent_timeouts: u32,
    progress: Progress,
    /// Number of timeouts before which it has answered, without any progress since.
    idle_timeouts: u32,
    /// Number of times that this leader has asked it to take over, in order to be removed.
    transfers: u32,
}

/// How much a follower has.
#[derive(Debug, Clone, Copy)]
struct Progress {
    match_index: LogIndex,
    /// Bytes of the snapshot that it is being sent.
    snapshot: u64,
}

impl Contacts {
    /// Records a timeout of this node. `has_sent` is whether anything has left since the one before: if not, nobody
    /// could answer.
    pub(crate) fn on_timeout(
        &mut self,
        node: &Node,
        has_sent: bool,
        snapshot_progress: impl Fn(NodeId) -> Option<u64>,
    ) {
        self.keep_followers(node);
        if !node.role().is_leader() {
            return;
        }
        let last_index = node.log().last_position().index;
        for id in node.peers() {
            if let Some(row) = self.row_or_new(id) {
                let progress = Progress {
                    match_index: node.match_index(id).unwrap_or(LogIndex::ZERO),
                    snapshot: snapshot_progress(id).unwrap_or_default(),
                };
                row.on_timeout(node.last_answer(id), progress, last_index, has_sent);
            }
        }
    }

    /// Forgets former members, or all if this node does not lead.
    pub(crate) fn keep_followers(&mut self, node: &Node) {
        self.rows.retain(|row| node.match_index(row.id).is_some());
    }

    /// Records a sign of life other than an answer.
    pub(crate) fn record_alive(&mut self, id: NodeId) {
        if let Some(row) = self.rows.iter_mut().find(|row| row.id == id) {
            row.is_alive = true;
        }
    }

    /// Returns whether this member has given such a sign since the last timeout.
    pub(crate) fn is_alive(&self, id: NodeId) -> bool {
        self.row(id).is_some_and(|row| row.is_alive)
    }

    /// Returns whether this member has answered during the last `timeouts` timeouts.
    pub(crate) fn has_answered(&self, node: &Node, id: NodeId, timeouts: u32) -> bool {
        let answered = node.last_answer(id);
        let is_recent = |row: &Contact| row.answered != answered || row.silent_timeouts < timeouts;
        answered.is_some() && self.row(id).is_none_or(is_recent)
    }

    /// Returns the number of timeouts since this member has answered, or since it became a member.
    pub(crate) fn silent_timeouts(&self, id: NodeId) -> u32 {
        self.row(id).map_or(0, |row| row.silent_timeouts)
    }

    /// Returns the number of timeouts for which this member has answered, but has taken none of the entries that it
    /// lacks.
    pub(crate) fn idle_timeouts(&self, id: NodeId) -> u32 {
        self.row(id).map_or(0, |row| row.idle_timeouts)
    }

    /// Counts an attempt to transfer leadership to this voter.
    pub(crate) fn count_transfer(&mut self, id: NodeId) {
        if let Some(row) = self.row_or_new(id) {
            row.transfers = row.transfers.saturating_add(1);
        }
    }

    /// Returns the number of attempts to transfer leadership to this voter.
    pub(crate) fn transfers(&self, id: NodeId) -> u32 {
        self.row(id).map_or(0, |row| row.transfers)
    }

    fn row_or_new(&mut self, id: NodeId) -> Option<&mut Contact> {
        let place = self.rows.binary_search_by_key(&id, |row| row.id);
        let place = place.unwrap_or_else(|place| {
            self.rows.insert(place, Contact::new(id));
            place
        });
        self.rows.get_mut(place)
    }

    fn row(&self, id: NodeId) -> Option<&Contact> {
        let place = self.rows.binary_search_by_key(&id, |row| row.id).ok()?;
        self.rows.get(place)
    }
}

impl Contact {
    fn new(id: NodeId) -> Self {
        Self {
            id,
            answered: None,
            is_alive: false,
            silent_timeouts: 0,
            progress: Progress {
                match_index: LogIndex::ZERO,
                snapshot: 0,
            },
            idle_timeouts: 0,
            transfers: 0,
        }
    }

    fn on_timeout(
        &mut self,
        answered: Option<MessageSeqNo>,
        progress: Progress,
        last_index: LogIndex,
        has_sent: bool,
    ) {
        let has_answered = answered != self.answered;
        if core::mem::take(&mut self.is_alive) || has_answered {
            self.silent_timeouts = 0;
        } else if has_sent {
            self.silent_timeouts = self.silent_timeouts.saturating_add(1);
        }
        let has_more = progress.match_index > self.progress.match_index
            || progress.snapshot > self.progress.snapshot;
        if has_more || progress.match_index == last_index {
            self.idle_timeouts = 0;
        } else if has_answered {
            self.idle_timeouts = self.idle_timeouts.saturating_add(1);
        }
        self.answered = answered;
        self.progress = progress;
    }
}

/// The state of notices about excluded followers.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Exclusion {
    /// The follower that this leader notified at its last timeout.
    pub(super) notified: Option<NodeId>,
    /// The term and commit index of this follower when it was last notified.
    pub(super) learned_at: Option<(Term, LogIndex)>,
}
