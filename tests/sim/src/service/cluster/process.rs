//! [`Process`]: a running node, with the event loop of a server.

use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use core::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};

use raftbare::NodeId;
use raftbare::replica::Problem;
use raftbare_service::RawMachine;
use raftbare_service::driver::{GracefulShutdown, ReplicatedState as _};
use raftbare_service::engine::{
    Diagnostics, Done, Engine, Error, Job, LeaderChange, Maintenance, Output, PoisonRecovery,
    Replicated, RequestId, ResyncError, Stop, Times, WitnessPolicy, version_in_snapshot,
};
use raftbare_service::witness::{Frame, Reader};

use super::config::Config;
use super::copy::{ReadCopy, bytes_of, snapshot_of};
use super::disk::Disk;
use super::witness::{SEAT, WITNESS};
use crate::random::Random;

/// The state of the thread of a node, as the operating system sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Thread {
    Runs,
    /// The whole process is stopped.
    Stopped,
    /// The machine is paused, and its clock stands still.
    Suspended,
    /// The thread waits for a processor, and gets one in this many of 1,000 milliseconds.
    Queued(u64),
    /// The thread is blocked in a long call.
    Busy,
}

/// The results of a turn.
#[derive(Default)]
pub(super) struct Turn {
    pub(super) packets: Vec<(NodeId, Vec<u8>)>,
    pub(super) answers: Vec<(RequestId, Result<Vec<u8>, Error>)>,
    pub(super) leader_change: Option<LeaderChange>,
    pub(super) loaded_snapshots: u64,
    pub(super) stop: Option<Stop>,
    pub(super) has_shut_down: bool,
}

#[derive(Debug)]
pub struct Process<M> {
    pub engine: Engine<M, Vec<u8>>,
    pub maintenance: Option<Maintenance>,
    pub diagnostics: Option<Diagnostics>,
    pub copy: Option<ReadCopy<M>>,
    pub thread: Thread,
    /// The clock of the process, which starts at 0, and how far it has jumped ahead.
    pub now_ms: u64,
    pub skew_ms: u64,
    /// Without an input, the engine gets a turn only at its deadline.
    pub has_input: bool,
    /// The index and the message of the last command that has panicked.
    pub panic: Option<(u64, String)>,
    /// The index and the bytes of the last snapshot that was made from the second copy.
    pub copied_snapshot: Option<(u64, Vec<u8>)>,
    /// The result of the last [resync](Self::resync), once it has ended.
    pub resync_result: Option<Result<(), ResyncError>>,
    pub(super) inbox: Vec<(u64, Vec<u8>)>,
    /// Before its first turn, an engine has not asked for its snapshot yet. A server exports no state then.
    pub(super) has_run: bool,
    started_ms: u64,
    /// The next wake-up. It is computed after each turn, as on a server: asked later, the engine would postpone a
    /// wake-up that is due.
    deadline_ms: u64,
    is_scheduled: bool,
    times: Times,
    /// Each job with its start, and its duration unless that is the current `Config::disk_ms`.
    jobs: Vec<(u64, Option<u64>, Job<Vec<u8>>)>,
    shutdown: Option<GracefulShutdown>,
    witness_reader: Reader,
    witness_policy: Option<WitnessPolicy>,
}

impl<M: RawMachine + Default> Process<M> {
    pub(super) fn start(id: u64, config: &Config, disk: &Disk, seed: u64, now_ms: u64) -> Self {
        let mut options = config.options.clone();
        options.driver.seed = seed;
        if config.has_maintenance {
            options.driver.guard = Some(guard);
        }
        let copy = options.driver.has_copy.then(ReadCopy::default);
        let engine = Engine::restart(NodeId::new(id), M::default(), options, disk.stored(), 0);
        let mut engine = engine.expect("what was stored fits together");
        engine.set_calendar(raftbare_service::engine::test_calendar);
        if config.has_witness {
            engine.replica_mut().set_witnesses([NodeId::new(WITNESS)]);
        }
        if config.holds_upgrades {
            engine.hold_upgrades();
        }
        let recovery = (config.has_maintenance).then(|| PoisonRecovery::new(&mut engine, &[]));
        Self {
            maintenance: recovery.map(|it| configure(Maintenance::new(it), config, disk)),
            diagnostics: (config.has_diagnostics)
                .then(|| Diagnostics::new(engine.replica().node(), 0)),
            engine,
            copy,
            thread: Thread::Runs,
            now_ms: 0,
            skew_ms: 0,
            has_input: true,
            panic: None,
            copied_snapshot: None,
            resync_result: None,
            inbox: Vec::new(),
            started_ms: now_ms,
            has_run: false,
            deadline_ms: 0,
            is_scheduled: true,
            times: Times::default(),
            jobs: Vec::new(),
            shutdown: None,
            witness_reader: Reader::default(),
            witness_policy: (config.has_witness && config.has_diagnostics)
                .then(|| WitnessPolicy::new(config.max_throttle_ms)),
        }
    }

