//! When servers finalize an upgrade: a new version of the state machine, or new steps of a schema.
//!
//! Members exchange their versions and progress in [reports](super::reports). Only a runtime that runs
//! [maintenance](crate::maintenance), as `raftbare-server` does, takes the steps of this module.
//!
//! # When a rollback becomes impossible
//!
//! The leader finalizes an upgrade with one log entry, [`Entry::Version`] or [`Entry::Migrate`]. Up to that entry, the new
//! binary applies the log in the old version, so you can restart any node with the old binary. **Once the entry commits, a
//! rollback is impossible:** the old binary cannot apply the entry, and no entry lowers the version. The last chance to
//! prevent that is before the leader proposes the entry, because neither a hold nor a canceled request retracts a proposal.
//!
//! A single node can lose its rollback earlier, if it stores a snapshot that the old binary cannot read. That happens to a
//! state in memory without a working `downgrade`, when the log reaches its limit: see [`RollbackWindow`]. Without
//! maintenance, any snapshot of an upgraded node has that effect. With the old binary, the node then needs the state of a
//! member that still has the old format.
//!
//! # When the leader proposes the entry
//!
//! 1. All members report the new version, none is halted, and none *holds* the upgrade. Witnesses take no part.
//! 2. The leader sets a *barrier* at the end of its log, and waits for fresh reports in which each member has applied the log
//!    up to there. So a binary that cannot replay the log fails while a rollback is still possible. Commands continue
//!    meanwhile, because a replay can take minutes.
//! 3. The leader pauses commands until it has applied its whole log, and proposes the entry. For a database, the runtime takes
//!    this step, after its own checks.
//!
//! Without a hold, all this follows the restart of the last member within moments. In two cases, the leader ignores holds and
//! sets no barrier: a new cluster has nothing to roll back to, and a runtime without maintenance, such as firmware, never
//! leaves [`Gate::Open`].
//!
//! # Holds and finalization requests
//!
//! A node holds the upgrade if its settings say so, if its new binary has failed at a command, or if it rejects a migration
//! step. The node that receives `finalize-upgrade` has a *request*, and sets a flag in its reports. Members suspend the holds of
//! their settings while they see that flag, so the request survives a leader change. No request suspends the other holds.

use core::fmt;

use raftbare::replica::Payload;
use raftbare::{LogIndex, NodeId, Term};

use super::Engine;
use super::migrations::{Finalization, StepCheck};
use super::reports::Flags;
use super::rollback::RollbackWindow;
use crate::raw::RawMachine;
use crate::state::entry::Entry;

/// How often the leader polls the members while it waits at the barrier.
const POLL_MS: u64 = 50;

/// What a pending upgrade means for commands.
///
/// An engine starts as `Open`. Each [`Engine::step_finalization`] derives the gate anew, from the first row that applies:
///
/// | Condition | Gate |
/// |---|---|
/// | no upgrade is pending | `Closed` |
/// | the cluster is new | `Open`, and `Closed` once its first version is in the log |
/// | a member holds the upgrade or is halted | `Blocked`, but `Closed` until this node knows the finalized version |
/// | this node has no [`Candidate`], for example as a follower | `Closed` |
/// | a member has not passed the [`Barrier`] | `CatchingUp`, but `Closed` until all members have had time to report |
/// | all members have passed the barrier | `Draining`, but `Closed` for a database |
///
/// So a leader usually goes from `Closed` through `CatchingUp` and `Draining` back to `Closed`. Until it has proposed the
/// version, any step can also take it back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Gate {
    /// The leader finalizes a version as soon as all members report it: in a new cluster, or without maintenance.
    Open,
    /// The reports decide. If the version of the leader's binary is not in the log, commands wait until it is, or until the
    /// version is known to be blocked, for example by a member that is not upgraded.
    Closed,
    /// Commands continue. Those that need the new version wait.
    CatchingUp,
    /// Commands continue. Those that need the new version are refused.
    Blocked,
    /// All commands wait.
    Draining,
}

