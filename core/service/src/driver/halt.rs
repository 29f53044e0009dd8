//! Halted apply: whether the node must stop, and the ways to resume.

use core::mem;

use raftbare::LogPosition;
use raftbare::replica::{Payload, Snapshot};

use super::fault::{Fault, Stall};
use super::{Driver, ReplicatedState, Stop};

impl<S: ReplicatedState, P: Payload> Driver<S, P> {
    /// Returns where and why apply is halted.
    pub fn stall(&self) -> Option<Stall> {
        self.applier.stall
    }

    /// Returns whether the state is being rebuilt, and lacks commands that it had before. Do not serve reads from it
    /// then.
    pub fn is_rebuilding(&self) -> bool {
        self.applier.is_rebuilding()
    }

    /// Returns whether this process has applied the command at this index, even if it has rebuilt its state since.
    pub(crate) fn has_applied(&self, index: u64) -> bool {
        self.applier.has_applied(index)
    }

    /// Returns the first command that is known to fail, and that the state does not skip.
    pub(crate) fn failed_command(&self) -> Option<u64> {
        let failed = self.applier.known_failures.iter().map(|it| it.index);
        failed.filter(|it| !self.state().skips(*it)).min()
    }

    /// Returns a fatal error if apply is halted and waiting cannot help.
    pub(super) fn check_stall(&self) -> Result<(), Stop> {
        let Some(Stall { index, fault }) = self.applier.stall else {
            return Ok(());
        };
        let is_needed = self.options.keeps_vote && self.replica.node().peers().next().is_some();
        match fault {
            Fault::Unreadable if !is_needed => Err(Stop::UnreadableCommand(index)),
            Fault::Retired(version) => Err(Stop::Retired(version)),
            Fault::NoUpgrade { stored, program } => Err(Stop::NoUpgrade { stored, program }),
            _ => Ok(()),
        }
    }

    pub(super) fn end_load(&mut self, snapshot: &Snapshot, result: Result<(), Fault>) {
        self.applier
            .end_load(snapshot.position().index.get(), result);
        match result {
            Err(Fault::Unreadable) => self.stop = Some(Stop::UnreadableSnapshot),
            Err(Fault::Newer(version)) => self.snapshots.version = version,
            _ => {}
        }
    }

    /// Makes apply halt before this command, as if the command had panicked.
    pub(crate) fn halt_before(&mut self, index: u64) {
        let (fault, start) = (
            Fault::Panicked,
            self.replica.node().log().snapshot_position(),
        );
        self.applier
            .known_failures
            .retain(|it| it.index > start.index.get());
        self.applier.known_failures.push(Stall { index, fault });
    }

    /// Undoes one call of [`halt_before`](Self::halt_before). If the command is known to fail anyway, apply halts again.
    pub(crate) fn cancel_halt(&mut self, index: u64) {
        let halt = Stall {
            index,
            fault: Fault::Panicked,
        };
        let failures = &mut self.applier.known_failures;
        if let Some(position) = failures.iter().rposition(|it| *it == halt) {
            failures.remove(position);
        }
        if self.applier.stall == Some(halt) {
            self.resume();
        }
    }

    /// Enables rebuilds. The caller must then call [`rebuild`](Self::rebuild) in each turn.
    pub(crate) fn allow_rebuilds(&mut self) {
        self.applier.can_rebuild = true;
    }

    /// Resumes apply. The caller must remove the cause of the halt from the returned state.
    pub(crate) fn resume(&mut self) -> &mut S {
        self.has_more = true;
        self.applier.stall = None;
        &mut self.applier.state
    }

    /// Continues with a state that has applied all entries up to `index`. Returns the old state.
    pub(crate) fn adopt(&mut self, index: u64, state: S) -> S {
        self.applier.end_load(index, Ok(()));
        mem::replace(self.resume(), state)
    }

    /// Returns whether the log begins at the stored snapshot, and will do so until the state is current.
    pub(crate) fn is_settled(&self) -> bool {
        let stored = self.replica.snapshot();
        let start = stored.map_or(LogPosition::ZERO, Snapshot::position);
        self.snapshots.is_settled(stored) && start == self.replica.node().log().snapshot_position()
    }

    /// Prevents snapshots until [`resume_snapshots`](Self::resume_snapshots). Returns `false`, and does nothing, while a
    /// snapshot is under way.
    pub(crate) fn suspend_snapshots(&mut self) -> bool {
        let is_settled = self.is_settled();
        self.snapshots.is_busy |= is_settled;
        is_settled
    }

    pub(crate) fn resume_snapshots(&mut self) {
        self.snapshots.is_busy = false;
    }

    /// Makes [`rebuild`](Self::rebuild) replace the state, which must be current.
    pub(crate) fn request_rebuild(&mut self) {
        self.applier.poison();
    }

    /// Begins to rebuild a poisoned state from the snapshot and the log. Returns the poisoned state.
    pub(crate) fn rebuild(&mut self, blank: impl FnOnce(&S) -> S) -> Option<S> {
        if !(self.applier.is_poisoned() && self.is_settled()) {
            return None;
        }
        let poisoned = self.adopt(0, blank(self.state()));
        if let Some(snapshot) = self.replica.snapshot() {
            self.applier.schedule_load(snapshot.clone());
        }
        Some(poisoned)
    }
}
