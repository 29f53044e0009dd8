//! Schema migrations. Each version of a database is one migration step, which the runtime finalizes after its own
//! checks.
//!
//! A node sends the hashes of its steps before each report. The number of hashes is the version of the binary.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use raftbare::replica::Payload;
use raftbare::{NodeId, Term};

use super::Engine;
use super::frame::Frame;
use super::reports::Report;
use crate::driver::Fault;
use crate::raw::RawMachine;
use crate::state::entry::Entry;

/// How often a node asks the servers whose hashes it needs.
const POLL_MS: u64 = 1_000;

/// The hash of one migration step.
pub type StepHash = [u8; 4];

/// The runtime's progress in finalizing the next version of a database.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Finalization {
    /// There is no next version, or not all members have reported it.
    #[default]
    Idle,
    /// The leader accepts no commands, so that it can check the state on which the steps will run.
    Draining,
    /// The cluster continues in the current version, and refuses the commands that need a later one.
    Blocked,
}

/// The result of this node's checks of its pending steps.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum StepCheck {
    /// Nothing speaks against the steps.
    #[default]
    Passed,
    /// The checks take long, so a leader accepts commands meanwhile. Those that need the new version wait.
    Running,
    /// The node holds the upgrade, so that no leader finalizes any of the steps. `finalize-upgrade` does not override this hold.
    Rejected,
}

/// A member whose migration steps are not known to equal the steps of this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Mismatch {
    /// The member has a different step.
    Differs {
        /// The member.
        node: NodeId,
        /// The first step that differs, counted from 1.
        step: u32,
    },
}

