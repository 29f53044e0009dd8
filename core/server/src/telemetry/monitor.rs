//! [`Monitor`]: the probes, metrics and status of a node, from before its start until after its stop.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raftbare_service::control_plane::Timing;
use tokio::sync::{Semaphore, oneshot, watch};
use tokio::time::timeout;

use super::metrics::{RequestTimes, render_status, render_stopped};
use crate::admin::protocol::MAX_READ_TIMEOUT;
use crate::cluster::problem_table::HUNG;
use crate::cluster::problems::exclusion;
use crate::inbox::{Inquiry, ReadProbe};
use crate::util::lock::lock;
use crate::{Finding, Problem, Status};

/// A node that needs longer for a linearizable read does not serve. An ordinary election is shorter.
const READ_TIMEOUT_MS: u64 = 2_000;
/// The most reads that readiness probes have in flight.
pub(crate) const MAX_PROBES: usize = 64;
const SHUTTING_DOWN: &str = "the node is shutting down";

/// The probes, metrics and status of a node, for your own HTTP server.
///
/// Take it from [`Builder::monitor`](crate::Builder::monitor), and it already answers while `start` waits. It also answers
/// while `apply` hangs. Clones are cheap, and do not keep the node running.
///
/// The probes tell these states apart:
///
/// | The node | Live | Ready | Problem |
/// |---|---|---|---|
/// | waits for peers or a quorum | yes | no | the reason |
/// | opens its store, loads a snapshot, or catches up | yes | no | |
/// | works through many slow commands, as in a replay, or migrates or replaces its SQLite database | yes | no | `long_work` |
/// | has diverged from the majority | yes | unless it is quarantined | `diverged`, `quarantined` |
/// | is at its limit of client connections | yes | yes | `too_many_clients` |
/// | shuts down, or lets the application of `cli` finish its requests | yes | no | |
/// | has spent over 3 s in one command, read or log call | no | no | `hung` |
///
/// While a node waits for its store or is blocked, it exports only its role, term, leader, voters, critical members, problems
/// and request latency. After the node has stopped, the metrics have `raftbare_running 0`.
#[doc(alias("health", "healthz", "probe"))]
#[derive(Clone)]
pub struct Monitor {
    /// The channel closes when the node has stopped, or its start has failed.
    pub(crate) status: watch::Receiver<Status>,
    shared: Arc<Shared>,
}

/// Sends an inquiry to the node's thread.
type Inbox = Box<dyn Fn(Inquiry) + Send>;

struct Shared {
    /// `None` until the node has opened its store.
    inbox: Mutex<Option<Inbox>>,
    /// Why `start` still waits, although the node has a store.
    wait: Mutex<Option<Problem>>,
    /// Whether `start` has yet to make sure that no listed peer has another cluster.
    awaits_peers: watch::Sender<bool>,
    /// Whether the process will stop the node, which still serves until then. It is never reset.
    is_draining: AtomicBool,
    timing: Mutex<Timing>,
    probe_limit: Arc<Semaphore>,
    request_times: RequestTimes,
}

impl Monitor {
    pub(crate) fn new(status: watch::Receiver<Status>) -> Self {
        let shared = Arc::new(Shared {
            inbox: Mutex::new(None),
            wait: Mutex::new(None),
            awaits_peers: watch::Sender::new(false),
            is_draining: AtomicBool::new(false),
            timing: Mutex::new(Timing::DEFAULT),
            probe_limit: Arc::new(Semaphore::new(MAX_PROBES)),
            request_times: RequestTimes::new(),
        });
        Self { status, shared }
    }

    /// Fails if the node has stopped, or if one call has blocked its thread for three seconds and still does.
    ///
    /// A node is live while it waits for peers or a quorum, loads a snapshot, replays its log or migrates its database.
    /// **One slow command looks like a hang,** and a restart applies that command again. So restart a node only after this
    /// call has failed for longer than your slowest command takes.
    #[doc(alias("livez", "liveness"))]
    pub fn live(&self) -> Result<(), Unhealthy> {
        if self.has_stopped() {
            return Err(Unhealthy::new("the node has stopped", []));
        }
        match self.status.borrow().blockage() {
            Some(it @ Problem::Troubled { trouble: HUNG, .. }) => {
                Err(Unhealthy::new(Finding::of(it), []))
            }
            _ => Ok(()),
        }
    }

