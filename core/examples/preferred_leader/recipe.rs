//! Moves the leadership to a preferred node (thesis §3.10). Any other voter leads while that node cannot.
//!
//! A leader refuses writes during a transfer, and [`Replica::transfer_leadership`] accepts any voter, even one that is down.
//! So this policy waits until the node has kept up for a while, begins right after a message from it, and backs off after
//! each attempt. Safety does not depend on any of that.

use raftbare::replica::{Payload, Problem, Replica};
use raftbare::{LogIndex, NodeId};

/// The interval of the checks, and so the lag that they tolerate. Keep it above a round trip, and below the time that a
/// transfer may take: `NodeOptions::transfer_timeouts` heartbeats.
const CHECK_MS: u64 = 250;
/// Consecutive checks that the node must pass before the first attempt: 2 seconds.
const MIN_CHECKS: u32 = 8;
/// The limit of the backoff, and how long the node must lead to reset it: about a minute.
const MAX_CHECKS: u32 = 256;

/// Run this at every voter, with the same preferred node. Voters that disagree pass the leadership back and forth.
pub(crate) struct PreferredLeader {
    preferred: NodeId,
    check_at: u64,
    /// The commit index at the previous check. Under steady writes, a follower never has the end of the log.
    goal: LogIndex,
    /// Consecutive checks at which the preferred node has kept up with this leader.
    passed_checks: u32,
    /// Doubles with each attempt, even a successful one: the node may fail as soon as it leads.
    required_checks: u32,
    /// Consecutive checks at which the preferred node was the leader.
    leading_checks: u32,
}

impl PreferredLeader {
    pub(crate) fn new(preferred: NodeId) -> Self {
        Self {
            preferred,
            check_at: 0,
            goal: LogIndex::ZERO,
            passed_checks: 0,
            required_checks: MIN_CHECKS,
            leading_checks: 0,
        }
    }

    /// Call this in each turn, in every role.
    pub(crate) fn check(&mut self, replica: &Replica<impl Payload>, now: u64) {
        if now < self.check_at {
            return;
        }
        self.check_at = now + CHECK_MS;
        self.passed_checks = match self.keeps_up(replica) {
            true => self.passed_checks.saturating_add(1),
            false => 0,
        };
        self.goal = replica.node().commit_index();
        self.leading_checks = match replica.node().leader_id() == Some(self.preferred) {
            true => self.leading_checks.saturating_add(1),
            false => 0,
        };
        if self.leading_checks >= MAX_CHECKS {
            self.required_checks = MIN_CHECKS;
        }
    }

    /// Call this after each [`Replica::receive`]. Returns whether a transfer has begun.
    ///
    /// The envelope shows that its sender is still up. [`Problem::MemberSilent`] takes several heartbeats to appear.
    pub(crate) fn on_envelope(
        &mut self,
        replica: &mut Replica<impl Payload>,
        from: NodeId,
    ) -> bool {
        if from != self.preferred || self.passed_checks < self.required_checks {
            return false;
        }
        self.passed_checks = 0;
        // A refusal, as for a learner, pauses no write and needs no backoff.
        let has_begun = replica.transfer_leadership(self.preferred).is_ok();
        if has_begun {
            self.required_checks = MAX_CHECKS.min(self.required_checks * 2);
        }
        has_begun
    }

    /// Returns whether the preferred node follows this leader closely. Only a leader has match indexes.
    fn keeps_up(&self, replica: &Replica<impl Payload>) -> bool {
        let node = replica.node();
        let has_caught_up = node.match_index(self.preferred) >= Some(self.goal);
        // Without writes, a node that is down stays caught up.
        let silent = Problem::MemberSilent(self.preferred);
        let answers = replica.problems().all(|problem| problem != silent);
        node.id() != self.preferred && has_caught_up && answers
    }
}
