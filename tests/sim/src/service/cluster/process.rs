//! [`Process`]: a running node, with the event loop of a server or of firmware.

use alloc::string::String;
use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::Problem;
use raftbare_service::RawMachine;
use raftbare_service::control_plane::{Admission, ControlPlane, LocalHealth, Timing, TurnInputs};
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::{
    Done, Engine, Error, Job, LeaderChange, Maintenance, Output, PoisonRecovery, Replicated,
    RequestId, ResyncError, Stop, Times, WitnessPolicy, version_in_snapshot,
};
use raftbare_service::witness::{Frame, Reader};

use super::config::Config;
use super::copy::{ReadCopy, bytes_of, snapshot_of};
use super::disk::Disk;
use super::panics::{PANIC, guard};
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
struct RunningJob {
    job: Job<Vec<u8>>,
    started_ms: u64,
    /// `None`: the job takes the current [`Config::disk_ms`], so a test can end a stall of the disk.
    duration_ms: Option<u64>,
}

impl RunningJob {
    fn has_ended(&self, config: &Config, now_ms: u64) -> bool {
        self.started_ms + self.duration_ms.unwrap_or(config.disk_ms) <= now_ms
    }
}

#[derive(Debug)]
pub struct Process<M> {
    pub engine: Engine<M, Vec<u8>>,
    /// `None` unless the node is a server.
    pub control: Option<ControlPlane>,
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
    jobs: Vec<RunningJob>,
    witness_reader: Reader,
}