/// Why an upgrade cannot be finalized now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Obstacle {
    /// The member does not report its version.
    Silent(NodeId),
    /// The member's binary is older than this version, which another member runs.
    NotUpgraded(NodeId, u32),
    /// Apply is halted on the member, or would be without the state of a donor.
    Halted(NodeId),
    /// The runtime's checks have rejected a migration step.
    StepRejected,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silent(node) => write!(
                f,
                "node {node} does not report its version: start it with the new binary, or resume it if it is paused"
            ),
            Self::NotUpgraded(node, version) => write!(
                f,
                "node {node} runs an older binary: install version {version} there"
            ),
            Self::Halted(node) => write!(
                f,
                "node {node} cannot apply the log: its status has the reason and the remedy"
            ),
            Self::StepRejected => f.write_str(
                "a new step of SCHEMA fails its checks on a node, whose status has the reason and the remedy",
            ),
        }
    }
}

/// The progress of an upgrade on a node that runs maintenance. Nothing here is stored: a restart begins from the log.
///
/// These invariants hold after each [`Engine::step_finalization`]:
///
/// - A request or a barrier exists only while an upgrade is pending.
/// - The node reports [`Flags::REQUESTS_FINALIZATION`] only while it has a request.
/// - The gate is `CatchingUp` or `Draining` only on a leader with a barrier.
/// - The gate is never `Draining` for a database.
/// - The gate is `Blocked` only if `is_informed` is set, and there is no barrier.
#[derive(Debug, Default)]
pub(super) struct Upgrade {
    /// Whether the settings of this node hold upgrades. Constant after the start. [`Flags::HOLDS_UPGRADE`] is the effective hold.
    holds: bool,
    /// Whether this process has started without any entry of a leader. Constant after the start.
    has_started_empty: bool,
    /// Whether this process knows the finalized version. Before that, an upgrade can seem pending only because the node is
    /// replaying an old log. Never reset.
    is_informed: bool,
    /// When the operator's request expires. `None` if this node has no request.
    request_end_ms: Option<u64>,
    barrier: Option<Barrier>,
    pub(super) window: RollbackWindow,
}

/// What a leader could finalize: all members report it, none is halted, and none holds it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Candidate {
    /// The term of the leader, so that each leadership sets its own barrier.
    term: Term,
    /// The highest version that all members run.
    version: u32,
}

