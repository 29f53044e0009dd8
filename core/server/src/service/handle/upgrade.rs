//! Ends the hold of an upgrade.

use std::time::{Duration, Instant};

use raftbare_service::engine::Obstacle;
use tokio::time::sleep;

use super::NodeHandle;
use crate::cluster::problem_table::Kind;
use crate::inbox::VisitContext;
use crate::{Action, Error, Finding};

const POLL: Duration = Duration::from_millis(20);

impl NodeHandle {
    /// See [`Service::finalize_upgrade`](crate::Service::finalize_upgrade).
    pub(crate) async fn finalize_upgrade(&self) -> Result<u32, Error> {
        self.read_barrier().await?;
        let end = Instant::now().checked_add(self.timeout);
        let status = self.status();
        let diverged = status
            .findings()
            .into_iter()
            .find(|it| it.remedy.action == Action::Resync);
        if let Some(Finding { fact, .. }) = diverged.filter(|_| status.is_upgrade_held) {
            let fact = format!("{fact}. The new binary can be the cause");
            return Err(cannot(&Action::RunDoctor.here().after(fact)));
        }
        let order = |it: VisitContext<'_>| Ok(it.engine.finalize_upgrade(it.now_ms));
        while !self.on_node(order).await?.map_err(|it| self.explain(it))? {
            if end.is_some_and(|it| it <= Instant::now()) {
                let slow = self
                    .on_node(|it| Ok(it.engine.cancel_finalization()))
                    .await?;
                return Err(slow.map_or(Error::TimedOut, |id| {
                    cannot(&format!(
                        "node {id} is still applying the log: try again when it has caught up"
                    ))
                }));
            }
            sleep(POLL).await;
        }
        Ok(self.machine.version)
    }

    /// Adds the reason for a rejected step, if this node has one.
    fn explain(&self, obstacle: Obstacle) -> Error {
        let mut findings = self.status().findings().into_iter();
        match findings.find(|it| it.known_kind() == Kind::StepHeldBack) {
            Some(reason) if obstacle == Obstacle::StepRejected => {
                cannot(&format!("a new step of SCHEMA fails its checks: {reason}"))
            }
            _ => cannot(&obstacle.to_string()),
        }
    }
}

fn cannot(reason: &str) -> Error {
    Error::Invalid(format!("cannot finalize the upgrade, because {reason}"))
}
