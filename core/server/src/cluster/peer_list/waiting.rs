//! [`Wait`]: why a node with a peer list cannot continue. Also the other messages of such a node.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare::replica::{Problem, Trouble};
use tokio::sync::watch;
use tracing::{info, warn};

use crate::cluster::routine::{ROUTINE_LIMIT, is_routine, summary};
use crate::net::handshake::Refusal;
use crate::{Finding, Status, Stop};

/// The reason for a wait.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Wait {
    pub(crate) trouble: Trouble,
    /// The addresses and errors, for the log.
    pub(crate) detail: String,
}

impl Wait {
    pub(crate) fn new(trouble: Trouble, detail: impl Into<String>) -> Self {
        let detail = detail.into();
        Self { trouble, detail }
    }

    pub(crate) fn problem(&self, id: u64) -> Problem {
        let (node, trouble) = (NodeId::new(id), self.trouble);
        Problem::Troubled { node, trouble }
    }

    /// Makes this reason the only problem of a node that is not running.
    pub(crate) fn publish(&self, status: &watch::Sender<Status>) {
        status.send_if_modified(|status| {
            let problems = vec![self.problem(status.id)];
            std::mem::replace(&mut status.problems, problems) != status.problems
        });
    }
}

/// Logs each reason when it first appears, and as a warning while it lasts. Also paces the retries.
#[derive(Debug)]
pub(crate) struct WaitLog {
    /// When each recent reason was last logged.
    logged: HashMap<Wait, Instant>,
    last_news: Instant,
}

impl WaitLog {
    const REPEAT: Duration = ROUTINE_LIMIT;
    /// The most reasons that are logged within two repeat intervals.
    const MAX_REASONS: usize = 30;

    pub(crate) fn new() -> Self {
        Self {
            logged: HashMap::new(),
            last_news: Instant::now(),
        }
    }

    pub(crate) fn log(&mut self, id: u64, wait: &Wait) {
        self.logged.retain(|_, at| at.elapsed() < 2 * Self::REPEAT);
        let (problem, detail) = (wait.problem(id), &wait.detail);
        let finding = Finding::of(problem);
        match self.logged.get(wait) {
            Some(at) if at.elapsed() >= Self::REPEAT => warn!(detail, "{finding}"),
            None if self.logged.len() < Self::MAX_REASONS => {
                match is_routine(problem) {
                    true => info!(detail, "{}", summary(problem)),
                    false => info!(detail, "{finding}"),
                }
                self.last_news = Instant::now();
            }
            _ => return,
        }
        self.logged.insert(wait.clone(), Instant::now());
    }

    /// Returns the pause before the next survey. It is longer once nothing changes.
    pub(crate) fn pause(&self) -> Duration {
        match self.last_news.elapsed() < Duration::from_secs(5) {
            true => Duration::from_millis(100),
            false => Duration::from_millis(500),
        }
    }
}

/// Replaces the advice to use `join` and a new node ID, neither of which a node with a peer list has.
pub(crate) fn advise(id: u64, stop: Stop) -> Stop {
    let text = if stop == Refusal::Removed(id).to_stop() {
        format!(
            "node {id} was removed from the cluster. If you have retired it, take its address off the peer lists. Otherwise, \
             `recover` has removed it or an empty node has replaced it: keep its data directory, and run `raftbare-ctl \
             doctor` at a member"
        )
    } else if stop == Refusal::IdUsed(id).to_stop() {
        format!(
            "the cluster knows node {id} with another data directory. If the wrong volume is mounted, mount the right one. \
             Otherwise, move its data directory aside, and start it again with the same settings: it then joins under a new \
             node ID. Keep the old directory, because it can have writes that the cluster lacks"
        )
    } else {
        return stop;
    };
    stop.map_text(|_| text)
}
