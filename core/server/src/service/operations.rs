//! Administrative calls: membership, leadership transfer, backups, metrics, and skipping poison commands.

use std::io;
use std::path::PathBuf;

use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::engine::Change;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::Service;
use crate::cluster::bootstrap;
use crate::inbox::{Call, Exported, Input, Inside, export, visit};
use crate::storage::backup;
use crate::storage::log::LogStore;
use crate::storage::open::STORE;
use crate::telemetry::metrics::render_stopped;
use crate::util::tasks::job;
use crate::{Error, Status, StopKind};

impl<M: StateMachine + Send> Service<M> {
    /// Removes a node from the cluster, whether or not it is running. You can call this on any node.
    ///
    /// Returns when the removed node can be switched off. If it is running, it stops with
    /// [`StopKind::Removed`](crate::StopKind::Removed). Its node ID can never be used again.
    ///
    /// **Remove dead nodes first.** The removal needs a majority of the remaining voters. Without that majority, this call
    /// times out and the cluster is unavailable until you start the missing voters. The removal can then still complete.
    #[doc(alias("remove_member", "change_membership"))]
    pub async fn remove_node(&self, id: u64) -> Result<(), Error> {
        if self.status().members.iter().all(|it| it.id != id) {
            return Err(Error::Invalid(format!("the cluster has no node {id}")));
        }
        match self.call(Call::Change(Change::Remove(id)), 0, |_| ()).await {
            // This node has removed itself.
            Err(Error::Stopped(stop))
                if stop.kind() == StopKind::Removed && id == self.status().id =>
            {
                Ok(())
            }
            result => result,
        }
    }