impl<M: RawMachine + Default> Process<M> {
    pub(super) fn start(id: u64, config: &Config, disk: &Disk, seed: u64, now_ms: u64) -> Self {
        let mut options = config.options.clone();
        options.driver.seed = seed;
        if config.is_server {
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
        Self {
            control: config
                .is_server
                .then(|| control_plane(&mut engine, config, disk, seed)),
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
            witness_reader: Reader::default(),
        }
    }

    /// The power fails. A batch that is being written is stored, or not.
    pub(super) fn crash(self, disk: &mut Disk, random: &mut Random) {
        for RunningJob { job, .. } in self.jobs {
            if let Job::Store(batch) = job
                && random.chance(500)
            {
                disk.store(&batch);
            }
        }
    }

    /// Returns the control plane of a server.
    pub fn control(&mut self) -> &mut ControlPlane {
        self.control.as_mut().expect("the node is a server")
    }

    /// Begins the graceful shutdown of a server. A leader hands over first.
    pub fn shut_down(&mut self) {
        let control = self.control.as_mut().expect("the node is a server");
        control.begin_shutdown(&self.engine, self.now_ms);
    }

    /// Returns the problems of the control plane, or else those of the engine.
    pub fn problems(&self) -> Vec<Problem> {
        match &self.control {
            Some(control) => control.problems(&self.engine).collect(),
            None => self.engine.problems().collect(),
        }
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
        if self.thread == Thread::Suspended {
            // A later start keeps the clock where it is.
            self.started_ms += 1;
        }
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
                || self.jobs.iter().any(|it| it.has_ended(config, now_ms))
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

    /// Handles the inputs, runs a turn, and begins jobs. `witness_ms` is the storage latency of the witness, if it answers.
    pub(super) fn turn(
        &mut self,
        config: &Config,
        disk: &mut Disk,
        witness_ms: Option<u64>,
        random: &mut Random,
    ) -> Turn {
        let mut turn = Turn::default();
        let now_ms = self.now_ms;
        self.has_input = false;
        self.has_run = true;
        self.end_jobs(config, disk, &mut turn);
        for (from, bytes) in core::mem::take(&mut self.inbox) {
            self.receive(from, &bytes);
        }
        self.assert_no_lost_data();
        if let Some(control) = &mut self.control
            && control.poll_shutdown(&mut self.engine, now_ms).is_some()
        {
            turn.has_shut_down = true;
            return turn;
        }
        self.run_engine(config, witness_ms, &mut turn);
        if let Some(panic) = PANIC.take() {
            self.panic = Some(panic);
        }
        if let Some(copy) = &mut self.copy {
            for checksum in copy.catch_up(&self.engine, config.has_checksums) {
                let control = self.control.as_mut().expect("checksums need a server");
                control
                    .consistency_check_mut()
                    .record(&mut self.engine, checksum);
                self.has_input = true;
            }
        }
        self.check_connectivity(config);
        self.step_check(config, disk);
        self.begin_jobs(config, random);
        self.deadline_ms = match &self.control {
            Some(control) => control.deadline(&self.engine, now_ms),
            None => self.engine.deadline(now_ms),
        };
        turn
    }

    /// A server would stop here. These disks lose no stored data, so that would be a false alarm.
    fn assert_no_lost_data(&self) {
        let replica = self.engine.replica();
        let mut problems = replica.problems();
        if let Some(problem) = problems.find(|problem| *problem == Problem::LeaderLacksCommits) {
            panic!("node {} reports: {problem}", replica.node().id());
        }
    }

    fn run_engine(&mut self, config: &Config, witness_ms: Option<u64>, turn: &mut Turn) {
        let can_serve = self.engine.stall().is_none() && !self.is_quarantined();
        let emit = |output: Output<'_, Vec<u8>>| match output {
            Output::Send(to, packet) => {
                let mut bytes = Vec::new();
                packet.encode(&mut bytes).expect("a vector has room");
                turn.packets.push((to, bytes));
            }
            Output::Answer(request, answer) => turn.answers.push((request, answer)),
        };
        let Some(control) = &mut self.control else {
            turn.stop = self.engine.outputs(self.now_ms, emit).err();
            return;
        };
        let inputs = TurnInputs {
            now_ms: self.now_ms,
            times: self.times,
            subscribers: config.subscribers,
        };
        let local_health = || LocalHealth {
            can_serve,
            admission: Admission::Accepted,
            lacks_store: config.lacks_store,
            witnesses: witness_ms
                .map(|ms| (WITNESS, Some(ms)))
                .into_iter()
                .collect(),
        };
        match control.turn(&mut self.engine, inputs, local_health, emit) {
            Ok(events) => turn.leader_change = events.leader_change,
            Err(stop) => turn.stop = Some(stop),
        }
    }

    /// Answers the witness policy at once, unless the check hangs.
    fn check_connectivity(&mut self, config: &Config) {
        if let Some(policy) = self.control.as_mut().map(ControlPlane::witness_policy_mut)
            && policy.wants_check()
            && let Some(is_connected) = config.is_connected
        {
            policy.on_check(is_connected, self.now_ms, self.now_ms);
            self.has_input = true;
        }
    }

    fn receive(&mut self, from: u64, bytes: &[u8]) {
        if from != WITNESS {
            return self.on_frame(NodeId::new(from), bytes);
        }
        let id = self.engine.replica().node().id().get();
        for &byte in bytes {
            if let Some(sealed) = self.witness_reader.push(byte)
                && let Some(Frame::Reply(reply)) = sealed.open(SEAT.store, id)
            {
                self.on_frame(NodeId::new(WITNESS), &reply);
            }
        }
    }

    /// Empty bytes stand for a part of a frame.
    fn on_frame(&mut self, from: NodeId, bytes: &[u8]) {
        let engine = &mut self.engine;
        match (&mut self.control, bytes) {
            (Some(control), []) => control.on_partial_frame(engine, from, self.now_ms),
            (Some(control), _) => _ = control.on_frame(engine, &mut (), from, bytes, self.now_ms),
            (None, []) => engine.replica_mut().handle_partial_envelope(from),
            (None, _) => engine.receive(from, bytes, self.now_ms),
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
                    let version = version_in_snapshot(&bytes).unwrap_or(0);
                    if self.engine.accept_snapshot(version) {
                        Job::Save(new, bytes)
                    } else {
                        Job::SaveCopy(new)
                    }
                }
                job => job,
            };
            let duration_ms = match job {
                _ if config.has_disk_jitter => Some(random.between(0, config.disk_ms)),
                Job::Store(_) => None,
                Job::Load(_) => Some(config.load_ms),
                _ => Some(0),
            };
            self.jobs.push(RunningJob {
                job,
                started_ms: self.now_ms,
                duration_ms,
            });
        }
    }

    fn end_jobs(&mut self, config: &Config, disk: &mut Disk, turn: &mut Turn) {
        for RunningJob { job, .. } in self
            .jobs
            .extract_if(.., |it| it.has_ended(config, self.now_ms))
        {
            self.engine.finish(match job {
                Job::Store(batch) if config.is_disk_full => Done::Failed(batch),
                Job::Store(batch) => {
                    disk.store(&batch);
                    Done::Stored(batch)
                }
                Job::SendChunk(to, chunk) => {
                    let start = chunk.offset() as usize;
                    let mut packet = Vec::new();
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

fn control_plane<M: RawMachine>(
    engine: &mut Engine<M, Vec<u8>>,
    config: &Config,
    disk: &Disk,
    seed: u64,
) -> ControlPlane {
    Timing::adapt(engine);
    let maintenance = Maintenance::new(PoisonRecovery::new(engine, &[]));
    let policy = WitnessPolicy::new(config.max_throttle_ms);
    let mut control = ControlPlane::new(engine.replica().node(), maintenance, policy, seed);
    let check = control.consistency_check_mut();
    check.set_quarantine(config.has_quarantine);
    if let Some(index) = disk.diverged_at {
        check.set_diverged_at(index);
    }
    if disk.is_copied {
        check.expect_copy(0);
    }
    control
}
