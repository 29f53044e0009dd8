//! Finalizes an upgrade that `hold_upgrades` has kept open for a rollback.
//!
//! The *order* is this node's request that the leader finalize the upgrade. It expires, so the node renews it while it waits.

use std::time::{Duration, Instant};

use raftbare_service::engine::Obstacle;
use serde::Deserialize;
use tokio::time::sleep;

use super::NodeHandle;
use super::interrupt::connect;
use crate::admin::protocol::{NodeReport, REPORT_TIMEOUT, Request};
use crate::cluster::problem_table::Kind;
use crate::cluster::status::problem_kind::kind_of;
use crate::inbox::VisitContext;
use crate::util::tasks::task;
use crate::{Action, Error, Finding};

const POLL: Duration = Duration::from_millis(20);

/// How far the cluster is with the request to finalize. If an [`Obstacle`] prevents the upgrade, the result is an error instead.
enum Order {
    /// The upgrade is finalized.
    Done,
    /// The leader rehearses the steps, or a node runs them. That time grows with the data, so no timeout applies.
    Working,
    /// No node is known to work on the steps. The call fails if this lasts for its whole timeout.
    Waiting,
}

/// The part of another server's status that shows a migration.
#[derive(Deserialize)]
struct PeerStatus {
    version: u32,
    problems: Vec<Finding>,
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
            let is_overdue = waits_since.elapsed() >= self.timeout;
            let order = match self.renew_order().await? {
                Order::Waiting if is_overdue && self.machine.backend.has_database => {
                    self.ask_peers().await
                }
                order => order,
            };
            match order {
                Order::Done => return Ok(self.machine.version),
                Order::Working => waits_since = Instant::now(),
                Order::Waiting if is_overdue => break,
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
        let renew = |context: VisitContext<'_>| {
            let is_done = context.engine.finalize_upgrade(context.now_ms);
            Ok(is_done.map(|is_done| match is_done {
                true => Order::Done,
                false if context.engine.is_checking_steps() => Order::Working,
                false => Order::Waiting,
            }))
        };
        let is_working = || self.status().blockage().map(kind_of) == Some(Kind::LongWork);
        match self.on_node(renew).await {
            Err(Error::TimedOut) if is_working() => Ok(Order::Working),
            result => result?.map_err(|it| self.explain(it)),
        }
    }

    /// Looks for a server that runs the steps, or has just done so. The steps block that server's node thread, so this node's
    /// engine hears nothing from it. Its admin server still responds with the status.
    async fn ask_peers(&self) -> Order {
        let own = self.status();
        for member in own
            .members
            .iter()
            .filter(|it| it.id != own.id && !it.is_witness)
        {
            let Some(PeerStatus { version, problems }) = self.status_of(member.id).await else {
                continue;
            };
            if own.version < version && version == self.machine.version {
                return Order::Done;
            }
            if problems.iter().any(|it| it.known_kind() == Kind::LongWork) {
                return Order::Working;
            }
        }
        Order::Waiting
    }

    async fn status_of(&self, id: u64) -> Option<PeerStatus> {
        let peers = self.peers.clone();
        let ask = task(async move {
            let mut session = connect(&peers, id).await.ok()?;
            let report: NodeReport = session.request(Request::Node, REPORT_TIMEOUT).await.ok()?;
            serde_json::from_value(report.status?).ok()
        });
        self.peers.links.runtime().spawn(ask).await.ok()?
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