    /// Writes a backup of the state to a file. It contains every write acknowledged so far, on any node.
    ///
    /// The cluster keeps serving meanwhile. When this returns `Ok`, the file is complete and durable; an existing file of
    /// this name is replaced only then. [`restore`](crate::restore) bootstraps a new cluster from the file.
    ///
    /// An error of the file system keeps its [`io::ErrorKind`], such as `StorageFull`. If the cluster is unavailable or this
    /// node has stopped, [`io::Error::downcast`] returns an [`Error`]. The kind is `InvalidInput` if `file` belongs to a
    /// store or to this node's database, and `InvalidData` if the copy of the database is damaged.
    ///
    /// ```no_run
    /// # use raftbare_server::{Context, Service, StateMachine};
    /// # #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// # struct Counter(i64);
    /// # impl StateMachine for Counter {
    /// #     type Command = i64;
    /// #     type Answer = i64;
    /// #     fn apply(&mut self, add: i64, _: &Context) -> i64 { self.0 += add; self.0 }
    /// # }
    /// # async fn run(counter: Service<Counter>) -> std::io::Result<()> {
    /// counter.backup("counter.backup").await?;
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias = "snapshot_save")]
    pub async fn backup(&self, file: impl Into<PathBuf>) -> io::Result<()> {
        let file = file.into();
        if LogStore::is_reserved(&file, STORE) {
            let text = format!(
                "cannot write a backup to {}, which belongs to the store of a node: choose another directory",
                file.display()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        }
        self.read(|_| ()).await.map_err(io::Error::other)?;
        if bootstrap::may_lack_volume(&self.status()) && file.exists() {
            return Err(io::Error::other(format!(
                "another cluster lists this node, so its volume may be missing, and it does not replace the backup {}: \
                 choose a new file name, or solve the problem in its status",
                file.display()
            )));
        }
        let Some(exported) = export(&self.inbox, true).await else {
            return Err(io::Error::other(Error::Stopped(self.stopped().await)));
        };
        let write = move || match exported? {
            Exported::Snapshot(end, state) => backup::write(&file, end, &state, M::SERVICE_NAME),
            #[cfg(feature = "sqlite")]
            Exported::Database(copy) => copy.back_up(&file),
        };
        spawn_blocking(job(write)).await?
    }

    /// Returns metrics of this node in the text format of Prometheus.
    ///
    /// Serve them over HTTP with the content type `text/plain; version=0.0.4`. Each metric has a help line. If the node has
    /// stopped, `raftbare_running` is 0 and the other metrics are missing.
    ///
    /// ```no_run
    /// # use raftbare_server::{Context, Service, StateMachine};
    /// # #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// # struct Counter(i64);
    /// # impl StateMachine for Counter {
    /// #     type Command = i64;
    /// #     type Answer = i64;
    /// #     fn apply(&mut self, add: i64, _: &Context) -> i64 { self.0 += add; self.0 }
    /// # }
    /// # async fn run(counter: Service<Counter>) {
    /// println!("{}", counter.metrics().await);
    /// # }
    /// ```
    #[doc(alias = "prometheus")]
    pub async fn metrics(&self) -> String {
        let (sender, metrics) = oneshot::channel();
        let _ = self.inbox.send(Input::Metrics(sender));
        metrics.await.unwrap_or_else(|_| render_stopped())
    }

    /// Transfers the leadership to the voter `to`, and waits until that voter leads. Call this on the leader.
    #[doc(alias("move_leader", "transfer_leader"))]
    pub async fn transfer_leadership(&self, to: u64) -> Result<(), Error> {
        let transfer = move |it: Inside<'_, M>| {
            let (replica, to) = (it.engine.replica_mut(), NodeId::new(to));
            match replica.node().leader_id() == Some(to) {
                true => Ok(()),
                false => replica
                    .transfer_leadership(to)
                    .map_err(|refusal| refusal.to_string()),
            }
        };
        self.start_and_wait(transfer, |status| status.leader == Some(to))
            .await
    }

    /// Makes all nodes skip the poison command at this index, and waits until this node is past it.
    ///
    /// Call it at a node with the problem [`CommandPanicked`](crate::Problem::CommandPanicked) or
    /// [`CommandUnreadable`](crate::Problem::CommandUnreadable). Nothing is skipped while a running member has applied the
    /// command. **If a member that is down or an earlier binary has applied it, an acknowledged write is lost.** A
    /// corrected binary keeps the write. [`Status::skipped_commands`] lists the skip.
    ///
    /// Fails if the command has opened a client session on which later writes of that client depend.
    #[doc(alias = "poison_command")]
    pub async fn skip_command(&self, index: u64) -> Result<(), Error> {
        let skip = move |it: Inside<'_, M>| {
            let waits = it.engine.stall().is_some_and(|it| it.index == index);
            if waits && it.engine.has_failed_step() {
                return Err(format!(
                    "entry {index} runs a step of SCHEMA that has failed, and a step cannot be skipped: deploy a corrected \
                     step on all nodes. An empty step works as a correction, but the old binary does not"
                ));
            }
            if waits && it.engine.skip_drops_later_writes() {
                return Err(format!(
                    "command {index} is the first one of its client, so skipping it would also drop the later writes of \
                     that client: install a binary that applies or ignores this command"
                ));
            }
            match it.engine.request_skip(index) {
                true => Ok(()),
                false => Err(format!(
                    "this node does not wait before a command with the index {index}: take the index from its status. If \
                     `wake` panics, correct the binary"
                )),
            }
        };
        self.start_and_wait(skip, |status| status.applied >= index)
            .await
    }

    /// Starts an operation on the node's thread, and waits until the status shows that it is done.
    async fn start_and_wait(
        &self,
        begin: impl FnOnce(Inside<'_, M>) -> Result<(), String> + Send + 'static,
        is_done: impl FnMut(&Status) -> bool,
    ) -> Result<(), Error> {
        let mut status = self.status.clone();
        if let Some(begun) = visit(&self.inbox, begin).await {
            begun.map_err(Error::Invalid)?;
            let is_done = timeout(self.timeout, async {
                status.wait_for(is_done).await.is_ok()
            });
            if is_done.await.map_err(|_| Error::TimedOut)? {
                return Ok(());
            }
        }
        Err(Error::Stopped(self.stopped().await))
    }
}
