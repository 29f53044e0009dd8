//! A host's part in the consistency check: the stored verdict, checksums when writes end, and resyncs.

use raftbare::NodeId;
use raftbare_service::RawMachine;
use raftbare_service::control_plane::ControlPlane;
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::{Checksum, ConsistencyCheck, Replicated, ResyncError};

use super::{BINARY, Cluster, Config, Disk, Process, bytes_of, digest, snapshot_of};

/// As on servers, writes count as ended after this long.
const IDLE_MS: u64 = 1_000;

impl<M: RawMachine + Default> Process<M> {
    pub(super) fn check(&self) -> Option<&ConsistencyCheck> {
        self.control.as_ref().map(ControlPlane::consistency_check)
    }

    /// Returns whether this node knows that it has diverged from the majority.
    pub fn has_diverged(&self) -> bool {
        self.check().is_some_and(|it| it.diverged_at().is_some())
    }

    /// Returns whether a server would refuse writes, linearizable reads and backups.
    pub fn is_quarantined(&self) -> bool {
        self.check().is_some_and(ConsistencyCheck::is_quarantined)
    }

    /// Begins a resync from the majority, or from this node. Its result appears in `resync_result`.
    pub fn resync(&mut self, from: Option<u64>) -> Result<(), ResyncError> {
        self.resync_result = None;
        let control = self.control.as_mut().expect("a resync needs it");
        control.consistency_check_mut().begin_resync(
            &self.engine,
            from.map(NodeId::new),
            self.now_ms,
        )
    }

    pub(super) fn withhold_snapshot(&mut self) -> bool {
        (self.control.as_mut()).is_some_and(|it| it.consistency_check_mut().withhold_snapshot())
    }

    pub(super) fn step_check(&mut self, config: &Config, disk: &mut Disk) {
        let (Some(control), Some(copy)) = (&mut self.control, &self.copy) else {
            return;
        };
        let check = control.consistency_check_mut();
        if config.has_checksums && check.poll_idle(&self.engine, IDLE_MS, self.now_ms) {
            let index = copy.index;
            let value = digest(&bytes_of(&copy.state)) as u32;
            check.record_idle(&self.engine, Checksum { index, value });
        }
        // While the node has diverged, the disk keeps the first index at which that was found.
        if check.diverged_at().is_none() || disk.diverged_at.is_none() {
            disk.diverged_at = check.diverged_at();
        }
        disk.is_copied = check.has_unconfirmed_copy();
        if let Some(result) = check.take_resync_result() {
            self.resync_result = Some(result);
        }
    }
}

impl<M: RawMachine + Default> Cluster<M> {
    /// Gives a node the state of its donor, if a resync waits for that. The transfer takes no time.
    pub(super) fn copy_for_resync(&mut self, id: u64) -> Option<()> {
        let donor = self.running(id)?.check()?.resync_donor()?;
        BINARY.set(
            self.hosts
                .get(&donor.get())
                .map(|it| it.config.binary)
                .unwrap_or_default(),
        );
        let donor = self
            .donor(donor.get(), id)
            .filter(|it| it.engine.is_current());
        let donated = donor.map(|it| (it.engine.applied(), snapshot_of(it.engine.replicated())));
        let host = self.hosts.get_mut(&id)?;
        BINARY.set(host.config.binary);
        let process = host.process.as_mut()?;
        let engine = &mut process.engine;
        let mut state = Replicated::default();
        let check = process.control.as_mut()?.consistency_check_mut();
        match donated {
            // The donor is ahead: try again when this node's log has caught up.
            Some((index, _)) if index > engine.replica().delivered_index().get() => {}
            Some((index, bytes)) if engine.can_resync_at(index) && state.load(&bytes).is_ok() => {
                process.copy.as_mut()?.load(index, &bytes);
                let replaced = engine.continue_at(index, state);
                host.disk.set_aside.push(bytes_of(&replaced));
                check.on_resynced(engine, false);
            }
            _ => {
                check.cancel_resync(engine);
                process.resync_result = Some(Err(ResyncError::NoDonor));
            }
        }
        Some(())
    }
}
