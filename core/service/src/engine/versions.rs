//! Rolling upgrades: finalizes the version that all members run, and handles members whose apply is halted.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::{Payload, Problem};

use super::finalization::Gate;
use super::frame::Frame;
use super::migrations::{Finalization, StepCheck};
use super::reports::Report;
use super::{Engine, Error};
use crate::driver::{Fault, Stall};
use crate::raw::RawMachine;
use crate::state::entry::Entry;

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Returns where and why apply is halted.
    pub fn stall(&self) -> Option<Stall> {
        self.driver.stall()
    }

    /// Returns the problems with versions and with halted apply. The [replica](Self::replica) reports the problems of
    /// Raft.
    pub fn problems(&self) -> impl Iterator<Item = Problem> {
        let own = self.stall().map(|Stall { index, fault }| match fault {
            Fault::Newer(version) => Problem::Outdated { version },
            Fault::Panicked => Problem::CommandPanicked { index },
            Fault::NotSkipped(index) => Problem::CommandNotSkipped { index },
            _ => Problem::CommandUnreadable { index },
        });
        let stalled = self
            .reports
            .iter()
            .filter(|(_, report)| report.stall.is_some());
        let stalled = stalled.map(|(node, _)| Problem::MemberStalled { node });
        let version = self.own_version();
        let old = self
            .not_upgraded()
            .map(move |node| Problem::NotUpgraded { node, version });
        own.into_iter().chain(stalled).chain(old)
    }

    pub(crate) fn own_version(&self) -> u32 {
        *self.machine().versions_raw().end()
    }

    /// Returns the highest version that is known to be finalized, even if this node has not applied that entry yet.
    pub(super) fn finalized_version(&self) -> u32 {
        let reported = self.reports.iter().map(|(_, report)| report.finalized);
        reported.fold(self.replicated().version(), u32::max)
    }

    /// Returns the members that keep the cluster below the version of this binary.
    fn not_upgraded(&self) -> impl Iterator<Item = NodeId> {
        let own = self.own_version();
        let waits = own > self.finalized_version() && self.driver.is_current();
        self.replica().servers().filter(move |id| {
            let report = self.reports.of(*id);
            waits && report.map_or(self.reports.has_waited(), |report| report.version < own)
        })
    }

    /// Returns the version that must be finalized before this command enters the log.
    pub(super) fn version_for(&self, command: &[u8]) -> u32 {
        match self.own_version() > self.replicated().version() {
            true => self.machine().needs_raw(command).min(self.own_version()),
            false => 0,
        }
    }

    /// Returns [`Error::Outdated`] if this node needs a newer binary to apply the log.
    pub fn check_version(&self) -> Result<(), Error> {
        match self.stall().map(|stall| stall.fault) {
            Some(Fault::Newer(_) | Fault::Unreadable) => Err(Error::Outdated),
            _ => Ok(()),
        }
    }

    /// Returns whether this leader accepts commands. A leader waits for a finalization that is under way, so that a new
    /// cluster begins with the version of its binaries.
    pub(crate) fn takes_commands(&self) -> bool {
        let version = self.version_in_log();
        let versions = self.machine().versions_raw();
        let is_settled = || {
            version >= *versions.end()
                || self.gate == Gate::CatchingUp
                || self.step_check() == StepCheck::Running
                || self.is_version_blocked()
        };
        let is_draining =
            self.finalization() == Finalization::Draining || self.gate == Gate::Draining;
        self.driver.is_current_or_paused()
            && version >= *versions.start()
            && !is_draining
            && is_settled()
    }

    /// Returns whether the version of this binary cannot be finalized for now.
    fn is_version_blocked(&self) -> bool {
        self.finalization() == Finalization::Blocked
            || self.gate == Gate::Blocked
            || self.not_upgraded().next().is_some()
    }

    pub(super) fn finalization(&self) -> Finalization {
        let migrations = self.migrations();
        migrations.map_or(Finalization::Idle, |migrations| migrations.finalization)
    }

    /// Returns the version in which the next entry of this leader will be applied.
    pub(super) fn version_in_log(&self) -> u32 {
        let (term, proposed) = self.proposed;
        let is_own = term == self.replica().node().current_term();
        self.finalized_version()
            .max(if is_own { proposed } else { 0 })
    }

    /// Polls for the reports that this node needs, and acts on the reports that it has.
    pub(super) fn exchange_reports(&mut self, now_ms: u64) {
        let is_ahead = self.own_version() > self.replicated().version();
        let is_needed = is_ahead
            || self.stall().is_some()
            || self
                .migrations()
                .is_some_and(|migrations| migrations.wants_reports);
        if self
            .reports
            .must_poll(self.driver.replica().node(), is_needed, now_ms)
        {
            self.report_to_all(true);
        }
        if let Some(stall) = self.stall() {
            self.transfer_leadership_if_behind(stall);
        } else if is_ahead {
            if self.migrations().is_none() && self.gate == Gate::Open {
                self.finalize_common_version(now_ms);
            }
            if self.is_version_blocked() {
                self.requests
                    .reject_above(self.finalized_version(), &mut self.responses);
            }
        }
    }

    /// Returns the highest version that all members run.
    pub(super) fn common_version(&self) -> u32 {
        let versions = self
            .replica()
            .servers()
            .map(|id| self.reports.of(id).map_or(0, |report| report.version));
        versions.fold(self.own_version(), u32::min)
    }

    /// On the leader, proposes the highest version that all members run.
    pub(super) fn finalize_common_version(&mut self, now_ms: u64) {
        let node = self.replica().node();
        let version = self.common_version();
        let term = node.current_term();
        let time_ms = self.time_ms(now_ms);
        let is_due =
            self.is_leader() && self.driver.is_current() && version > self.version_in_log();
        if is_due
            && (Entry::Version { time_ms, version })
                .propose_at(self.date_in_version(version, time_ms), self.replica_mut())
                .is_some()
        {
            self.proposed = (term, version);
        }
    }

    /// Transfers the leadership from a halted leader to a voter that has applied the entry.
    fn transfer_leadership_if_behind(&mut self, stall: Stall) {
        let voters = &self.replica().node().config().voters;
        let next = self
            .reports
            .past(stall.index)
            .map(|(node, _)| node)
            .find(|id| voters.contains(id));
        if let Some(next) = next.filter(|_| self.is_leader()) {
            // The replica refuses while another transfer is under way.
            let _ = self.replica_mut().transfer_leadership(next);
        }
    }

    /// Returns whether all other members except witnesses have reported recently.
    pub(crate) fn has_all_reports(&self) -> bool {
        let mut servers = self.replica().servers();
        servers.all(|id| self.reports.of(id).is_some())
    }

    pub(crate) fn report_to_all(&mut self, wants_reply: bool) {
        let peers: Vec<_> = self.replica().servers().collect();
        peers
            .into_iter()
            .for_each(|id| self.report_to(id, wants_reply));
    }

    pub(super) fn report_to(&mut self, to: NodeId, wants_reply: bool) {
        self.announce_steps(to);
        let mut report = self.report();
        report.pack();
        self.send(
            to,
            &Frame::Report {
                report,
                wants_reply,
            },
        );
        if let index @ 1.. = report.never_applied {
            self.send(to, &Frame::NeverApplied { index });
        }
    }

    pub(crate) fn report(&self) -> Report {
        Report {
            version: self.own_version(),
            finalized: self.replicated().version(),
            applied: self.applied(),
            stall: self.stall(),
            skip_request: self.reports.skip_request,
            checksum: self.reports.checksum,
            never_applied: self.reports.never_applied,
            flags: self.reports.flags,
        }
    }
}
