//! [`Fetcher`]: downloads another member's database into the staging file, verifies it, and retries with backoff.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{self, JoinHandle};

use raftbare::NodeId;
use tokio::sync::mpsc::channel;
use tokio::task::AbortHandle;
use tracing::{info, warn};

use crate::backend::state_transfer;
use crate::net::peers::Peers;
use crate::storage::database::error::{DatabaseError, Result};
use crate::storage::database::files;
use crate::storage::database::receive_snapshot::{self, Part};

/// The bounds of the exponential backoff after a failure.
const BACKOFF_MS: (u64, u64) = (500, 30_000);
/// The number of frames buffered between the network and the disk.
const BUFFERED: usize = 8;

pub(super) struct Fetcher {
    peers: Arc<Peers>,
    path: PathBuf,
    running: Option<Transfer>,
    /// The number of failed transfers in a row. It selects the donor and the backoff.
    attempts: u32,
    not_before_ms: u64,
    /// The members whose last copy was damaged, while this node needs a copy.
    damaged: BTreeSet<NodeId>,
}

struct Transfer {
    from: NodeId,
    network: AbortHandle,
    disk: JoinHandle<Result<u64>>,
    /// Cancels the integrity check, which takes minutes for a large file.
    is_cancelled: Arc<AtomicBool>,
}

impl Fetcher {
    pub(super) fn new(peers: Arc<Peers>, path: PathBuf) -> Self {
        Self {
            peers,
            path,
            running: None,
            attempts: 0,
            not_before_ms: 0,
            damaged: BTreeSet::new(),
        }
    }

    /// Returns the member from which a copy is arriving.
    pub(super) fn donor(&self) -> Option<NodeId> {
        self.running.as_ref().map(|it| it.from)
    }

    /// Returns the members that have sent a damaged database.
    pub(super) fn damaged(&self) -> &BTreeSet<NodeId> {
        &self.damaged
    }

    /// Starts a transfer from this member at once, in place of a running transfer.
    pub(super) fn restart(&mut self, donor: NodeId, now_ms: u64) {
        self.cancel();
        self.not_before_ms = 0;
        self.begin(&[donor], now_ms);
    }

    /// Starts a transfer from one of these members, unless a transfer is running or the backoff has not expired.
    pub(super) fn begin(&mut self, donors: &[NodeId], now_ms: u64) {
        self.damaged.retain(|it| donors.contains(it));
        if donors.is_empty() && now_ms > self.not_before_ms + BACKOFF_MS.1 {
            self.attempts = 0;
        }
        if self.running.is_some() || now_ms < self.not_before_ms || donors.is_empty() {
            return;
        }
        let from = donors[self.attempts as usize % donors.len()];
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
            return self.back_off(now_ms);
        };
        let network = self.peers.links.runtime().spawn(async move {
            let receive = async {
                receive_snapshot::receive(
                    &mut state_transfer::request(&peers, from.get()).await?,
                    &sender,
                )
                .await
            };
            if let Err(error) = receive.await {
                let _ = sender.send(Part::Failed(error)).await;
            }
        });
        self.running = Some(Transfer {
            from,
            network: network.abort_handle(),
            disk,
            is_cancelled,
        });
    }

    /// Returns whether a transfer has finished with an intact database that is newer than `index`. Fails only on an error of
    /// this node's disk.
    pub(super) fn has_newer(&mut self, index: u64, now_ms: u64) -> Result<bool> {
        let Some(Transfer { from, disk, .. }) = self.running.take_if(|it| it.disk.is_finished())
        else {
            return Ok(false);
        };
        self.damaged.remove(&from);
        match disk.join() {
            Ok(Ok(fetched)) if fetched > index => {
                info!(%from, index = fetched, "has fetched a database");
                self.attempts = 0;
                return Ok(true);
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
            Ok(Err(reason)) => warn!(%from, %reason, "cannot fetch a database"),
            _ => info!(%from, "the database of that member is not new enough"),
        }
        let _ = files::remove(&self.path);
        self.back_off(now_ms);
        Ok(false)
    }

    fn back_off(&mut self, now_ms: u64) {
        self.not_before_ms = now_ms + (BACKOFF_MS.0 << self.attempts.min(6)).min(BACKOFF_MS.1);
        self.attempts += 1;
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
