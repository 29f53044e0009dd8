//! Administrative calls: membership, leadership transfer, backups, metrics, and skipping poison commands.

use std::io;
use std::path::PathBuf;

use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Change, Refused, describe, read_command};
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tracing::warn;

use super::Service;
use crate::cluster::reachability::{check_removal, check_transfer};
use crate::cluster::{bootstrap, problems};
use crate::inbox::{Call, Exported, VisitContext, export, visit};
use crate::storage::log::LogStore;
use crate::storage::open::STORE;
use crate::util::tasks::{job, task};
use crate::{Error, Member, Problem, Role, Status, StopKind};

impl<M: StateMachine + Send> Service<M> {
    /// Removes a node from the cluster, whether or not it is running. You can call this on any node.
    ///
    /// Returns when the removed node can be switched off. If it is running, it stops with
    /// [`StopKind::Removed`]. Its node ID can never be used again.
    ///
    /// **Remove dead nodes first.** The removal needs a majority of the remaining voters. If too few of them answer, this
    /// call fails with [`Error::Invalid`] and changes nothing. If one fails during the removal, the cluster is unavailable
    /// until you start it, and the removal can then still complete.
    ///
    /// It also fails if all remaining servers have [diverged](Self::resync) from the state of this node.
    #[doc(alias("remove_member", "change_membership"))]
    pub async fn remove_node(&self, id: u64) -> Result<(), Error> {
        let status = self.status();
        member(&status, id)?;
        check_state_remains(&status, id)?;
        let peers = self.peers.clone();
        self.on_network(async move { check_removal(&peers, &status, id).await })
            .await?;
        match self.call(Call::Change(Change::Remove(id)), 0, |_| ()).await {
            // This node has removed itself.
            Err(Error::Stopped(stop))
                if stop.kind() == StopKind::Removed && id == self.status().id =>
            {
                Ok(())
            }
            Err(Error::Invalid(text)) if text == Refused::Impossible.to_string() => {
                let reasons = self.status().fault_tolerance.reasons;
                let reasons = String::from_iter(reasons.iter().map(|it| format!(" ({it})")));
                Err(Error::Invalid(format!(
                    "without node {id}, the cluster would have no working majority or no server{reasons}: repair or remove \
                     the failed members first"
                )))
            }
            result => result,
        }
    }

