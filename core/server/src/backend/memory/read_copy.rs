//! [`ReadCopy`]: a second copy of the state on its own thread, for slow work: queries, reads of the whole state, checksums
//! and snapshots. It only replays commands that the node has already applied.

use std::io::{self, Write as _};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use raftbare_service::StateMachine;
use raftbare_service::engine::round_trip::Defect;
use raftbare_service::engine::{Engine, Fault, Replicated};
use tokio::sync::oneshot;
use tracing::error;

use super::hashes::{cheap_clones, has_unstable_digest};
use super::replay_record::Recorder;
use crate::inbox::{Callback, InboxSender, Input, Results};
use crate::protocol::encoding::read_snapshot;
use crate::storage::log::Payload;
use crate::storage::open::failure;
use crate::storage::spool::Spool;
use crate::util::lock::lock;
use crate::util::panics::text_of;
use crate::util::tasks::job;
use crate::{Stop, StopKind};

mod checksums;
mod read_back;
mod worker;

use read_back::{ReadBack, Verdict};
use worker::{Task, Worker, failed};

/// The node's handle to the thread. In the store, the thread writes only an unfinished snapshot, which a restart never reuses,
/// and the record for the replay check, which is true whenever it arrives. So a stopping node need not wait for the thread's end.
pub(crate) struct ReadCopy<M> {
    tasks: Sender<Task<M>>,
    spool_dir: Arc<Path>,
    verdict: Verdict,
    /// The index that the copy will have applied after the tasks queued so far.
    forwarded: u64,
    /// When [`follow`](Self::follow) last forwarded commands.
    forwarded_ms: u64,
}

impl<M: StateMachine + Send> ReadCopy<M> {
    /// Waking the thread costs more than applying a command, so commands are batched for this long unless a read needs them.
    const BATCH_MS: u64 = 20;
    /// How long a stopping node waits for its last record. The next start waits only two seconds for the store's lock.
    const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

    /// Starts the thread. [`Spool`] files are created in `spool_dir`.
    pub(crate) fn start(
        id: u64,
        spool_dir: Arc<Path>,
        recorder: Recorder,
        inbox: InboxSender,
    ) -> io::Result<Self> {
        let (tasks, queue) = channel::<Task<M>>();
        let verdict = Verdict::default();
        let read_back = ReadBack::new(verdict.clone(), spool_dir.clone());
        let mut worker = Worker::new(read_back, recorder, inbox);
        let work = job(move || {
            let run = AssertUnwindSafe(|| worker.serve(&queue));
            if let Err(stop) = catch_unwind(run)
                .unwrap_or_else(|panic| Err(failed(text_of(&*panic)).with_kind(StopKind::Panic)))
            {
                worker.send_input(Input::Failed(stop));
            }
        });
        let thread = thread::Builder::new().name(format!("raft-copy-{id}"));
        thread.spawn(work)?;
        Ok(Self {
            tasks,
            spool_dir,
            verdict,
            forwarded: 0,
            forwarded_ms: 0,
        })
    }

    fn run(&self, task: impl FnOnce(&mut Worker<M>) -> Result<(), Stop> + Send + 'static) {
        self.send(Task::Job(Box::new(task)));
    }

    fn send(&self, task: Task<M>) {
        // If the thread has failed, it has already reported that to the node.
        let _ = self.tasks.send(task);
    }

    pub(crate) fn new_spool(&self) -> Spool {
        Spool::new(self.spool_dir.clone())
    }

    /// Returns why the state could not be decoded at its last check. A failed [`save`](Self::save) sets this before it reports.
    pub(crate) fn defect(&self) -> Option<Defect> {
        *lock(&self.verdict)
    }

    /// Forwards the commands that the node has applied, if a batch is due. Call this after each turn.
    pub(crate) fn follow(&mut self, engine: &Engine<M, Payload>, now_ms: u64) {
        if now_ms >= self.forwarded_ms + Self::BATCH_MS {
            self.forwarded_ms = now_ms;
            self.forward(engine);
        }
    }

    fn forward(&mut self, engine: &Engine<M, Payload>) {
        if let Some(replay) = engine.replay(self.forwarded) {
            self.forwarded = replay.end();
            self.send(Task::Apply(replay));
        }
    }

    /// Computes a checksum of the node's current state.
    pub(crate) fn idle_checksum(&mut self, engine: &Engine<M, Payload>) {
        self.forward(engine);
        self.run(|worker| {
            if let Some((checksum, time)) = worker.take_checksum() {
                worker.send_input(Input::IdleChecksum(checksum, time));
            }
            Ok(())
        });
    }

    /// Call this after [`save`](Self::save), if the snapshot is for this node's store.
    pub(crate) fn on_own_snapshot(&self) {
        self.run(|worker| {
            worker.recorder.begin_after(worker.index);
            Ok(())
        });
    }

    /// Records the results of the last commands, and leaves the state, for the replay check.
    pub(crate) fn close(&mut self, engine: &Engine<M, Payload>) {
        let (done, is_done) = channel::<()>();
        let begun = Instant::now();
        self.forward(engine);
        self.run(move |worker| {
            worker.update_record();
            // Later, the next node can be running, and would not delete the file.
            if let Some(state) = &worker.state
                && begun.elapsed() < Self::CLOSE_TIMEOUT
            {
                worker.recorder.leave_state(state);
            }
            drop(done);
            Ok(())
        });
        let _ = is_done.recv_timeout(Self::CLOSE_TIMEOUT);
    }

