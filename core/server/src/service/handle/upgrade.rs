//! Ends the hold of an upgrade.

use std::time::{Duration, Instant};

use raftbare_service::engine::Obstacle;
use tokio::time::sleep;

use super::NodeHandle;
use crate::cluster::problem_table::Kind;
use crate::cluster::status::problem_kind::kind_of;
use crate::inbox::VisitContext;
use crate::{Action, Error, Finding};

const POLL: Duration = Duration::from_millis(20);

/// The state of an order that has met no obstacle.
enum Order {
    Done,
    /// The leader rehearses the steps, or this node runs them. That time grows with the data, so no timeout applies.
    Working,
    Waiting,
}

impl NodeHandle {
    /// See [`Service::finalize_upgrade`](crate::Service::finalize_upgrade).
    pub(crate) async fn finalize_upgrade(&self) -> Result<u32, Error> {
        self.read_barrier().await?;
        let status = self.status();
        let diverged = status
            .findings()
            .into_iter()
            .find(|it| it.remedy.action == Action::Resync);
        if let Some(Finding { fact, .. }) = diverged.filter(|_| status.is_upgrade_held) {
            let fact = format!("{fact}. The new binary can be the cause");
            return Err(cannot(&Action::RunDoctor.here().after(fact)));
        }
        let mut waits_since = Instant::now();
        loop {
            match self.renew_order().await? {
                Order::Done => return Ok(self.machine.version),
                Order::Working => waits_since = Instant::now(),
                Order::Waiting if waits_since.elapsed() >= self.timeout => break,
                Order::Waiting => {}
            }
            sleep(POLL).await;
        }
        let slow = self.on_node(|it| Ok(it.engine.cancel_finalization()));
        Err(slow.await?.map_or(Error::TimedOut, |id| {
            cannot(&format!(
                "node {id} is still applying the log: try again when it has caught up"
            ))
        }))
    }

    async fn renew_order(&self) -> Result<Order, Error> {
        let renew = |it: VisitContext<'_>| {
            let is_done = it.engine.finalize_upgrade(it.now_ms);
            Ok(is_done.map(|is_done| match is_done {
                true => Order::Done,
                false if it.engine.is_checking_steps() => Order::Working,
                false => Order::Waiting,
            }))
        };
        let is_working = || self.status().blockage().map(kind_of) == Some(Kind::LongWork);
        match self.on_node(renew).await {
            Err(Error::TimedOut) if is_working() => Ok(Order::Working),
            result => result?.map_err(|it| self.explain(it)),
        }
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
