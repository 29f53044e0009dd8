//! Schema migrations. Each version of a database is one migration step, which the runtime finalizes after its own
//! checks.
//!
//! A node sends the hashes of its steps before each report. Release 0.1.4 sends no hashes, and finalizes a version as
//! soon as all members report it. So once the cluster has tables, a report names only the finalized version, and the
//! number of hashes is the version of the binary.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::Payload;

use super::Engine;
use super::frame::Frame;
use super::reports::Report;
use crate::driver::Fault;
use crate::raw::RawMachine;
use crate::state::entry::Entry;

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
    /// The member has a step that is not finalized, but runs release 0.1.4, which sends no hashes.
    NoHashes {
        /// The member.
        node: NodeId,
    },
}

#[derive(Debug, Default)]
pub(super) struct Migrations {
    own: Vec<StepHash>,
    /// The hashes whose report has not arrived yet.
    announced: BTreeMap<NodeId, Vec<StepHash>>,
    /// The hashes that came with the last report of each member.
    reported: BTreeMap<NodeId, Vec<StepHash>>,
    pub(super) finalization: Finalization,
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

    /// Call this before each turn. With `wants_reports`, the node polls for reports even if it has no new version.
    pub fn set_finalization(&mut self, finalization: Finalization, wants_reports: bool) {
        if let Some(it) = self.migrations_mut() {
            (it.finalization, it.wants_reports) = (finalization, wants_reports);
        }
    }

    /// Returns the number of leading steps that all servers are known to share, and a member that contradicts this node.
    pub fn compare_steps(&self) -> (u32, Option<Mismatch>) {
        let Some(migrations) = self.migrations() else {
            return (0, None);
        };
        let (finalized, mut shared, mut mismatch) =
            (self.finalized_version(), self.own_version(), None);
        for node in self.replica().servers() {
            let version = self.reports.of(node).map_or(0, |it| it.version);
            let equal = match migrations.reported.get(&node).filter(|_| version > 0) {
                Some(hashes) => {
                    let mut pairs = (1..=version).zip(hashes.iter().zip(&migrations.own));
                    let step = pairs
                        .find(|(_, (theirs, ours))| theirs != ours)
                        .map(|it| it.0);
                    mismatch = mismatch.or(step.map(|step| Mismatch::Differs { node, step }));
                    step.map_or(version, |it| it.saturating_sub(1))
                }
                // Nodes of 0.1.4 and of later releases can bootstrap a cluster together.
                None if finalized == 0 => version,
                None => {
                    if version.min(self.own_version()) > finalized {
                        mismatch = mismatch.or(Some(Mismatch::NoHashes { node }));
                    }
                    version.min(finalized)
                }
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

    /// Proposes a version. Call this only if the node [is drained](Self::is_drained), and all servers
    /// [share](Self::compare_steps) the steps.
    pub fn finalize(&mut self, version: u32, now_ms: u64) {
        let time_ms = self.time_ms(now_ms);
        let entry = match self.replicated().version() {
            // The steps of a new cluster find no rows but their own, and can have run elsewhere, so they cannot be edited.
            0 => Entry::Version { time_ms, version },
            _ => Entry::Migrate { time_ms, version },
        };
        // If the log is full, the runtime retries in its next turn.
        entry.propose(self.replica_mut());
    }

    /// Returns whether apply is halted because a migration step has failed.
    pub fn has_failed_step(&self) -> bool {
        let stall = self.stall().filter(|it| it.fault == Fault::Panicked);
        let entry = stall.and_then(|it| self.entry_at(it.index));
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

    /// Sends the hashes that precede this report. Returns the report as it must be sent.
    pub(super) fn announce_steps(&mut self, to: NodeId, mut report: Report) -> Report {
        if let Some(own) = self.migrations().map(|it| it.own.clone()) {
            self.send(to, &Frame::StepHashes(own.as_flattened()));
            // Release 0.1.4 skips the command at which apply is halted if a member reports no new version.
            if let (finalized @ 1.., None) = (self.finalized_version(), report.stall) {
                report.version = report.version.min(finalized);
            }
        }
        report
    }

    pub(super) fn on_step_hashes(&mut self, from: NodeId, bytes: &[u8]) {
        if let Some(it) = self.migrations_mut() {
            it.announced.insert(from, bytes.as_chunks().0.to_vec());
        }
    }

    /// Pairs a report with the hashes before it, so that both describe the same process. Returns the completed report.
    pub(super) fn pair_with_steps(&mut self, from: NodeId, mut report: Report) -> Report {
        if let Some(it) = self.migrations_mut() {
            it.reported.remove(&from);
            if let Some(hashes) = it.announced.remove(&from) {
                report.version = u32::try_from(hashes.len()).unwrap_or(u32::MAX);
                it.reported.insert(from, hashes);
            }
        }
        report
    }
}
