//! [`Fetcher`]: downloads another member's database into the staging file, verifies it, and retries with backoff.
//!
//! The check is `PRAGMA quick_check`. It reads every page, and finds a broken structure, but not a changed value or a stale
//! full-text index. It is several times slower if the copy does not fit into the page cache. If the copy is damaged, the member
//! keeps its file, names the sender in its status and log, and tries the other members, with pauses of up to 30 s.

mod backoff;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{self, JoinHandle};

use raftbare::{NodeId, Term};
use tokio::sync::mpsc::channel;
use tokio::task::AbortHandle;
use tracing::{info, warn};

use self::backoff::Backoff;
use crate::backend::state_transfer;
use crate::net::peers::Peers;
use crate::storage::database::backlog::{Backlog, Limit};
use crate::storage::database::error::{DatabaseError, Result};
use crate::storage::database::receive_snapshot::{self, Part};
use crate::storage::database::{files, transfer};

/// The number of frames buffered between the network and the disk.
const BUFFERED: usize = 8;

pub(super) struct Fetcher {
    peers: Arc<Peers>,
    path: PathBuf,
    /// The directory for the temporary file of a backlog.
    store_dir: Arc<Path>,
    running: Option<Transfer>,
    backoff: Backoff,
    /// The members whose last copy was damaged, while this node needs a copy.
    damaged: BTreeSet<NodeId>,
}

struct Transfer {
    from: NodeId,
    wants_log: bool,
    /// The network task ends when this is dropped.
    backlog: Arc<Backlog>,
    network: AbortHandle,
    disk: JoinHandle<Result<u64>>,
    /// Cancels the integrity check, which takes minutes for a large file.
    is_cancelled: Arc<AtomicBool>,
}

/// How a transfer has ended.
pub(super) enum Outcome {
    /// The staged file is an intact copy that is new enough. The backlog has the entries after the copy, as far as the donor
    /// sends them.
    Fetched { from: NodeId, backlog: Arc<Backlog> },
    /// The log has the reason.
    Failed { from: NodeId, limit: Option<Limit> },
}

impl Fetcher {
    pub(super) fn new(peers: Arc<Peers>, path: PathBuf, store_dir: Arc<Path>) -> Self {
        Self {
            peers,
            path,
            store_dir,
            running: None,
            backoff: Backoff::default(),
            damaged: BTreeSet::new(),
        }
    }

    /// Returns the member from which a copy is arriving, and the entries that arrive with that copy.
    pub(super) fn source(&self) -> Option<(NodeId, &Backlog)> {
        self.running.as_ref().map(|it| (it.from, &*it.backlog))
    }

    /// Returns the members that have sent a damaged database.
    pub(super) fn damaged(&self) -> &BTreeSet<NodeId> {
        &self.damaged
    }

    /// Starts a transfer from this member at once, in place of a running transfer.
    pub(super) fn restart(&mut self, donor: NodeId, now_ms: u64) {
        self.cancel();
        self.backoff.reset();
        self.begin(&[donor], false, now_ms);
    }

