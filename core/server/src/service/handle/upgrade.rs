//! Ends the hold of an upgrade.

use std::time::{Duration, Instant};

use tokio::time::sleep;

use super::NodeHandle;
use crate::inbox::VisitContext;
use crate::{Action, Error, Finding};

const POLL: Duration = Duration::from_millis(20);

impl NodeHandle {
    /// See [`Service::finalize_upgrade`](crate::Service::finalize_upgrade).
    pub(crate) async fn finalize_upgrade(&self) -> Result<u32, Error> {
        self.read_barrier().await?;
        let end = Instant::now().checked_add(self.timeout);
        let cannot = |reason: &str| format!("cannot finalize the upgrade, because {reason}");
        let status = self.status();
        let diverged = status
            .findings()
            .into_iter()
            .find(|it| it.remedy.action == Action::Resync);
        if let Some(Finding { fact, .. }) = diverged.filter(|_| status.is_upgrade_held) {
            let fact = format!("{fact}. The new binary can be the cause");
            return Err(Error::Invalid(cannot(
                &Action::RunDoctor.here().after(fact),
            )));
        }
        let order = move |it: VisitContext<'_>| {
            let is_done = it.engine.finalize_upgrade(it.now_ms);
            is_done.map_err(|it| cannot(&it.to_string()))
        };
        while !self.on_node(order).await? {
            if end.is_some_and(|it| it <= Instant::now()) {
                let slow = self
                    .on_node(|it| Ok(it.engine.cancel_finalization()))
                    .await?;
                return Err(slow.map_or(Error::TimedOut, |id| {
                    Error::Invalid(cannot(&format!(
                        "node {id} is still applying the log: try again when it has caught up"
                    )))
                }));
            }
            sleep(POLL).await;
        }
        Ok(self.machine.version)
    }
}