    /// Sends what [`close`](Self::close) would leave, if that covers any command.
    pub(crate) fn export_results(
        &mut self,
        engine: &Engine<M, Payload>,
        to: oneshot::Sender<Results>,
    ) {
        self.forward(engine);
        let spool = self.new_spool();
        self.run(move |worker| {
            worker.update_record();
            if let Some(state) = &worker.state
                && let Some(results) = worker.recorder.export(state, spool)
            {
                let _ = to.send(results);
            }
            Ok(())
        });
    }

    /// Tells the node if equal states can have different digests.
    pub(crate) fn test_checksums(&self) {
        self.run(|worker| {
            let is_unstable = |state| has_unstable_digest(state, cheap_clones(state));
            if worker.state.as_ref().is_some_and(is_unstable) {
                worker.send_input(Input::UnstableChecksums);
            }
            Ok(())
        });
    }

    /// Replaces the copy with the snapshot at this index, even if the copy is newer.
    pub(crate) fn replace(&mut self, index: u64, spool: Spool) {
        self.forwarded = index;
        self.run(move |worker| {
            // Drop the old copy first, to lower the peak of memory.
            worker.state = None;
            worker.recorder.begin_after(index);
            (worker.state, worker.index) = (read_snapshot(&spool).map_err(failure)?.ok(), index);
            Ok(())
        });
    }

    /// Completes a read against the copy, once the copy has caught up with the node.
    pub(crate) fn read(&mut self, engine: &Engine<M, Payload>, then: Callback) {
        self.forward(engine);
        self.send(Task::Read(then));
    }

    /// Serializes the node's current state as a snapshot that can be decoded, in the finalized version if possible.
    /// `wait` returns the empty spool to fill. `then` also gets the version of the snapshot.
    pub(crate) fn save(
        &mut self,
        engine: &Engine<M, Payload>,
        is_for_new_cluster: bool,
        wait: impl FnOnce() -> Option<Spool> + Send + 'static,
        then: impl FnOnce(io::Result<Spool>, u32) -> Input + Send + 'static,
    ) {
        self.forward(engine);
        let index = engine.applied();
        self.run(move |worker| {
            // The spool is missing only if the node is stopping.
            let Some(mut spool) = wait() else {
                return Ok(());
            };
            let state = worker.state.as_ref().filter(|_| worker.index == index);
            let state = state.ok_or_else(|| failed("it lacks commands"))?;
            let (written, version) = match downgraded(state, is_for_new_cluster) {
                Some(bytes) => (spool.write_all(&bytes).map(|()| spool), state.version()),
                None => (
                    worker.read_back.snapshot(state, is_for_new_cluster, spool),
                    M::VERSION,
                ),
            };
            worker.send_input(then(written, version));
            Ok(())
        });
    }

    /// Deserializes the snapshot at this index for the node, and a second time for the copy unless the copy is newer.
    pub(crate) fn load(
        &mut self,
        index: u64,
        wait: impl FnOnce() -> Option<Spool> + Send + 'static,
        then: impl FnOnce(Result<Replicated<M>, Fault>) -> Input + Send + 'static,
    ) {
        // At the same index, the copy is missing if this binary could not read the stored snapshot.
        let is_older = self.forwarded <= index;
        self.forwarded = self.forwarded.max(index);
        self.run(move |worker| {
            // Drop the outdated copy first, to lower the peak of memory.
            worker.state.take_if(|_| is_older);
            // The spool is missing only if the node is stopping.
            let Some(spool) = wait() else { return Ok(()) };
            let read = || read_snapshot(&spool).map_err(failure);
            let state = on_new_thread(read)?;
            let is_needed = is_older && state.is_ok();
            worker.send_input(then(state));
            if is_needed {
                worker.recorder.begin_after(index);
                (worker.state, worker.index) = (read()?.ok(), index);
            }
            Ok(())
        });
    }
}

/// Returns a snapshot that the old binary can read, if the version is not finalized and `downgrade` works.
fn downgraded<M: StateMachine>(state: &Replicated<M>, is_for_new_cluster: bool) -> Option<Vec<u8>> {
    let reason = match catch_unwind(AssertUnwindSafe(|| state.downgraded(is_for_new_cluster))) {
        Ok(Ok(bytes)) => return bytes,
        Ok(Err(error)) => error.to_string(),
        Err(panic) => format!(
            "`downgrade` or `upgrade` has panicked: {}",
            text_of(&*panic)
        ),
    };
    error!(
        version = state.version(),
        reason, "cannot encode the state in the finalized version"
    );
    None
}

/// Runs a task on a fresh thread, so that its allocations land in another arena.
///
/// Allocators keep an arena with a lock for each thread. If the node's state were in the copy's arena, the node would
/// contend for that lock whenever it frees memory while the copy is busy.
fn on_new_thread<T: Send>(task: impl Fn() -> T + Sync) -> T {
    thread::scope(
        |scope| match thread::Builder::new().spawn_scoped(scope, &task) {
            Ok(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
            Err(_) => task(),
        },
    )
}
