//! Takes a snapshot on request, and deletes the log that it replaces.
//!
//! A file of the log is deleted only as a whole. So the log first continues in a new file, and the snapshot then covers all
//! entries in the older files, even while writes go on.

use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use tokio::time::sleep;

use super::NodeHandle;
use crate::cluster::problem_table::Kind;
use crate::inbox::VisitContext;
use crate::storage::disk::Task;
use crate::{Error, Status};

const POLL: Duration = Duration::from_millis(10);
const CLOSES_WINDOW: &str = "this node takes no snapshot now, because the previous binary could not read it, and the new \
    version is not finalized: first finalize the upgrade, or roll it back";

enum Progress {
    /// The stored snapshot, which has this index, covers the entries.
    Done(u64),
    /// A snapshot is being written. That time grows with the state, so no timeout applies.
    Saving,
    Waiting,
}

impl NodeHandle {
    /// See [`Service::take_snapshot`](crate::Service::take_snapshot).
    pub(crate) async fn take_snapshot(&self) -> Result<u64, Error> {
        self.read_barrier().await?;
        let last = self.purge().await?;
        let mut waits_since = Instant::now();
        loop {
            check_state(&self.status())?;
            match self.on_node(move |node| advance(node, last)).await? {
                Progress::Done(index) => return self.purge().await.map(|_| index),
                Progress::Saving => waits_since = Instant::now(),
                Progress::Waiting if waits_since.elapsed() >= self.timeout => {
                    return Err(self.timed_out());
                }
                Progress::Waiting => {}
            }
            sleep(POLL).await;
        }
    }

    /// Purges the store. Returns the last index that its older files can have.
    async fn purge(&self) -> Result<u64, Error> {
        let (done, is_done) = oneshot::channel();
        let begin = |node: VisitContext<'_>| {
            node.disk.begin(Task::Purge(done));
            Ok(node.engine.replica().node().log().last_position().index)
        };
        let last = self.on_node(begin).await?;
        match is_done.await {
            Ok(()) => Ok(last.get()),
            Err(_) => Err(Error::Stopped(self.stopped().await)),
        }
    }
}

/// Requests a snapshot with the entries up to `last`, as soon as they are applied.
#[expect(clippy::needless_pass_by_value, reason = "a visit owns its context")]
fn advance(node: VisitContext<'_>, last: u64) -> Result<Progress, String> {
    let log = node.engine.replica().node().log();
    // A new leader can have truncated the log.
    let last = last.min(log.last_position().index.get());
    let stored = log.snapshot_position().index.get();
    if node.engine.is_saving_snapshot() {
        return Ok(Progress::Saving);
    }
    if stored >= last {
        return Ok(Progress::Done(stored));
    }
    if node.engine.snapshot_closes_rollback_window() {
        return Err(CLOSES_WINDOW.into());
    }
    if node.engine.applied() >= last {
        node.engine.save_soon();
    }
    Ok(Progress::Waiting)
}

/// Fails if the node keeps its log, because a restart could not read a snapshot.
fn check_state(status: &Status) -> Result<(), Error> {
    let mut findings = status.findings().into_iter();
    let defect =
        findings.find(|it| matches!(it.known_kind(), Kind::StateUnreadable | Kind::LogFull));
    defect.map_or(Ok(()), |it| Err(Error::Invalid(it.to_string())))
}