    /// Writes a backup of the state to a file. It contains every write acknowledged so far, on any node.
    ///
    /// The cluster keeps serving meanwhile. When this returns `Ok`, the file is complete and durable; an existing file of
    /// this name is replaced only then. [`restore`](crate::restore) bootstraps a new cluster from the file.
    ///
    /// The file records the [version](StateMachine::VERSION) that it needs. That is the finalized version, except for a state
    /// in memory on an upgraded node without [`downgrade`](StateMachine::downgrade).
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
        let exported = self.export_backup().await?;
        if bootstrap::may_lack_volume(&self.status()) && file.exists() {
            return Err(io::Error::other(format!(
                "another cluster lists this node, so its volume may be missing, and it does not replace the backup {}: \
                 choose a new file name, or solve the problem in its status",
                file.display()
            )));
        }
        let write = move || exported.back_up(&file, M::SERVICE_NAME);
        spawn_blocking(job(write)).await?
    }

    /// Returns a copy of the state with every write that was acknowledged so far.
    pub(crate) async fn export_backup(&self) -> io::Result<Exported> {
        self.read(|_| ()).await.map_err(io::Error::other)?;
        if problems::has_diverged(&self.status()) {
            warn!("{}", problems::DIVERGED_BACKUP);
        }
        match export(&self.inbox, true).await {
            Some(exported) => exported,
            None => Err(io::Error::other(Error::Stopped(self.stopped().await))),
        }
    }

    /// Returns metrics of this node in the text format of Prometheus.
    ///
    /// Serve them over HTTP with the content type `text/plain; version=0.0.4`. Each metric has a help line. If the node has
    /// stopped, `raftbare_running` is 0 and the other metrics are missing. If the node's thread is blocked, this call returns
    /// after about three seconds at most, with only the role, the term, the leader, the voters, the problems and the latencies.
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
        self.monitor.metrics().await
    }

    /// Transfers the leadership to the voter `to`, and waits until that voter leads. Call this on the leader.
    #[doc(alias("move_leader", "transfer_leader"))]
    pub async fn transfer_leadership(&self, to: u64) -> Result<(), Error> {
        let status = self.status();
        if status.role == Role::Leader && status.leader != Some(to) {
            let target = member(&status, to)?;
            if target.is_witness || !target.is_voter {
                let what = if target.is_witness {
                    "a witness, which has no data"
                } else {
                    "still a learner"
                };
                return Err(Error::Invalid(format!(
                    "node {to} is {what}, so it cannot lead: choose another voter"
                )));
            }
            let peers = self.peers.clone();
            self.on_network(async move { check_transfer(&peers, to).await })
                .await?;
        }
        let transfer = move |it: VisitContext<'_>| {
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
    /// With SQLite, you can also pass [`Status::long_command`]. The call then interrupts that command on all servers first.
    /// It fails, and skips nothing, if a server has completed the command or cannot be reached.
    ///
    /// Fails if the command has opened a client session on which later writes of that client depend.
    #[doc(alias = "poison_command")]
    pub async fn skip_command(&self, index: u64) -> Result<(), Error> {
        if self.can_interrupt(index) {
            return self.interrupt_and_skip(index).await;
        }
        self.request_skip(index).await?;
        // After a rebuild, a node can be halted at a command that it has applied before.
        let halts = [
            Problem::CommandPanicked { index },
            Problem::CommandUnreadable { index },
        ];
        self.wait_for(|it| {
            it.applied >= index && !halts.iter().any(|halt| it.problems.contains(halt))
        })
        .await
    }

    pub(super) async fn request_skip(&self, index: u64) -> Result<(), Error> {
        let skip = move |it: VisitContext<'_>| {
            check_skip(&it, index)?;
            let is_requested = it.engine.request_skip(index);
            is_requested
                .then_some(())
                .ok_or_else(|| not_skippable(index))
        };
        self.on_node(skip).await
    }

    /// Describes the command that [`skip_command`](Self::skip_command) would drop.
    pub(crate) async fn describe_skip(&self, index: u64) -> Result<String, Error> {
        let text = |bytes: &[u8]| {
            read_command::<M>(bytes).map_or_else(|_| describe(&bytes), |it| describe(&it))
        };
        match self.running.current().filter(|it| it.0 == index) {
            Some((_, bytes)) => Ok(text(&bytes)),
            None => {
                self.on_node(move |it| check_skip(&it, index).map(text))
                    .await
            }
        }
    }

    /// Starts an operation on the node's thread, and waits until the status shows that it is done.
    async fn start_and_wait(
        &self,
        begin: impl FnOnce(VisitContext<'_>) -> Result<(), String> + Send + 'static,
        is_done: impl FnMut(&Status) -> bool,
    ) -> Result<(), Error> {
        self.on_node(begin).await?;
        self.wait_for(is_done).await
    }

    pub(super) async fn wait_for(&self, is_done: impl FnMut(&Status) -> bool) -> Result<(), Error> {
        let mut status = self.status.clone();
        let is_done = timeout(self.timeout, async {
            status.wait_for(is_done).await.is_ok()
        });
        match is_done.await.map_err(|_| Error::TimedOut)? {
            true => Ok(()),
            false => Err(Error::Stopped(self.stopped().await)),
        }
    }

    pub(super) async fn on_node<T: Send + 'static>(
        &self,
        work: impl FnOnce(VisitContext<'_>) -> Result<T, String> + Send + 'static,
    ) -> Result<T, Error> {
        match timeout(self.timeout, visit(&self.inbox, work)).await {
            Ok(Some(result)) => result.map_err(Error::Invalid),
            Ok(None) => Err(Error::Stopped(self.stopped().await)),
            Err(_) => Err(Error::TimedOut),
        }
    }

    /// Runs a check on the network's runtime, because the caller's runtime need not support sockets.
    async fn on_network(
        &self,
        check: impl Future<Output = Result<(), String>> + Send + 'static,
    ) -> Result<(), Error> {
        match self.peers.links.runtime().spawn(task(check)).await {
            Ok(result) => result.map_err(Error::Invalid),
            Err(_) => Err(Error::Stopped(self.stopped().await)),
        }
    }
}

pub(super) fn member(status: &Status, id: u64) -> Result<&Member, Error> {
    let member = status.members.iter().find(|it| it.id == id);
    member.ok_or_else(|| Error::Invalid(format!("the cluster has no node {id}")))
}

/// Fails if only diverged servers would remain without node `id`. Their state would then count as right.
fn check_state_remains(status: &Status, id: u64) -> Result<(), Error> {
    let servers = status
        .members
        .iter()
        .filter(|it| it.is_voter && !it.is_witness);
    let (diverged, sound): (Vec<_>, Vec<_>) = servers
        .map(|it| it.id)
        .partition(|it| problems::is_diverged(status, *it));
    match diverged.first().filter(|_| sound == [id]) {
        None => Ok(()),
        Some(odd) => Err(Error::Invalid(format!(
            "node {id} is the last server with the state of the majority, because node {odd} has diverged: first run \
             `raftbare-ctl resync {odd}`"
        ))),
    }
}

/// Returns the encoded command at this index, if this node is halted there and may skip the command.
fn check_skip<'a>(node: &'a VisitContext<'_>, index: u64) -> Result<&'a [u8], String> {
    let engine = &*node.engine;
    let waits = engine.stall().is_some_and(|it| it.index == index);
    if waits && engine.has_failed_step() {
        return Err(format!(
            "entry {index} runs a step of SCHEMA that has failed, and a step cannot be skipped: deploy a corrected \
             step on all nodes. An empty step works as a correction, but the old binary does not"
        ));
    }
    if waits && engine.skip_drops_later_writes() {
        return Err(format!(
            "command {index} is the first one of its client, so skipping it would also drop the later writes of \
             that client: install a binary that applies or ignores this command"
        ));
    }
    match engine.stalled_command().filter(|_| waits) {
        Some((_, command)) => Ok(command),
        None => Err(not_skippable(index)),
    }
}

fn not_skippable(index: u64) -> String {
    format!(
        "this node does not wait before a command with the index {index}: take the index from its status. If `wake` \
         panics, correct the binary"
    )
}
