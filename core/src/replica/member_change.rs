//! [`MemberChange`]: the progress of adding or removing one member (§6, thesis §4.2).

use super::tickets::{ChangeOutcome, Ticket};
use crate::{ClusterConfig, LogIndex, LogPosition, NodeId};

/// The effect of a change on its member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Add,
    Remove,
}

/// A change of one member that this leader has begun.
///
/// A leader has at most one, and drops it when it loses the leadership. Safety rests on the configurations in the log alone.
#[derive(Debug, Clone)]
pub(crate) struct MemberChange {
    kind: Kind,
    member: NodeId,
    /// The position of the first configuration that was proposed for the change.
    ticket: Ticket,
    /// Whether a client waits for the ticket.
    is_awaited: bool,
    /// Whether an addition has turned into a removal.
    is_abandoned: bool,
    step: Step,
}

/// What a change waits for. Adding a new voter starts at `CatchUp`, and any other change at `Finish`.
///
/// | From | To | When |
/// |---|---|---|
/// | `CatchUp` | `CatchUp`, with a new goal | the round has taken too long (thesis §4.2.1) |
/// | `CatchUp` | `Finish` | the learner has reached the goal, or is a witness that replies: the leader proposes joint consensus |
/// | `CatchUp` | `Finish`, as [`Kind::Remove`] | the leader gives up, and proposes to remove the learner |
/// | `Finish` | done | the final configuration is committed |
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
            is_abandoned: false,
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
        let is_same = kind == self.kind && member == self.member;
        if is_same {
            self.is_awaited = true;
        }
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
                *goal = last_index;
                *age = 0;
            }
        }
    }

    /// Records that the last configuration of this change is proposed at this position, or the joint one before it.
    pub(crate) fn finish(&mut self, kind: Kind, position: LogPosition) {
        self.is_abandoned = kind != self.kind;
        self.kind = kind;
        self.step = Step::Finish(position.index);
    }

    /// Returns whether the change is done when this configuration is committed.
    pub(crate) fn ends_with(&self, index: LogIndex, config: &ClusterConfig) -> bool {
        matches!(self.step, Step::Finish(from) if from <= index) && !config.is_joint_consensus()
    }

    /// Stops tracking this ticket. Returns whether a client was waiting for it.
    pub(crate) fn forget(&mut self, ticket: Ticket) -> bool {
        let was_awaited = self.is_awaited && self.ticket == ticket;
        if was_awaited {
            self.is_awaited = false;
        }
        was_awaited
    }

    /// Returns the ticket if a client waits for it.
    pub(crate) fn into_ticket(self) -> Option<Ticket> {
        self.is_awaited.then_some(self.ticket)
    }

    /// Returns the outcome of this finished change, if a client waits for it.
    pub(crate) fn into_outcome(self) -> Option<ChangeOutcome> {
        match self.is_abandoned {
            true => self.into_ticket().map(ChangeOutcome::Abandoned),
            false => self.into_ticket().map(ChangeOutcome::Done),
        }
    }
}
