//! When servers finalize an upgrade: a new version of the state machine, or a new format of the database.
//!
//! 1. All members report the new version, none is halted, and none *holds* the upgrade.
//! 2. The leader sets a *barrier* at the end of its log, and waits for fresh reports in which each member has applied the log
//!    up to there. Commands continue meanwhile, because a replay can take minutes.
//! 3. The leader pauses commands until it has applied its whole log, and proposes the version.
//!
//! An operator's order travels in the reports of the node that got it. Members suspend their holds while they see the order, so
//! the order survives a leader change.

use core::fmt;

use raftbare::replica::Payload;
use raftbare::{LogIndex, NodeId, Term};

use super::Engine;
use super::migrations::Finalization;
use super::reports::Flags;
use super::rollback::RollbackWindow;
use crate::raw::RawMachine;
use crate::state::entry::Entry;

/// How often the leader polls the members while it waits at the barrier.
const POLL_MS: u64 = 50;

/// What a pending upgrade means for commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Gate {
    /// The leader finalizes a version as soon as all members report it: in a new cluster, or without maintenance.
    Open,
    /// The reports decide whether commands wait.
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
    /// The member runs release 0.1.4, which lacks the new format of the database.
    OldRelease(NodeId),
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
            Self::OldRelease(node) => write!(
                f,
                "node {node} runs raftbare 0.1.4: install the new binary there"
            ),
            Self::Halted(node) => write!(
                f,
                "node {node} cannot apply the log: its status has the reason and the remedy"
            ),
            Self::StepRejected => f.write_str(
                "a new step of SCHEMA fails its checks: the status has the reason and the remedy",
            ),
        }
    }
}

/// The progress of an upgrade on a node that runs maintenance.
#[derive(Debug, Default)]
pub(super) struct Upgrade {
    /// Whether the settings of this node hold upgrades.
    holds: bool,
    /// Whether this process has started without any entry of a leader.
    has_started_empty: bool,
    /// Whether this process knows the finalized version. Before that, it may only be replaying an old log.
    is_informed: bool,
    /// When the operator's order expires.
    order_end_ms: Option<u64>,
    barrier: Option<Barrier>,
    pub(super) window: RollbackWindow,
}

/// What a leader could finalize.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Candidate {
    term: Term,
    version: u32,
    is_new_format: bool,
}

