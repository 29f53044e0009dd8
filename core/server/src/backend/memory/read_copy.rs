//! [`SecondCopy`]: a second copy of the state on its own thread, for slow work: queries, reads of the whole state, checksums
//! and snapshots. It only replays commands that the node has already applied.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread;

use raftbare_service::StateMachine;
use raftbare_service::engine::{self, Engine, Fault, Replay, Replicated};

use crate::Stop;
use crate::inbox::{End, Input, Then};
use crate::protocol::encoding::{read_snapshot, write_snapshot};
use crate::storage::log::Payload;
use crate::storage::open::failure;
use crate::storage::spool::Spool;
use crate::util::panics::text_of;
use crate::util::tasks::job;

mod checksums;

use checksums::Checks;

type Task<M> = Box<dyn FnOnce(&mut Worker<M>) -> Result<(), Stop> + Send>;

/// The node's handle to the thread. The thread holds no part of the store, so a stopping node does not wait for it.
pub(crate) struct SecondCopy<M> {
    tasks: Sender<Task<M>>,
    folder: Arc<Path>,
    /// The index that the copy will have applied after the tasks queued so far.
    fed: u64,
    /// When [`follow`](Self::follow) last forwarded commands.
    fed_ms: u64,
}

impl<M: StateMachine + Send> SecondCopy<M> {
    /// Waking the thread costs more than applying a command, so commands are batched for this long unless a read needs them.
    const FEED_MS: u64 = 20;

    /// Starts the thread. [Spool](Spool) files are created in `spool_dir`.
    pub(crate) fn start(id: u64, folder: Arc<Path>, inbox: Sender<Input<M>>) -> io::Result<Self> {
        let (tasks, queue) = channel::<Task<M>>();
        let mut worker = Worker {
            state: Some(Replicated::default()),
            index: 0,
            checks: Checks::new(),
            inbox,
        };
        let work = job(move || {
            let run = AssertUnwindSafe(|| queue.iter().try_for_each(|task| task(&mut worker)));
            if let Err(stop) =
                catch_unwind(run).unwrap_or_else(|panic| Err(failed(text_of(&*panic))))
            {
                worker.tell(Input::Failed(stop));
            }
        });
        let thread = thread::Builder::new().name(format!("raft-copy-{id}"));
        thread.spawn(work)?;
        Ok(Self {
            tasks,
            folder,
            fed: 0,
            fed_ms: 0,
        })
    }

    fn run(&self, task: impl FnOnce(&mut Worker<M>) -> Result<(), Stop> + Send + 'static) {
        // If the thread has failed, it has already reported that to the node.
        let _ = self.tasks.send(Box::new(task));
    }

    pub(crate) fn new_spool(&self) -> Spool {
        Spool::new(self.folder.clone())
    }

    /// Forwards the commands that the node has applied, if a batch is due. Call this after each turn.
    pub(crate) fn follow(&mut self, engine: &Engine<M, Payload>, now_ms: u64) {
        if now_ms >= self.fed_ms + Self::FEED_MS {
            self.fed_ms = now_ms;
            self.feed(engine);
        }
    }

    fn feed(&mut self, engine: &Engine<M, Payload>) {
        if let Some(replay) = engine.replay(self.fed) {
            self.fed = replay.end();
            self.run(|worker| worker.apply(replay));
        }
    }

    /// Completes a read against the copy, once the copy has caught up with the node.
    pub(crate) fn show(&mut self, engine: &Engine<M, Payload>, then: Then<M>) {
        self.feed(engine);
        self.run(|worker| {
            let state = worker.state.as_ref().map(Replicated::machine);
            let end = state.map(|state| End {
                state,
                applied: worker.index,
                answer: Vec::new(),
            });
            if let Some(last_step) = then(end.ok_or(engine::Error::Outdated)) {
                last_step();
            }
            Ok(())
        });
    }

    /// Serializes the node's current state as a snapshot. `then` can return an input for the node.
    pub(crate) fn save(
        &mut self,
        engine: &Engine<M, Payload>,
        is_for_new_cluster: bool,
        then: impl FnOnce(io::Result<Spool>) -> Option<Input<M>> + Send + 'static,
    ) {
        self.feed(engine);
        let (mut spool, index) = (self.new_spool(), engine.applied());
        self.run(move |worker| {
            let state = worker.state.as_ref().filter(|_| worker.index == index);
            let state = state.ok_or_else(|| failed("it lacks commands"))?;
            let written = write_snapshot(state, is_for_new_cluster, &mut spool);
            then(written.map(|()| spool))
                .into_iter()
                .for_each(|it| worker.tell(it));
            Ok(())
        });
    }

    /// Deserializes the snapshot at this index for the node, and a second time for the copy if the copy is older.
    pub(crate) fn load(
        &mut self,
        index: u64,
        wait: impl FnOnce() -> Option<Spool> + Send + 'static,
        then: impl FnOnce(Result<Replicated<M>, Fault>) -> Input<M> + Send + 'static,
    ) {
        let is_older = self.fed < index;
        self.fed = self.fed.max(index);
        self.run(move |worker| {
            // Drop the outdated copy first, to lower the peak of memory.
            worker.state.take_if(|_| is_older);
            // The spool is missing only if the node is stopping.
            let Some(spool) = wait() else { return Ok(()) };
            let read =
                || read_snapshot(&spool).map_err(|error| Stop::store(failure(&error.into())));
            let state = on_new_thread(read)?;
            let is_needed = is_older && state.is_ok();
            worker.tell(then(state));
            if is_needed {
                (worker.state, worker.index) = (read()?.ok(), index);
            }
            Ok(())
        });
    }
}

/// The data that the copy's thread owns.
struct Worker<M> {
    /// The copy, or `None` if this binary cannot deserialize the last snapshot.
    state: Option<Replicated<M>>,
    index: u64,
    checks: Checks,
    inbox: Sender<Input<M>>,
}

impl<M: StateMachine> Worker<M> {
    fn tell(&self, input: Input<M>) {
        let _ = self.inbox.send(input);
    }

    fn apply(&mut self, replay: Replay<Payload>) -> Result<(), Stop> {
        let state = self
            .state
            .as_mut()
            .ok_or_else(|| failed("it lacks a snapshot"))?;
        self.index = replay.end();
        let applied = replay.run(state, |state, index| {
            if let Some((checksum, time)) = self.checks.after(state, index) {
                let _ = self.inbox.send(Input::Checked(checksum, time));
            }
        });
        applied.map_err(|stall| failed(&format!("it cannot apply command {}", stall.index)))
    }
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

fn failed(reason: &str) -> Stop {
    Stop::failed(format!(
        "the state machine has failed on the second copy of the state: {reason}. Make sure that `apply` is deterministic, \
         and that `upgrade` and serde do not panic. Then start this node again"
    ))
}
