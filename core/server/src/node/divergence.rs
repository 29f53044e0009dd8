//! The node's part in the consistency check: it stores whether its state has diverged, asks for a last checksum when writes
//! pause, and runs a *resync*, which replaces its state with a copy of another member's.

use std::path::{Path, PathBuf};
use std::task::Poll;
use std::time::Duration;
use std::{fs, io, mem};

use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::engine::{ConsistencyCheck, ResyncError};
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tracing::{info, warn};

use super::Node;
use crate::inbox::{Export, Purpose, ResyncReply};
use crate::storage::disk::Task;
use crate::storage::markers;
use crate::util::tasks::{job, task};

/// Writes count as ended after this long, or after [`IDLE_FACTOR`] times the duration of the last checksum.
const IDLE_MS: u64 = 1_000;
const IDLE_FACTOR: u32 = 20;

pub(super) struct Divergence {
    /// Whether the store says that this node has diverged.
    has_marker: bool,
    /// Whether the store says that the state is an unconfirmed copy.
    has_copy_marker: bool,
    keeps_state: bool,
    pub(super) checksum_time: Duration,
    resync: Option<Resync>,
}

struct Resync {
    from: Option<u64>,
    reply: ResyncReply,
    /// The backup of the old state, once it has begun, and its file once it is durable.
    backup: Option<oneshot::Receiver<io::Result<PathBuf>>>,
    file: Option<PathBuf>,
}

impl Divergence {
    /// Restores the verdict of an earlier process.
    pub(super) fn start(store_dir: &Path, check: &mut ConsistencyCheck) -> Self {
        let index = markers::diverged_at(store_dir);
        if let Some(index) = index {
            check.set_diverged_at(index);
        }
        let has_copy_marker = markers::is_copied(store_dir);
        if has_copy_marker {
            check.expect_copy(0);
        }
        Self {
            has_marker: index.is_some(),
            has_copy_marker,
            keeps_state: false,
            checksum_time: Duration::ZERO,
            resync: None,
        }
    }
}

impl<M: StateMachine + Send> Node<M> {
    /// Stores whether the state is an unconfirmed copy. Call this before a batch can store the copy.
    pub(super) fn mark_copy(&mut self) {
        let is_copy = self.control.consistency_check().has_unconfirmed_copy();
        if mem::replace(&mut self.divergence.has_copy_marker, is_copy) != is_copy {
            self.disk
                .begin(Task::MarkCopied(self.store_dir.clone(), is_copy));
        }
    }

    /// Stores a changed verdict, and asks for a checksum if writes have ended. Call this after each turn.
    pub(super) fn step_consistency_check(&mut self, now_ms: u64) {
        let (check, own) = (self.control.consistency_check_mut(), &mut self.divergence);
        if own.has_marker != check.diverged_at().is_some() {
            own.has_marker = !own.has_marker;
            markers::set_diverged_at(&self.store_dir, check.diverged_at());
            if own.has_marker {
                self.backend.test_checksums();
            }
        }
        if !mem::replace(&mut own.keeps_state, check.keeps_state()) && own.keeps_state {
            self.backend.test_checksums();
        }
        let wait_ms = u64::try_from((own.checksum_time * IDLE_FACTOR).as_millis());
        // A single server compares nothing, but the checksum of a state in memory also shows whether it can be decoded.
        let is_useful =
            !self.machine.backend.has_database || self.engine.replica().servers().next().is_some();
        if is_useful
            && check.poll_idle(
                &self.engine,
                wait_ms.unwrap_or(u64::MAX).max(IDLE_MS),
                now_ms,
            )
        {
            self.backend.idle_checksum(&self.engine);
        }
    }

    pub(super) fn begin_resync(&mut self, from: Option<u64>, reply: ResyncReply, now_ms: u64) {
        match self.control.consistency_check_mut().begin_resync(
            &self.engine,
            from.map(NodeId::new),
            now_ms,
        ) {
            Ok(()) => {
                self.divergence.resync = Some(Resync {
                    from,
                    reply,
                    backup: None,
                    file: None,
                });
            }
            Err(error) => {
                drop(reply.send(Err(explain(error, self.engine.replica().node().id(), from))));
            }
        }
    }