#[derive(Debug, Clone, Copy)]
struct Barrier {
    candidate: Candidate,
    index: u64,
    since_ms: u64,
    next_poll_ms: u64,
}

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Keeps the cluster from finalizing an upgrade until [`finalize_upgrade`](Self::finalize_upgrade) is called on any node.
    /// Call this before the first input. It needs [`Maintenance`](super::Maintenance).
    pub fn hold_upgrades(&mut self) {
        self.upgrade_mut().holds = true;
        self.reports.flags.set(Flags::HOLDS, true);
    }

    /// Returns whether this binary has a version or a format that is not finalized, and a member holds it.
    pub fn is_upgrade_held(&self) -> bool {
        self.gate == Gate::Blocked && self.any_member(Flags::HOLDS)
    }

    /// Orders the finalization of the version that all members run, even if members hold it. Returns whether nothing is left
    /// to finalize: call this repeatedly until then, after a linearizable [read](Self::read).
    ///
    /// The order ends at an obstacle, or [`timeout_ms`](super::Options::timeout_ms) after the last call.
    pub fn finalize_upgrade(&mut self, now_ms: u64) -> Result<bool, Obstacle> {
        if let Some(obstacle) = self.obstacle() {
            self.cancel_finalization();
            return Err(obstacle);
        }
        if self.is_upgrade_pending() {
            let end_ms = now_ms.saturating_add(self.timeout_ms);
            self.upgrade_mut().order_end_ms = Some(end_ms);
        }
        Ok(!self.is_upgrade_pending() && self.replicated().version() >= self.own_version())
    }

    /// Withdraws the order of [`finalize_upgrade`](Self::finalize_upgrade). The leader can have acted on it already. Returns
    /// the member that has applied the fewest entries, if the order was still waiting and that member is behind this node.
    pub fn cancel_finalization(&mut self) -> Option<NodeId> {
        self.upgrade_mut().order_end_ms.take()?;
        let slowest = self.reports.iter().min_by_key(|it| it.1.applied)?;
        (slowest.1.applied < self.applied()).then_some(slowest.0)
    }

    /// Returns whether no member holds the upgrade, and all members have applied the log with their new binaries.
    pub fn may_finalize(&self) -> bool {
        let Some(upgrade) = &self.upgrade else {
            return true;
        };
        self.gate_of_new_cluster() == Some(Gate::Open)
            || upgrade.barrier.is_some_and(|barrier| {
                let has_passed = |id| {
                    let report = self.reports.since(id, barrier.since_ms);
                    report.is_some_and(|it| it.applied >= barrier.index)
                };
                self.candidate() == Some(barrier.candidate)
                    && self.applied() >= barrier.index
                    && self.replica().servers().all(has_passed)
            })
    }

    /// Notes whether the cluster can be new. Call this before the first input, and before a bootstrap.
    pub(crate) fn note_start(&mut self) {
        let last = self.replica().node().log().last_position();
        self.upgrade_mut().has_started_empty = last.term == Term::ZERO;
    }

    pub(super) fn upgrade_mut(&mut self) -> &mut Upgrade {
        self.upgrade.get_or_insert_default()
    }

    /// Advances the upgrade. Call this before each turn.
    pub(crate) fn step_finalization(&mut self, now_ms: u64) {
        if !self.is_upgrade_pending() {
            self.gate = Gate::Closed;
            self.upgrade_mut().barrier = None;
            return self.update_flags(now_ms);
        }
        let knows_version = self.knows_finalized_version();
        self.upgrade_mut().is_informed |= knows_version;
        self.update_flags(now_ms);
        self.gate = self
            .gate_of_new_cluster()
            .unwrap_or_else(|| self.step_barrier(now_ms));
        if self.gate == Gate::Draining && self.is_drained() {
            self.finalize_common_version(now_ms);
        }
    }

    pub(super) fn is_upgrade_pending(&self) -> bool {
        self.own_version() > self.finalized_version() || self.needs_new_format()
    }

    /// Returns whether the cluster is known to run in its finalized version, as opposed to being new or replaying its log.
    pub(super) fn is_version_in_use(&self) -> bool {
        self.gate != Gate::Open && self.upgrade.as_ref().is_some_and(|it| it.is_informed)
    }

    fn knows_finalized_version(&self) -> bool {
        let node = self.replica().node();
        let term = node.log().entries().get_term(LogIndex::new(self.applied()));
        let report = node.leader_id().and_then(|it| self.reports.of(it));
        term == Some(node.current_term())
            && (self.is_leader() || report.is_some() || self.reports.has_waited())
    }

    fn any_member(&self, flag: u8) -> bool {
        self.reports.flags.has(flag) || self.reports.iter().any(|it| it.1.flags.has(flag))
    }

    /// Updates the order and the hold of this node, and tells the other members about a change.
    fn update_flags(&mut self, now_ms: u64) {
        let (is_pending, end_ms) = (self.is_upgrade_pending(), self.upgrade_mut().order_end_ms);
        let end_ms = end_ms.filter(|it| now_ms < *it && is_pending && self.obstacle().is_none());
        self.upgrade_mut().order_end_ms = end_ms;
        let orders = end_ms.is_some() && self.has_all_reports();
        let is_ordered = orders
            || (self.reports.iter())
                .any(|(_, it)| it.flags.has(Flags::ORDERS) && it.version == self.own_version());
        // No order overrides a binary that cannot replay the log.
        let holds = (self.upgrade_mut().holds && !is_ordered)
            || (is_pending && self.driver.failed_command().is_some());
        let before = self.reports.flags;
        self.reports.flags.set(Flags::ORDERS, orders);
        self.reports.flags.set(Flags::HOLDS, holds);
        if self.reports.flags != before {
            self.report_to_all(false);
        }
    }

    fn obstacle(&self) -> Option<Obstacle> {
        let own = self.report();
        let id = self.replica().node().id();
        let reports = || self.reports.iter().chain([(id, &own)]);
        let newest = reports().map(|it| it.1.version).max()?;
        if newest <= self.finalized_version() && !self.needs_new_format() {
            return own.stall.map(|_| Obstacle::Halted(id));
        }
        let old = reports().find(|it| it.1.version < newest);
        let halted = reports().find(|it| it.1.stall.is_some());
        let mut servers = self.replica().servers();
        let silent = servers.find(|it| self.reports.has_waited() && self.reports.of(*it).is_none());
        let is_rejected = self.finalization() == Finalization::Blocked;
        (old.map(|it| Obstacle::NotUpgraded(it.0, newest)))
            .or(silent.map(Obstacle::Silent))
            .or(self.member_without_hashes().map(Obstacle::OldRelease))
            .or(halted.map(|it| Obstacle::Halted(it.0)))
            .or(self.driver.failed_command().map(|_| Obstacle::Halted(id)))
            .or(is_rejected.then_some(Obstacle::StepRejected))
    }

    /// Returns the gate if the cluster has never run in an earlier version, so that there is nothing to roll back to.
    fn gate_of_new_cluster(&self) -> Option<Gate> {
        let log = self.replica().node().log();
        if self.finalized_version() > 0 || log.snapshot_position().index.get() > 0 {
            return None;
        }
        for index in 1..=log.last_position().index.get() {
            match self.entry_at(index) {
                Some(Entry::Write { .. } | Entry::Wake { .. }) => return None,
                Some(Entry::Version { .. }) => return Some(Gate::Closed),
                _ => {}
            }
        }
        let needs_version =
            *self.machine().versions_raw().start() > 0 || self.migrations().is_some();
        (needs_version || self.upgrade.as_ref()?.has_started_empty).then_some(Gate::Open)
    }

    fn is_held_or_halted(&self) -> bool {
        self.any_member(Flags::HOLDS)
            || self.stall().is_some()
            || self.reports.iter().any(|it| it.1.stall.is_some())
    }

    fn candidate(&self) -> Option<Candidate> {
        if !self.is_leader() || !self.has_all_reports() || self.is_held_or_halted() {
            return None;
        }
        let candidate = Candidate {
            term: self.replica().node().current_term(),
            version: self.common_version(),
            is_new_format: self.needs_new_format() && self.member_without_hashes().is_none(),
        };
        (candidate.version > self.version_in_log() || candidate.is_new_format).then_some(candidate)
    }

    fn step_barrier(&mut self, now_ms: u64) -> Gate {
        let earlier = self.upgrade_mut().barrier.take();
        let Some(candidate) = self.candidate() else {
            return match self.upgrade_mut().is_informed && self.is_held_or_halted() {
                true => Gate::Blocked,
                false => Gate::Closed,
            };
        };
        let earlier = earlier.filter(|it| it.candidate == candidate);
        let mut barrier = earlier.unwrap_or(Barrier {
            candidate,
            index: self.replica().node().log().last_position().index.get(),
            since_ms: now_ms,
            next_poll_ms: now_ms,
        });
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
        // Right after a restart of all nodes, commands wait briefly, so that they already get the new version.
        match self.reports.has_waited() {
            true => Gate::CatchingUp,
            false => Gate::Closed,
        }
    }
}
