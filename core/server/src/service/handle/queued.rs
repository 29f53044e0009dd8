//! Calls that wait for a permit, because the node has as many calls as it takes.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::NodeHandle;
use crate::Error;
use crate::inbox::InboxSender;
use crate::util::background::in_background;
use crate::util::budget::charge_result;
use crate::util::queue_limit::{Permit, QueueLimit};
use crate::util::tasks::{Task, task};

/// Sends a call to the node.
type Submit = Box<dyn FnOnce(&InboxSender, Permit) + Send>;

impl NodeHandle {
    /// Waits for a permit, submits a call, and returns the time that has passed. After [`Error::Busy`], it is never submitted.
    ///
    /// A task waits, because a call gets its permit even while its caller does not poll it, and would then keep the permit.
    pub(super) fn submit_in_turn(
        &self,
        limit: &QueueLimit,
        len: usize,
        submit: Submit,
    ) -> Task<Result<Duration, Error>> {
        let (limit, inbox, patience) = (limit.clone(), self.inbox.clone(), self.timeout);
        let started = Instant::now();
        let work = task(async move {
            let permit = timeout(patience, limit.take(len)).await;
            submit(&inbox, permit.map_err(|_| Error::Busy)?);
            Ok(started.elapsed())
        });
        task(async {
            let waited = in_background(work).await;
            // A submitted call is charged with its answer.
            if waited.is_err() {
                charge_result().await;
            }
            waited
        })
    }
}