    /// Advances a resync. Call this before each turn, after the backend.
    pub(super) fn step_resync(&mut self, now_ms: u64) {
        let Some(donor) = self.control.consistency_check().resync_donor() else {
            return;
        };
        let Some(mut resync) = self.divergence.resync.take() else {
            return;
        };
        match self.replace_state(&mut resync, donor, now_ms) {
            Poll::Pending => {}
            Poll::Ready(Ok(())) => {
                info!(%donor, old_state = ?resync.file, "a resync has replaced the state");
                self.control
                    .consistency_check_mut()
                    .on_resynced(&mut self.engine, self.machine.backend.has_database);
            }
            Poll::Ready(Err(reason)) => {
                self.control
                    .consistency_check_mut()
                    .cancel_resync(&mut self.engine);
                // The node keeps that state, and repeated attempts must not fill the disk.
                let _ = resync.file.map(fs::remove_file);
                let id = self.engine.replica().node().id();
                let text = format!(
                    "node {id} {reason}. Its state is unchanged: remove the cause, and repeat the resync"
                );
                warn!("{text}");
                return drop(resync.reply.send(Err(text)));
            }
        }
        self.divergence.resync = Some(resync);
    }

    /// Replies to a resync that has ended. Call this once the status is published.
    pub(super) fn finish_resync(&mut self) {
        if let Some(result) = self.control.consistency_check_mut().take_resync_result()
            && let Some(Resync {
                from, reply, file, ..
            }) = self.divergence.resync.take()
        {
            let id = self.engine.replica().node().id();
            let _ = reply.send(result.map(|()| file).map_err(|it| explain(it, id, from)));
        }
    }

    fn replace_state(
        &mut self,
        resync: &mut Resync,
        donor: NodeId,
        now_ms: u64,
    ) -> Poll<Result<(), String>> {
        if resync.backup.is_none() {
            let room = self.backend.check_room_for_resync(&self.engine);
            room.map_err(|it| format!("needs room for two copies of its state, but {it}"))?;
        }
        if resync.file.is_none() {
            let backup = resync.backup.get_or_insert_with(|| self.set_state_aside());
            let Ok(file) = backup.try_recv() else {
                return Poll::Pending;
            };
            resync.file = Some(file.map_err(|it| format!("cannot save its old state: {it}"))?);
        }
        let replaced = self.backend.resync(&mut self.engine, donor, now_ms);
        replaced.map_err(|it| format!("cannot copy the state of node {donor}: {it}"))
    }

    /// Starts a backup into a new file beside the store.
    fn set_state_aside(&mut self) -> oneshot::Receiver<io::Result<PathBuf>> {
        let ((sender, exported), (done, result)) = (oneshot::channel(), oneshot::channel());
        self.exports.push(Export {
            purpose: Purpose::Backup,
            sender,
        });
        let (store_dir, id) = (self.store_dir.clone(), self.engine.replica().node().id());
        let write = async move {
            let exported = exported.await.map_err(io::Error::other)??;
            let write = move || {
                let file = unused_file(&store_dir, id)?;
                exported.back_up(&file, M::SERVICE_NAME).map(|()| file)
            };
            spawn_blocking(job(write)).await?
        };
        self.network
            .links
            .runtime()
            .spawn(task(async move { drop(done.send(write.await)) }));
        result
    }
}

fn unused_file(store_dir: &Path, id: NodeId) -> io::Result<PathBuf> {
    let mut files =
        (1..u32::MAX).map(|it| store_dir.with_file_name(format!("diverged-{id}-{it}.backup")));
    let file = files.find(|it| fs::symlink_metadata(it).is_err());
    std::path::absolute(file.ok_or(io::ErrorKind::AlreadyExists)?)
}

fn explain(error: ResyncError, id: NodeId, from: Option<u64>) -> String {
    match (error, from) {
        (ResyncError::Running, _) => format!("a resync of node {id} is under way: wait for it"),
        (ResyncError::InMajority, _) => format!(
            "node {id} has the state of the majority: resync only a node that `status` names as diverged. If the majority \
             is wrong, take a backup at the diverged node, and `restore` that"
        ),
        (ResyncError::NoDifference, _) => {
            format!("no checksum shows that node {id} differs from another member: see `status`")
        }
        (ResyncError::NoMajority, _) => format!(
            "no majority shows which state is right: compare backups of the servers. If node {id} is wrong, name the \
             right node: `raftbare-ctl resync {id} --from ID`"
        ),
        (ResyncError::BadDonor, _) => format!(
            "that node cannot be the source for node {id}: name another voting server that has not diverged"
        ),
        (ResyncError::NoDonor, Some(from)) => format!(
            "node {from} does not answer, or has applied less than node {id}: start it, and let it catch up"
        ),
        (ResyncError::NoDonor, None) => format!(
            "no server of the majority answers that has applied as much as node {id}: `raftbare-ctl doctor` shows how to \
             start or repair them. Only if their states are lost for good, continue with the diverged state: `raftbare-ctl resync {id} --from {id}`"
        ),
        (ResyncError::Halted, _) => format!(
            "node {id} applies no commands: solve that problem first, with `raftbare-ctl doctor`"
        ),
        (ResyncError::Upgrading, _) => format!(
            "node {id} cannot store a state that its previous binary can read: roll the upgrade back on all servers, or give the new binary a working `downgrade`"
        ),
    }
}