/// The log index that all members must apply with their new binaries. The leader drops the barrier when the candidate changes
/// or disappears.
#[derive(Debug, Clone, Copy)]
struct Barrier {
    candidate: Candidate,
    /// The leader's last log index when it set the barrier.
    index: u64,
    /// When the leader set the barrier. Earlier reports do not count, because their senders can have restarted since.
    since_ms: u64,
    next_poll_ms: u64,
}

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Keeps the cluster from finalizing an upgrade until [`finalize_upgrade`](Self::finalize_upgrade) is called on any node.
    /// Call this before the first input. It needs [`Maintenance`](super::Maintenance).
    pub fn hold_upgrades(&mut self) {
        self.upgrade_mut().holds = true;
        self.reports.flags.set(Flags::HOLDS_UPGRADE, true);
    }

    /// Returns whether this binary has a version that is not finalized, and a member holds it. While a member
    /// rejects a migration step, the upgrade does not wait for a request, and so does not count as held.
    pub fn is_upgrade_held(&self) -> bool {
        self.gate == Gate::Blocked
            && self.any_member(Flags::HOLDS_UPGRADE)
            && !self.is_step_rejected()
    }

    /// Requests the finalization of the version that all members run, even if members hold it. Returns whether nothing is left
    /// to finalize: call this repeatedly until then, after a linearizable [read](Self::read).
    ///
    /// The request ends at an obstacle, or [`timeout_ms`](super::Options::timeout_ms) after the last call.
    pub fn finalize_upgrade(&mut self, now_ms: u64) -> Result<bool, Obstacle> {
        if let Some(obstacle) = self.obstacle() {
            self.cancel_finalization();
            return Err(obstacle);
        }
        if self.is_upgrade_pending() {
            let end_ms = now_ms.saturating_add(self.timeout_ms);
            self.upgrade_mut().request_end_ms = Some(end_ms);
        }
        Ok(!self.is_upgrade_pending() && self.replicated().version() >= self.own_version())
    }

    /// Returns whether a request waits for the leader's [running checks](StepCheck::Running), which can outlast any timeout.
    pub fn is_checking_steps(&self) -> bool {
        self.any_member(Flags::CHECKS_STEPS)
    }

    /// Withdraws the request of [`finalize_upgrade`](Self::finalize_upgrade). The leader can have acted on it already. Returns
    /// the member that has applied the fewest entries, if the request was still waiting and that member is behind this node.
    pub fn cancel_finalization(&mut self) -> Option<NodeId> {
        self.upgrade_mut().request_end_ms.take()?;
        let (slowest, report) = (self.reports.iter()).min_by_key(|(_, report)| report.applied)?;
        (report.applied < self.applied()).then_some(slowest)
    }

    /// Returns whether no member holds the upgrade, and all members have applied the log with their new binaries.
    /// That is not required in a new cluster, or without maintenance.
    pub fn may_finalize(&self) -> bool {
        let Some(upgrade) = &self.upgrade else {
            return true;
        };
        self.gate_of_new_cluster() == Some(Gate::Open)
            || upgrade
                .barrier
                .is_some_and(|barrier| self.all_have_passed(barrier))
    }

    /// Returns whether the barrier is still valid, and all members have applied the log up to it.
    fn all_have_passed(&self, barrier: Barrier) -> bool {
        let has_passed = |id| {
            let fresh_report = self.reports.since(id, barrier.since_ms);
            fresh_report.is_some_and(|report| report.applied >= barrier.index)
        };
        self.candidate() == Some(barrier.candidate)
            && self.applied() >= barrier.index
            && self.replica().servers().all(has_passed)
    }

    /// Records whether the cluster can be new. Call this before the first input, and before a bootstrap.
    pub(crate) fn note_start(&mut self) {
        let last = self.replica().node().log().last_position();
        self.upgrade_mut().has_started_empty = last.term == Term::ZERO;
    }

    pub(super) fn upgrade_mut(&mut self) -> &mut Upgrade {
        self.upgrade.get_or_insert_default()
    }

    /// Advances the upgrade. Call this before each turn.
    pub(crate) fn step_finalization(&mut self, now_ms: u64) {
        if self.is_upgrade_pending() {
            self.step_pending_upgrade(now_ms);
        } else {
            self.gate = Gate::Closed;
            self.upgrade_mut().barrier = None;
            self.update_flags(now_ms);
        }
        self.debug_assert_upgrade();
    }

    fn step_pending_upgrade(&mut self, now_ms: u64) {
        let knows_version = self.knows_finalized_version();
        self.upgrade_mut().is_informed |= knows_version;
        // The flags come first, because the gate depends on the hold of this node.
        self.update_flags(now_ms);
        self.gate = match self.gate_of_new_cluster() {
            Some(gate) => gate,
            None => self.step_barrier(now_ms),
        };
        if self.gate == Gate::Draining && self.is_drained() {
            // This proposes the entry that rules out a rollback.
            self.finalize_common_version(now_ms);
        }
    }

    /// Checks the invariants of [`Upgrade`].
    fn debug_assert_upgrade(&self) {
        let Some(upgrade) = &self.upgrade else {
            return;
        };
        let has_request = upgrade.request_end_ms.is_some();
        let has_barrier = upgrade.barrier.is_some();
        debug_assert!(!(has_request || has_barrier) || self.is_upgrade_pending());
        debug_assert!(has_request || !self.reports.flags.has(Flags::REQUESTS_FINALIZATION));
        debug_assert!(match self.gate {
            Gate::Open | Gate::Closed => true,
            Gate::CatchingUp => has_barrier && self.is_leader(),
            Gate::Draining => has_barrier && self.is_leader() && self.migrations().is_none(),
            Gate::Blocked => upgrade.is_informed && !has_barrier,
        });
    }

    /// Returns whether this binary has a version that is not known to be finalized.
    pub(super) fn is_upgrade_pending(&self) -> bool {
        self.own_version() > self.finalized_version()
    }

    /// Returns whether the cluster is known to run in its finalized version, as opposed to being new or replaying its log.
    pub(super) fn is_version_in_use(&self) -> bool {
        self.gate != Gate::Open
            && self
                .upgrade
                .as_ref()
                .is_some_and(|upgrade| upgrade.is_informed)
    }

    /// Returns whether this node has applied an entry of the current term, and so all that earlier leaders have finalized. A
    /// follower also waits for the report of the leader, which can be further, unless the time for reports is over.
    fn knows_finalized_version(&self) -> bool {
        let node = self.replica().node();
        let applied_term = node.log().entries().get_term(LogIndex::new(self.applied()));
        let leader_report = node.leader_id().and_then(|leader| self.reports.of(leader));
        applied_term == Some(node.current_term())
            && (self.is_leader() || leader_report.is_some() || self.reports.has_waited())
    }

    /// Returns whether this node or another member reports this flag.
    fn any_member(&self, flag: u8) -> bool {
        self.reports.flags.has(flag)
            || (self.reports.iter()).any(|(_, report)| report.flags.has(flag))
    }

    fn is_step_rejected(&self) -> bool {
        self.migrations().is_some() && self.any_member(Flags::REJECTS_STEP)
    }

    /// Updates the request and the hold of this node, and tells the other members about a change.
    fn update_flags(&mut self, now_ms: u64) {
        let is_pending = self.is_upgrade_pending();

        // A request ends at its timeout, with the upgrade, or at an obstacle.
        let request_end_ms = self.upgrade_mut().request_end_ms;
        let has_request = request_end_ms.is_some_and(|end_ms| now_ms < end_ms)
            && is_pending
            && self.obstacle().is_none();
        if !has_request {
            self.upgrade_mut().request_end_ms = None;
        }
        // A missing report can hide an obstacle, so the members learn of the request only when all have reported.
        let announces_request = has_request && self.has_all_reports();

        let is_requested = announces_request || self.is_requested_by_peer();
        let is_held_by_settings = self.upgrade_mut().holds && !is_requested;
        // No request overrides a binary that cannot replay the log. The node can be past the command with the state of a
        // donor, and look healthy: without this hold, the cluster would finalize the faulty binary.
        let has_failed = is_pending && self.driver.failed_command().is_some();
        let rejects = is_pending && self.step_check() == StepCheck::Rejected;
        let holds = is_held_by_settings || has_failed || rejects;
        let checks = is_requested && self.is_leader() && self.step_check() == StepCheck::Running;

        let old_flags = self.reports.flags;
        self.reports
            .flags
            .set(Flags::REQUESTS_FINALIZATION, announces_request);
        self.reports.flags.set(Flags::HOLDS_UPGRADE, holds);
        self.reports.flags.set(Flags::REJECTS_STEP, rejects);
        self.reports.flags.set(Flags::CHECKS_STEPS, checks);
        if self.reports.flags != old_flags {
            self.report_to_all(false);
        }
    }

    /// Returns whether another member has a request for the version of this binary.
    fn is_requested_by_peer(&self) -> bool {
        self.reports.iter().any(|(_, report)| {
            report.flags.has(Flags::REQUESTS_FINALIZATION) && report.version == self.own_version()
        })
    }

    /// Returns the first reason for which a request cannot succeed.
    fn obstacle(&self) -> Option<Obstacle> {
        let own_id = self.replica().node().id();
        let own_report = self.report();
        let reports = || self.reports.iter().chain([(own_id, &own_report)]);
        let newest = reports().map(|(_, report)| report.version).max()?;
        if newest <= self.finalized_version() {
            // Nothing is left to finalize, but a halted node may never apply the entry that has finalized the version.
            return own_report.stall.map(|_| Obstacle::Halted(own_id));
        }
        // This comes first, so that nobody is told to install a binary whose steps fail.
        if self.is_step_rejected() {
            return Some(Obstacle::StepRejected);
        }
        if let Some((id, _)) = reports().find(|(_, report)| report.version < newest) {
            return Some(Obstacle::NotUpgraded(id, newest));
        }
        let is_silent = |id: &NodeId| self.reports.has_waited() && self.reports.of(*id).is_none();
        // A member is also silent while it runs the steps, and the leader can begin before others learn of the commit.
        if let Some(id) = self.replica().servers().find(is_silent)
            && !self.has_unapplied_migration(newest)
        {
            return Some(Obstacle::Silent(id));
        }
        if let Some((id, _)) = reports().find(|(_, report)| report.stall.is_some()) {
            return Some(Obstacle::Halted(id));
        }
        if self.driver.failed_command().is_some() {
            return Some(Obstacle::Halted(own_id));
        }
        (self.finalization() == Finalization::Blocked).then_some(Obstacle::StepRejected)
    }

    /// Returns whether the log has an entry that finalizes this version of a database, and that is not applied yet.
    fn has_unapplied_migration(&self, target: u32) -> bool {
        let last = self.replica().node().log().last_position().index.get();
        let mut entries =
            (self.applied().saturating_add(1)..=last).filter_map(|index| self.entry_at(index));
        self.migrations().is_some()
            && entries
                .any(|entry| matches!(entry, Entry::Migrate { version, .. } if version == target))
    }

    /// Returns the gate if the cluster has never run in an earlier version, so that there is nothing to roll back to.
    fn gate_of_new_cluster(&self) -> Option<Gate> {
        let log = self.replica().node().log();
        if self.finalized_version() > 0 || log.snapshot_position().index.get() > 0 {
            return None;
        }
        for index in 1..=log.last_position().index.get() {
            match self.entry_at(index) {
                // The state machine has run in version 0.
                Some(Entry::Write { .. } | Entry::Wake { .. }) => return None,
                // The first version is already proposed.
                Some(Entry::Version { .. }) => return Some(Gate::Closed),
                _ => {}
            }
        }
        // The log has no command. If this process has found that log at its start, the cluster can still have run with an
        // older binary. It then counts as new only if this binary cannot serve without a version.
        let needs_version =
            *self.machine().versions_raw().start() > 0 || self.migrations().is_some();
        (needs_version || self.upgrade.as_ref()?.has_started_empty).then_some(Gate::Open)
    }

    fn is_held_or_halted(&self) -> bool {
        self.any_member(Flags::HOLDS_UPGRADE)
            || self.stall().is_some()
            || (self.reports.iter()).any(|(_, report)| report.stall.is_some())
    }

    /// Returns what this node could finalize as the leader, once the members have passed a barrier.
    fn candidate(&self) -> Option<Candidate> {
        if !self.is_leader() || !self.has_all_reports() || self.is_held_or_halted() {
            return None;
        }
        let candidate = Candidate {
            term: self.replica().node().current_term(),
            version: self.common_version(),
        };
        (candidate.version > self.version_in_log()).then_some(candidate)
    }

    /// Sets, keeps or drops the barrier, and polls the members while it waits. Returns the gate.
    fn step_barrier(&mut self, now_ms: u64) -> Gate {
        let Some(candidate) = self.candidate() else {
            self.upgrade_mut().barrier = None;
            // A node that is not informed refuses no command, because the version can be finalized already.
            if self.upgrade_mut().is_informed && self.is_held_or_halted() {
                return Gate::Blocked;
            }
            return Gate::Closed;
        };
        let mut barrier = match self.upgrade_mut().barrier {
            Some(barrier) if barrier.candidate == candidate => barrier,
            _ => Barrier {
                candidate,
                index: self.replica().node().log().last_position().index.get(),
                since_ms: now_ms,
                next_poll_ms: now_ms,
            },
        };
        let must_poll = now_ms >= barrier.next_poll_ms;
        if must_poll {
            barrier.next_poll_ms = now_ms.saturating_add(POLL_MS);
        }
        self.upgrade_mut().barrier = Some(barrier);
        if self.may_finalize() {
            // The runtime of a database drains the leader itself, after its own checks.
            return self.migrations().map_or(Gate::Draining, |_| Gate::Closed);
        }
        if must_poll {
            self.report_to_all(true);
        }
        if self.reports.has_waited() {
            Gate::CatchingUp
        } else {
            // Right after a restart of all nodes, commands wait briefly, so that they already get the new version.
            Gate::Closed
        }
    }
}