    /// The power fails. A batch that is being written is stored, or not.
    pub(super) fn crash(self, disk: &mut Disk, random: &mut Random) {
        for (.., job) in self.jobs {
            if let Job::Store(batch) = job
                && random.chance(500)
            {
                disk.store(&batch);
            }
        }
    }

    /// Begins a graceful shutdown. A leader hands over first.
    pub fn shut_down(&mut self) {
        self.shutdown = Some(GracefulShutdown::new(self.now_ms, 1_000));
        (self.diagnostics.iter_mut()).for_each(Diagnostics::on_shutdown);
    }

    /// Returns the problems that the engine, the consistency check and the diagnostics report.
    pub fn problems(&self) -> Vec<Problem> {
        let divergence = self.check().into_iter().flat_map(|it| {
            it.problems()
                .chain(it.verdicts(self.engine.replica().node().id()))
        });
        let diagnosed = self.diagnostics.iter().flat_map(Diagnostics::problems);
        (self
            .engine
            .problems()
            .chain(self.engine.rollback_problems())
            .chain(divergence)
            .chain(diagnosed))
        .collect()
    }

    /// Advances the clocks by a millisecond, and decides whether the thread gets a processor in it.
    pub(super) fn tick(&mut self, config: &Config, now_ms: u64, random: &mut Random) {
        let (runs, others_run) = match self.thread {
            Thread::Runs => (true, true),
            Thread::Stopped | Thread::Suspended => (false, false),
            Thread::Queued(per_mille) => (random.chance(per_mille), random.chance(per_mille)),
            Thread::Busy => (false, true),
        };
        self.is_scheduled = runs;
        self.started_ms += u64::from(self.thread == Thread::Suspended);
        self.has_input |= self.shutdown.is_some();
        self.now_ms = (now_ms - self.started_ms) * config.clock_rate / 1_000 + self.skew_ms;
        self.times.process_ms += u64::from(others_run);
        self.times.queued_ms += u64::from(matches!(self.thread, Thread::Queued(_)) && !runs);
    }

    /// Returns whether an input or a deadline calls for a turn.
    pub(super) fn is_due(&self, config: &Config) -> bool {
        let now_ms = self.now_ms;
        self.is_scheduled
            && (self.has_input
                || !self.inbox.is_empty()
                || self.jobs.iter().any(|it| has_ended(it, config, now_ms))
                || self.deadline_ms <= now_ms)
    }

    /// Continues with the state of another node, if this binary can read it. Returns whether it can.
    pub(super) fn adopt(&mut self, index: u64, snapshot: &[u8]) -> bool {
        let mut state = Replicated::default();
        let is_read = state.load(snapshot).is_ok()
            && self.copy.as_mut().is_none_or(|it| it.load(index, snapshot));
        if is_read {
            self.engine.adopt(index, state);
        }
        is_read
    }

    /// Handles the inputs, runs the maintenance steps and the engine, and begins jobs, in the same order as a server.
    pub(super) fn turn(&mut self, config: &Config, disk: &mut Disk, random: &mut Random) -> Turn {
        let (mut turn, now_ms) = (Turn::default(), self.now_ms);
        (self.has_input, self.has_run) = (false, true);
        self.end_jobs(config, disk, &mut turn);
        for (from, bytes) in core::mem::take(&mut self.inbox) {
            self.receive(from, &bytes);
        }
        let engine = &mut self.engine;
        if (self.shutdown.as_mut()).is_some_and(|it| it.hand_over(engine.replica_mut(), now_ms)) {
            turn.has_shut_down = true;
            return turn;
        }
        if let Some(diagnostics) = &mut self.diagnostics {
            turn.leader_change = diagnostics.step(engine, now_ms, self.times);
        }
        if let Some(maintenance) = &mut self.maintenance {
            maintenance.step(engine, now_ms);
        }
        if let Some(policy) = &mut self.witness_policy {
            policy.step(engine, now_ms);
            if let Some(is_connected) = config.is_connected.filter(|_| policy.wants_check()) {
                policy.on_check(is_connected, now_ms, now_ms);
                self.has_input = true;
            }
        }
        let result = engine.outputs(now_ms, |output| match output {
            Output::Send(to, packet) => {
                let mut bytes = Vec::new();
                packet.encode(&mut bytes).expect("a vector has room");
                turn.packets.push((to, bytes));
            }
            Output::Answer(request, answer) => turn.answers.push((request, answer)),
        });
        turn.stop = result.err();
        self.panic = PANIC.take().or(self.panic.take());
        if let Some(copy) = &mut self.copy {
            for checksum in copy.follow(engine, config.has_checksums) {
                let maintenance = self.maintenance.as_mut().expect("checksums need it");
                maintenance.consistency_check_mut().record(engine, checksum);
                self.has_input = true;
            }
        }
        self.step_check(config, disk);
        self.begin_jobs(config, random);
        let deadlines = self.diagnostics.iter().map(Diagnostics::deadline);
        self.deadline_ms = deadlines.fold(self.engine.deadline(now_ms), u64::min);
        turn
    }