    /// Succeeds if the node is a voter, and completes a linearizable read within two seconds. It then reaches a quorum, and
    /// has applied every write that was acknowledged before this call.
    ///
    /// A node that stays over a second behind the commits is not ready. The loss of another member does not matter while a
    /// quorum remains: see [`Status::fault_tolerance`] for that. Both times grow with the
    /// [election timeout](crate::Builder::election_timeout).
    #[doc(alias("readyz", "readiness"))]
    pub async fn ready(&self) -> Result<(), Unhealthy> {
        self.check_status()?;
        let probe = async {
            // The leader's next report may say that this node has caught up.
            self.status
                .clone()
                .wait_for(|it| !it.is_lagging)
                .await
                .ok()?;
            self.read().await
        };
        let reason = match timeout(self.read_timeout(), probe).await {
            Ok(Some(true)) => return Ok(()),
            Ok(None) => SHUTTING_DOWN,
            Err(_) if self.status.borrow().is_lagging => {
                "the node is catching up: it has lacked committed writes for over a second"
            }
            Ok(Some(false)) | Err(_) => {
                "the node cannot complete a linearizable read: it is busy, is catching up, or reaches no quorum"
            }
        };
        self.check_status()?;
        Err(Unhealthy::new(reason, self.status().problems))
    }

    /// Returns the metrics in the text format of Prometheus: see [`Service::metrics`](crate::Service::metrics).
    pub async fn metrics(&self) -> String {
        let mut status = self.status.clone();
        let from_node = async {
            let (sender, metrics) = oneshot::channel();
            self.send(Inquiry::Metrics(sender));
            metrics.await.ok()
        };
        let metrics = tokio::select! {
            // In this order, inquiries do not pile up in the inbox of a blocked node.
            biased;
            _ = status.wait_for(|it| it.blockage().is_some()) => None,
            metrics = from_node => metrics,
        };
        match self.has_stopped() {
            true => render_stopped(),
            false => {
                metrics.unwrap_or_else(|| render_status(&self.status()))
                    + &self.request_times().render()
            }
        }
    }

    /// Returns the current status.
    #[must_use]
    pub fn status(&self) -> Status {
        self.status.borrow().clone()
    }

    /// Watches the status for changes.
    #[doc(alias = "subscribe")]
    pub fn watch_status(&self) -> StatusChanges {
        let mut status = self.status.clone();
        status.mark_changed();
        StatusChanges(status)
    }

    /// Connects this monitor to a node whose event loop is about to run.
    pub(crate) fn attach(&self, inbox: Inbox) {
        *lock(&self.shared.inbox) = Some(inbox);
    }

    pub(crate) fn set_timing(&self, timing: Timing) {
        *lock(&self.shared.timing) = timing;
    }

    /// Returns how long a probe or a report waits for its linearizable read.
    pub(crate) fn read_timeout(&self) -> Duration {
        let timeout_ms = lock(&self.shared.timing).stretch(READ_TIMEOUT_MS);
        Duration::from_millis(timeout_ms).min(MAX_READ_TIMEOUT)
    }

    pub(crate) fn begin_drain(&self) {
        self.shared.is_draining.store(true, Relaxed);
    }

    pub(crate) fn is_draining(&self) -> bool {
        self.shared.is_draining.load(Relaxed)
    }

    pub(crate) fn set_wait(&self, reason: Option<Problem>) {
        *lock(&self.shared.wait) = reason;
    }

    pub(crate) fn set_awaits_peers(&self, awaits: bool) {
        self.shared.awaits_peers.send_replace(awaits);
    }