    /// Starts a transfer from one of these members, unless a transfer is running or the backoff has not expired.
    ///
    /// Set `wants_log` if this node's own log will not continue the copy. A transfer without the log then starts again.
    pub(super) fn begin(&mut self, donors: &[NodeId], wants_log: bool, now_ms: u64) {
        if wants_log && self.running.as_ref().is_some_and(|it| !it.wants_log) {
            self.cancel();
        }
        self.damaged.retain(|it| donors.contains(it));
        if donors.is_empty() {
            self.backoff.forget_old_failures(now_ms);
        }
        if self.running.is_some() || !self.backoff.has_expired(now_ms) || donors.is_empty() {
            return;
        }
        let from = donors[self.backoff.failures() as usize % donors.len()];
        info!(%from, "fetching the database of another member");
        let ((sender, parts), peers, path) =
            (channel(BUFFERED), self.peers.clone(), self.path.clone());
        let is_cancelled = Arc::new(AtomicBool::new(false));
        let flag = is_cancelled.clone();
        let store = move || {
            let index = receive_snapshot::store(parts, &path)?;
            info!("checking all pages of {}", path.display());
            // The file that this copy replaces can be the last healthy one.
            files::verify(&path, move || flag.load(Relaxed)).map(|()| index)
        };
        let Ok(disk) = thread::Builder::new()
            .name("raft-fetch".into())
            .spawn(store)
        else {
            return self.backoff.record_failure(now_ms);
        };
        let backlog = Arc::new(Backlog::new(self.store_dir.clone()));
        let weak_backlog = Arc::downgrade(&backlog);
        let network = self.peers.links.runtime().spawn(async move {
            let receive = async {
                let mut stream = state_transfer::request(&peers, from.get(), wants_log).await?;
                transfer::receive(&mut stream, &sender, &weak_backlog).await
            };
            let result = receive.await;
            if let Some(backlog) = weak_backlog.upgrade() {
                backlog.end(result.as_ref().ok().copied().flatten());
            }
            // The thread no longer listens if it has the whole copy.
            let error = match result {
                Ok(None) => return,
                Ok(Some(limit)) => {
                    warn!(%from, "the transfer has ended early: {}", limit.reason());
                    return;
                }
                Err(error) => error,
            };
            let _ = sender.send(Part::Failed(error)).await;
        });
        self.running = Some(Transfer {
            from,
            wants_log,
            backlog,
            network: network.abort_handle(),
            disk,
            is_cancelled,
        });
    }

    /// Returns the outcome of a transfer that has ended. Its copy must be newer than `index`. Fails only on an error of this
    /// node's disk.
    pub(super) fn poll(&mut self, index: u64, now_ms: u64) -> Result<Option<Outcome>> {
        let Some(Transfer {
            from,
            disk,
            backlog,
            ..
        }) = self.running.take_if(|it| it.disk.is_finished())
        else {
            return Ok(None);
        };
        self.damaged.remove(&from);
        match disk.join() {
            Ok(Ok(fetched)) if fetched > index => {
                info!(%from, index = fetched, "has fetched a database");
                self.backoff.reset();
                return Ok(Some(Outcome::Fetched { from, backlog }));
            }
            // Each further attempt would fill the disk again, and hold back the checkpoints of that member.
            Ok(Err(DatabaseError::Other(reason))) => {
                let _ = files::remove(&self.path);
                let stop =
                    reason.map_text(|it| format!("cannot copy the database of node {from}: {it}"));
                return Err(DatabaseError::Other(stop));
            }
            Ok(Err(DatabaseError::Damaged(what))) => {
                warn!(
                    "node {from} has sent a damaged database ({what}), so this node keeps its own file and tries the \
                     other members: check the disk of node {from}, and repair its database"
                );
                self.damaged.insert(from);
            }
            Ok(Err(_)) if backlog.limit().is_some() => {}
            Ok(Err(reason)) => warn!(%from, %reason, "cannot fetch a database"),
            _ => info!(%from, "the database of that member is not new enough"),
        }
        let _ = files::remove(&self.path);
        self.backoff.record_failure(now_ms);
        let limit = backlog.limit();
        Ok(Some(Outcome::Failed { from, limit }))
    }

    /// Call this while this node knows the leader of this term.
    pub(super) fn record_leader(&mut self, term: Term) {
        self.backoff.record_leader(term);
    }

    /// Cancels the running transfer, and waits for its thread. The network thread must still be running.
    pub(super) fn cancel(&mut self) {
        if let Some(transfer) = self.running.take() {
            transfer.network.abort();
            transfer.is_cancelled.store(true, Relaxed);
            let _ = transfer.disk.join();
            let _ = files::remove(&self.path);
        }
    }
}