    fn receive(&mut self, from: u64, bytes: &[u8]) {
        let (engine, sender) = (&mut self.engine, NodeId::new(from));
        if from == WITNESS {
            let id = engine.replica().node().id().get();
            for sealed in bytes.iter().filter_map(|&it| self.witness_reader.push(it)) {
                if let Some(Frame::Reply(reply)) = sealed.open(SEAT.store, id) {
                    engine.receive(sender, &reply, self.now_ms);
                }
            }
            return;
        }
        (self.diagnostics.iter_mut()).for_each(|it| it.on_packet(sender, bytes));
        (self.witness_policy.iter_mut()).for_each(|it| it.on_packet(sender, self.now_ms));
        if let Some(maintenance) = &mut self.maintenance {
            maintenance
                .consistency_check_mut()
                .on_packet(engine, sender, bytes);
        }
        match bytes {
            [] => engine.replica_mut().handle_partial_envelope(sender),
            _ => engine.receive(sender, bytes, self.now_ms),
        }
    }

    fn begin_jobs(&mut self, config: &Config, random: &mut Random) {
        while let Some(job) = self.engine.next_job() {
            let job = match job {
                Job::SendChunk(..) if self.withhold_snapshot() => continue,
                Job::SaveCopy(new) => {
                    let copy = self.copy.as_ref().expect("the node has a copy");
                    assert_eq!(copy.index, new.position().index.get());
                    self.copied_snapshot = Some((copy.index, bytes_of(&copy.state)));
                    let bytes = snapshot_of(&copy.state);
                    match self
                        .engine
                        .accept_snapshot(version_in_snapshot(&bytes).unwrap_or(0))
                    {
                        true => Job::Save(new, bytes),
                        false => Job::SaveCopy(new),
                    }
                }
                job => job,
            };
            let duration_ms = match job {
                _ if config.has_disk_jitter => Some(random.between(0, config.disk_ms)),
                Job::Store(_) => None,
                _ => Some(0),
            };
            self.jobs.push((self.now_ms, duration_ms, job));
        }
    }

    fn end_jobs(&mut self, config: &Config, disk: &mut Disk, turn: &mut Turn) {
        for (.., job) in (self.jobs).extract_if(.., |it| has_ended(it, config, self.now_ms)) {
            self.engine.finish(match job {
                Job::Store(batch) if config.is_disk_full => Done::Failed(batch),
                Job::Store(batch) => {
                    disk.store(&batch);
                    Done::Stored(batch)
                }
                Job::SendChunk(to, chunk) => {
                    let (start, mut packet) = (chunk.offset() as usize, Vec::new());
                    // A job that overtakes this job can replace the snapshot. The receiver detects that.
                    match disk.snapshot.get(start..start + chunk.len()) {
                        Some(part) => {
                            chunk.encode(part, &mut packet).expect("a vector has room");
                            turn.packets.push((to, packet));
                        }
                        None => assert!(config.has_disk_jitter, "the snapshot lacks a chunk"),
                    }
                    continue;
                }
                Job::SaveCopy(new) => Done::NotSaved(new),
                Job::Save(mut new, bytes) => {
                    new.write(&bytes);
                    disk.save(new.position(), bytes);
                    Done::Saved(new)
                }
                Job::Load(snapshot) => {
                    let index = snapshot.position().index.get();
                    // If the snapshot cannot be read, the engine stops, or halts apply.
                    if let Some(copy) = self.copy.as_mut().filter(|it| it.index < index)
                        && disk.stored().snapshot.as_ref() == Some(&snapshot)
                    {
                        copy.load(index, &disk.snapshot);
                    }
                    turn.loaded_snapshots += 1;
                    Done::Loaded(snapshot, disk.snapshot.clone())
                }
            });
        }
    }
}

fn configure(mut maintenance: Maintenance, config: &Config, disk: &Disk) -> Maintenance {
    let check = maintenance.consistency_check_mut();
    check.set_quarantine(config.has_quarantine);
    if let Some(index) = disk.diverged_at {
        check.set_diverged_at(index);
    }
    if disk.is_copied {
        check.expect_copy(0);
    }
    maintenance
}

fn has_ended<J>(job: &(u64, Option<u64>, J), config: &Config, now_ms: u64) -> bool {
    job.0 + job.1.unwrap_or(config.disk_ms) <= now_ms
}

std::thread_local! {
    /// A guard is a function pointer, so it has no other way to report.
    static PANIC: Cell<Option<(u64, String)>> = const { Cell::new(None) };
}

fn guard(index: u64, apply: &mut dyn FnMut()) {
    if let Err(panic) = catch_unwind(AssertUnwindSafe(apply)) {
        PANIC.set(Some((index, panic_message(&*panic).into())));
    }
}

pub(crate) fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("no message")
}
