//! [`Planted`]: faults of the product that the checks must find.

use raftbare_server::doctor::{Condition, Diagnosis};
use raftbare_service::engine::{Maintenance, PoisonRecovery};

use super::world::World;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Planted {
    /// Of two clusters, the doctor keeps the one to which it is connected.
    WipeTheOtherSide,
    /// A restarted node claims that it has never applied the commands in its log.
    SkipWithoutEvidence,
    /// A witness confirms its dismissal, but goes on serving the leader that has its grant.
    GrantOutlivesRecover,
}

impl World {
    pub(super) fn plant_in_diagnosis(&self, diagnosis: &mut Diagnosis) {
        if self.planted == Some(Planted::WipeTheOtherSide) && !diagnosis.clusters.is_empty() {
            diagnosis
                .steps
                .retain_mut(|it| it.only_if.take() != Some(Condition::Unwanted { cluster: 0 }));
        }
    }

    pub(super) fn plant_in_process(&mut self, id: u64) {
        if self.planted == Some(Planted::SkipWithoutEvidence) {
            let process = self.cluster.process(id);
            let last = process
                .engine
                .replica()
                .node()
                .log()
                .last_position()
                .index
                .get();
            let recovery = PoisonRecovery::new(&mut process.engine, &[])
                .with_never_applied((1..=last).collect());
            *process.control().maintenance_mut() = Maintenance::new(recovery);
        }
    }

    pub(super) fn keeps_planted_grant(&self) -> bool {
        self.planted == Some(Planted::GrantOutlivesRecover)
            && self.cluster.board.record().alone.is_some()
    }
}