#[derive(Debug, Default)]
pub(super) struct Migrations {
    own: Vec<StepHash>,
    /// The hashes whose report has not arrived yet.
    announced: BTreeMap<NodeId, Vec<StepHash>>,
    /// The hashes that came with the last report of each member.
    reported: BTreeMap<NodeId, Vec<StepHash>>,
    /// The version of this node's database library.
    library: u32,
    /// The library version that each member has last announced.
    libraries: BTreeMap<NodeId, u32>,
    next_poll_ms: u64,
    /// The term in which this node has proposed the upgrade.
    upgrade_term: Option<Term>,
    pub(super) finalization: Finalization,
    check: StepCheck,
    pub(super) wants_reports: bool,
}

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Sets the hashes of this node's steps, before the first turn. From then on, only [`finalize`](Self::finalize) raises
    /// the version.
    pub fn set_step_hashes(&mut self, own: Vec<StepHash>) {
        self.migrations = Some(Box::new(Migrations {
            own,
            ..Migrations::default()
        }));
    }

    /// Sets the version of this node's database library, after [`set_step_hashes`](Self::set_step_hashes).
    pub fn set_library(&mut self, version: u32) {
        if let Some(migrations) = self.migrations_mut() {
            migrations.library = version;
        }
    }

    /// Returns the servers whose database library differs from this node's, each with its version.
    pub fn other_libraries(&self) -> impl Iterator<Item = (NodeId, u32)> {
        self.replica().servers().filter_map(|node| {
            let migrations = self.migrations()?;
            let version = *migrations.libraries.get(&node)?;
            (version != migrations.library).then_some((node, version))
        })
    }

    /// Asks the other servers what they run. A leader also ends format 1 of the database, in which each log begins.
    /// Call this before each turn, and before [`finalize`](Self::finalize).
    pub fn step_upgrade(&mut self, now_ms: u64) {
        let Some(migrations) = self.migrations() else {
            return;
        };
        let term = self.replica().node().current_term();
        let mut upgrade_term = migrations.upgrade_term;
        let mut next_poll_ms = migrations.next_poll_ms;
        let is_unknown = |id: &NodeId| !migrations.reported.contains_key(id);
        let unknown: Vec<_> = self.replica().servers().filter(is_unknown).collect();
        if self.machine().flags_raw().needs_upgrade
            && self.is_leader()
            && self.is_current()
            && upgrade_term != Some(term)
        {
            let (time_ms, version) = (self.time_ms(now_ms), 0);
            let ticket = Entry::Migrate { time_ms, version }.propose(self.replica_mut());
            upgrade_term = ticket.map(|_| term);
        } else if now_ms >= next_poll_ms && self.replica().node().leader_id().is_some() {
            next_poll_ms = now_ms.saturating_add(POLL_MS);
            unknown.into_iter().for_each(|id| self.report_to(id, true));
        }
        if let Some(migrations) = self.migrations_mut() {
            migrations.upgrade_term = upgrade_term;
            migrations.next_poll_ms = next_poll_ms;
        }
    }

    /// Call this before each turn. With `wants_reports`, the node polls for reports even if it has no new version.
    pub fn set_finalization(&mut self, finalization: Finalization, wants_reports: bool) {
        if let Some(migrations) = self.migrations_mut() {
            migrations.finalization = finalization;
            migrations.wants_reports = wants_reports;
        }
    }

    /// Call this before each turn.
    pub fn set_step_check(&mut self, check: StepCheck) {
        if let Some(migrations) = self.migrations_mut() {
            migrations.check = check;
        }
    }

    pub(super) fn step_check(&self) -> StepCheck {
        self.migrations()
            .map_or(StepCheck::Passed, |migrations| migrations.check)
    }

    /// Returns the number of leading steps that all servers are known to share, and a member that contradicts this node.
    pub fn compare_steps(&self) -> (u32, Option<Mismatch>) {
        let Some(migrations) = self.migrations() else {
            return (0, None);
        };
        let mut shared = self.own_version();
        let mut mismatch = None;
        for node in self.replica().servers() {
            let version = self.reports.of(node).map_or(0, |report| report.version);
            let equal = match migrations.reported.get(&node).filter(|_| version > 0) {
                Some(hashes) => {
                    let mut pairs = (1..=version).zip(hashes.iter().zip(&migrations.own));
                    let step = pairs
                        .find(|(_, (theirs, ours))| theirs != ours)
                        .map(|(step, _)| step);
                    mismatch = mismatch.or(step.map(|step| Mismatch::Differs { node, step }));
                    step.map_or(version, |step| step.saturating_sub(1))
                }
                None => 0,
            };
            shared = shared.min(equal);
        }
        (shared, mismatch)
    }

    /// Returns whether this node leads and has applied its whole log, so that its next entry will find exactly this state.
    pub fn is_drained(&self) -> bool {
        let last = self.replica().node().log().last_position().index.get();
        self.is_leader() && self.is_current() && self.applied() == last
    }

    /// Proposes a version. Call this only if the node [is drained](Self::is_drained) and [may finalize](Self::may_finalize), and
    /// all servers [share](Self::compare_steps) the steps.
    pub fn finalize(&mut self, version: u32, now_ms: u64) {
        let time_ms = self.time_ms(now_ms);
        let entry = match self.replicated().version() {
            // The steps of a new cluster find no rows but their own, and can have run elsewhere, so they cannot be edited.
            0 => Entry::Version { time_ms, version },
            _ => Entry::Migrate { time_ms, version },
        };
        // If the log is full, the runtime retries in its next turn.
        entry.propose_at(self.date_in_version(version, time_ms), self.replica_mut());
    }

    /// Returns whether apply is halted because a migration step has failed.
    pub fn has_failed_step(&self) -> bool {
        let stall = self.stall().filter(|stall| stall.fault == Fault::Panicked);
        let entry = stall.and_then(|stall| self.entry_at(stall.index));
        self.migrations().is_some()
            && matches!(entry, Some(Entry::Version { .. } | Entry::Migrate { .. }))
    }

    /// The condition is constant, so firmware contains no code for databases.
    pub(super) fn migrations(&self) -> Option<&Migrations> {
        self.migrations.as_deref().filter(|_| M::is_external_raw())
    }

    fn migrations_mut(&mut self) -> Option<&mut Migrations> {
        let migrations = self.migrations.as_deref_mut();
        migrations.filter(|_| M::is_external_raw())
    }

    /// Sends the hashes that precede each report.
    pub(super) fn announce_steps(&mut self, to: NodeId) {
        if let Some(migrations) = self.migrations() {
            let bytes = [
                &migrations.library.to_le_bytes(),
                migrations.own.as_flattened(),
            ]
            .concat();
            self.send(to, &Frame::StepHashes(&bytes));
        }
    }

    pub(super) fn on_step_hashes(&mut self, from: NodeId, bytes: &[u8]) {
        if let Some(migrations) = self.migrations_mut()
            && let [library, hashes @ ..] = bytes.as_chunks().0
        {
            migrations
                .libraries
                .insert(from, u32::from_le_bytes(*library));
            migrations.announced.insert(from, hashes.to_vec());
        }
    }

    /// Pairs a report with the hashes before it, so that both describe the same process. Returns the completed report, or
    /// `None` if its hashes are lost.
    pub(super) fn pair_with_steps(&mut self, from: NodeId, mut report: Report) -> Option<Report> {
        if let Some(migrations) = self.migrations_mut() {
            let hashes = migrations.announced.remove(&from)?;
            report.version = u32::try_from(hashes.len()).unwrap_or(u32::MAX);
            migrations.reported.insert(from, hashes);
        }
        Some(report)
    }
}
