//! [`RollbackWindow`]: keeps the snapshot of an upgraded node readable for the old binary, until the version is finalized.
//!
//! With [`downgrade`](crate::StateMachine::downgrade), snapshots keep the old format. Otherwise the node postpones them, and the
//! window closes when the log reaches its limit. A database needs neither, because its tables change only at the finalization.
//!
//! A node that gets past a command only by copying another member's state reports `replay_failed`. It holds the upgrade until it
//! has another binary, even against `finalize-upgrade`.

use raftbare::replica::{Payload, Problem, Trouble};

use super::Engine;
use super::reports::Flags;
use crate::driver::{ReplicatedState as _, Schedule};
use crate::raw::RawMachine;

/// From this share of the log's limit on, in percent, the node warns, or takes a snapshot in the old format.
const WARNING_PERCENT: u64 = 50;

/// The time during which an upgraded node can return to the old binary.
#[derive(Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct RollbackWindow {
    /// The finalized version for which `downgrade` was tried, with the last result.
    downgrade: Option<(u32, Downgrade)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
enum Downgrade {
    Missing,
    Works,
    Fails,
}

impl RollbackWindow {
    /// Half of the window is used.
    pub const CLOSING: Trouble = Trouble::new(
        "has filled half of the log that it keeps for a rollback, and will then take a snapshot that the old binary cannot read. If you want to roll back, do so now",
    );
    /// The node's snapshot has a version that is not finalized.
    pub const CLOSED: Trouble = Trouble::new(
        "has a snapshot that the old binary cannot read, although the new version is not finalized",
    );
    /// `downgrade` has returned `None`, has panicked, or has lost data.
    pub const DOWNGRADE_FAILED: Trouble = Trouble::new(
        "cannot store its state in the old format, because `downgrade` fails or loses data",
    );
    /// The node is past a command only with the state of another member.
    pub const REPLAY_FAILED: Trouble = Trouble::new(
        "holds the upgrade, because its new binary has failed at a command that another member has applied",
    );
}

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Returns how much of the rollback window is used, in percent. 100 means that the old binary cannot read this node's
    /// snapshot, although the new version is not finalized. It is 0 while the node postpones no snapshot.
    pub fn rollback_window_used(&self) -> u64 {
        if !self.has_rollback_window() {
            0
        } else if self.snapshot_version() > self.finalized_version() {
            100
        } else if self.downgrade() == Some(Downgrade::Works) {
            0
        } else {
            self.driver.log_used_percent().min(99)
        }
    }

    /// Returns the problems that are constants of [`RollbackWindow`].
    pub fn rollback_problems(&self) -> impl Iterator<Item = Problem> {
        let window = match self.rollback_window_used() {
            ..WARNING_PERCENT => None,
            100.. => Some(RollbackWindow::CLOSED),
            _ => Some(RollbackWindow::CLOSING),
        };
        let fails = self.has_rollback_window() && self.downgrade() == Some(Downgrade::Fails);
        let failed = self.driver.failed_command();
        let has_adopted =
            self.runs_new_binary() && failed.is_some_and(|index| index <= self.applied());
        let node = self.replica().node().id();
        (window.into_iter())
            .chain(fails.then_some(RollbackWindow::DOWNGRADE_FAILED))
            .chain(has_adopted.then_some(RollbackWindow::REPLAY_FAILED))
            .map(move |trouble| Problem::Troubled { node, trouble })
    }

    /// Records that the runtime has encoded the state in this [version](super::version_in_snapshot), after it has tried
    /// [`Replicated::downgraded`](super::Replicated::downgraded).
    pub fn on_state_encoded(&mut self, version: u32) {
        if let Some((finalized, result)) = &mut self.upgrade_mut().window.downgrade {
            if version == *finalized {
                *result = Downgrade::Works;
            } else if version > *finalized && *result == Downgrade::Works {
                *result = Downgrade::Fails;
            }
        }
    }

    /// Like [`on_state_encoded`](Self::on_state_encoded), for a [`Job::SaveCopy`](super::Job::SaveCopy). Returns `false` if
    /// the snapshot would close the rollback window early: then report [`Done::NotSaved`](super::Done::NotSaved).
    pub fn accept_snapshot(&mut self, version: u32) -> bool {
        let needed = self.snapshot_version().max(self.replicated().version());
        if self.upgrade.is_some() {
            self.on_state_encoded(version);
        }
        self.driver
            .accept_snapshot(version, version <= needed || self.migrations().is_some())
    }

    /// Decides whether snapshots wait. Call this before each turn.
    pub(crate) fn step_rollback_window(&mut self)
    where
        M: Default,
    {
        if self.has_rollback_window() && self.downgrade().is_none() {
            let version = self.replicated().version();
            self.upgrade_mut().window.downgrade = Some((version, self.probe_downgrade(version)));
        }
        let works = self.downgrade() == Some(Downgrade::Works);
        self.reports.flags.set(Flags::CAN_DOWNGRADE, works);
        let schedule = match self.postpones_snapshots() {
            true => Schedule::Postponed,
            false => Schedule::Usual,
        };
        self.driver.set_schedule(schedule);
        // If `downgrade` fails on the real state, half of the window must be left.
        if works && self.driver.is_settled() && self.driver.log_used_percent() >= WARNING_PERCENT {
            self.driver.force_snapshot();
        }
    }

    /// Returns whether the old binary could read this node's stored snapshot, but not a new one. Such a snapshot is postponed.
    pub fn snapshot_closes_rollback_window(&self) -> bool {
        self.replicated().is_ahead() && self.postpones_snapshots()
    }

    /// Returns whether this node postpones snapshots, if its version is not finalized.
    fn postpones_snapshots(&self) -> bool {
        self.migrations().is_none()
            && self.downgrade() != Some(Downgrade::Works)
            && self.snapshot_version() < self.own_version()
    }

    /// Finds out with the initial state, which is cheap, whether the state machine implements `downgrade`.
    fn probe_downgrade(&self, version: u32) -> Downgrade
    where
        M: Default,
    {
        let options = self.driver.options();
        if !options.has_copy {
            return Downgrade::Missing;
        }
        let mut result = Downgrade::Fails;
        options.guard.unwrap_or(|_, probe| probe())(0, &mut || {
            let bytes = M::default().downgrade_raw(version);
            result = bytes.map_or(Downgrade::Missing, |_| Downgrade::Works);
        });
        result
    }

    fn has_rollback_window(&self) -> bool {
        self.migrations().is_none() && self.runs_new_binary()
    }

    /// Returns whether this node applies the log with a version or a format that is not finalized.
    fn runs_new_binary(&self) -> bool {
        self.is_upgrade_pending()
            && self.is_version_in_use()
            && self.stall().is_none()
            && !self.is_rebuilding()
    }

    fn downgrade(&self) -> Option<Downgrade> {
        let (version, result) = self.upgrade.as_ref()?.window.downgrade?;
        (version == self.replicated().version()).then_some(result)
    }

    fn snapshot_version(&self) -> u32 {
        self.driver.snapshot_version().min(self.own_version())
    }
}