    /// Returns whether this node can commit without its peers, and may be a restored copy of their cluster. It must then serve
    /// no client. A node whose status has no members yet counts, too.
    pub(crate) fn may_be_second_cluster(&self) -> bool {
        let is_alone = |it: &Status| it.members.is_empty() || it.is_only_server();
        let awaits_peers = *self.shared.awaits_peers.borrow();
        awaits_peers && is_alone(&self.status.borrow())
    }

    /// Waits until `start` has asked the listed peers, and found no other cluster.
    pub(crate) async fn peers_asked(&self) {
        let mut awaits_peers = self.shared.awaits_peers.subscribe();
        let _ = awaits_peers.wait_for(|it| !it).await;
    }

    pub(crate) fn request_times(&self) -> &RequestTimes {
        &self.shared.request_times
    }

    fn has_stopped(&self) -> bool {
        self.status.has_changed().is_err()
    }

    /// Drops the inquiry if no node is running.
    fn send(&self, inquiry: Inquiry) {
        if let Some(inbox) = &*lock(&self.shared.inbox) {
            inbox(inquiry);
        }
    }

    /// Fails if no read is needed to tell that the node is not ready.
    fn check_status(&self) -> Result<(), Unhealthy> {
        self.live()?;
        if self.is_draining() {
            return Err(Unhealthy::new(SHUTTING_DOWN, []));
        }
        let (status, wait) = (self.status(), *lock(&self.shared.wait));
        match status.blockage().or(wait).or_else(|| exclusion(&status)) {
            Some(problem) => Err(Unhealthy::new(Finding::of(problem), [])),
            None if status.has_vote && !self.may_be_second_cluster() => Ok(()),
            None => {
                let problems = status
                    .problems
                    .into_iter()
                    .filter(|it| *it != Problem::NoLeader);
                Err(Unhealthy::new("the node is starting", problems))
            }
        }
    }

    /// Returns whether a linearizable read succeeds, or `None` if the node accepts no more requests.
    async fn read(&self) -> Option<bool> {
        let _permit = self.shared.probe_limit.clone().acquire_owned().await.ok()?;
        let (sender, result) = oneshot::channel();
        self.send(Inquiry::Read(ReadProbe { sender, _permit }));
        result.await.ok()
    }
}

impl fmt::Debug for Monitor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Monitor").finish_non_exhaustive()
    }
}

/// A watch on a node's status. [`Monitor::watch_status`] creates it.
#[derive(Debug)]
#[must_use = "nothing happens until you call `next`"]
pub struct StatusChanges(watch::Receiver<Status>);

impl StatusChanges {
    /// The first call returns the current status. Each later call waits for an update, and may skip intermediate updates.
    /// Each write is an update, because it raises [`Status::applied`].
    ///
    /// Returns `None` after the last status of a node that has stopped. This method is cancel safe.
    pub async fn next(&mut self) -> Option<Status> {
        self.0.changed().await.ok()?;
        Some(self.0.borrow_and_update().clone())
    }
}

/// Why a node is not [live](Monitor::live) or not [ready](Monitor::ready). It displays one reason in each line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unhealthy(String);

impl Unhealthy {
    fn new(reason: impl fmt::Display, problems: impl IntoIterator<Item = Problem>) -> Self {
        let mut text = reason.to_string();
        text.extend(
            problems
                .into_iter()
                .map(Finding::of)
                .map(|it| format!("\n{it}")),
        );
        Self(text)
    }
}

impl fmt::Display for Unhealthy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Unhealthy {}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_lagging_node_is_not_ready_although_it_can_read() {
        let status = watch::Sender::new(Status::new());
        status.send_modify(|it| (it.has_vote, it.is_lagging) = (true, true));
        let monitor = Monitor::new(status.subscribe());
        monitor.attach(Box::new(|inquiry| {
            if let Inquiry::Read(probe) = inquiry {
                probe.sender.send(true).unwrap();
            }
        }));
        let reason = monitor.ready().await.unwrap_err().to_string();
        assert!(reason.contains("lacked committed writes"), "{reason}");
        status.send_modify(|it| it.is_lagging = false);
        assert_eq!(monitor.ready().await, Ok(()));
    }
}
