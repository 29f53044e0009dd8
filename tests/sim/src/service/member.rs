//! A simulated node: an engine with its disk and its clock.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::{Done, Engine, Job, Options, Replicated, RequestId};

use super::disk::Disk;
use super::history::{Request, bytes_of};
use crate::random::Random;

pub(super) struct Member<M> {
    pub(super) id: NodeId,
    /// `None` while the node is down.
    pub(super) engine: Option<Engine<M, Vec<u8>>>,
    pub(super) disk: Disk,
    /// Jobs that are not done, each with the time of its end.
    jobs: Vec<(u64, Job<Vec<u8>>)>,
    /// When the process was started, and how many milliseconds of its clock pass in a thousand real ones.
    started_ms: u64,
    clock_rate: u64,
    /// The longest time that a job takes.
    disk_ms: u64,
    /// A second copy of the state and its index, if the node makes its snapshots from one.
    copy: Option<(u64, Replicated<M>)>,
    /// The index and the bytes of snapshots that were made so, until they are compared.
    pub(super) replayed: Vec<(u64, Vec<u8>)>,
    pub(super) requests: BTreeMap<RequestId, Request>,
    /// The index at which its state was compared last.
    pub(super) checked: u64,
}

impl<M: StateMachine> Member<M> {
    pub(super) fn new(id: NodeId, random: &mut Random) -> Self {
        let disk_ms = match random.below(4) {
            0 => 100,
            _ => random.between(1, 10),
        };
        Self {
            id,
            engine: None,
            disk: Disk::default(),
            jobs: Vec::new(),
            started_ms: 0,
            clock_rate: random.between(950, 1_050),
            disk_ms,
            copy: random.chance(500).then(Default::default),
            replayed: Vec::new(),
            requests: BTreeMap::new(),
            checked: 0,
        }
    }

    /// The time of this process.
    pub(super) fn clock_ms(&self, now_ms: u64) -> u64 {
        (now_ms - self.started_ms) * self.clock_rate / 1_000
    }

    pub(super) fn start(
        &mut self,
        mut options: Options,
        now_ms: u64,
        random: &mut Random,
    ) -> &mut Engine<M, Vec<u8>> {
        self.started_ms = now_ms;
        options.driver.seed = random.next_u64();
        self.copy = self.copy.take().map(|_| Default::default());
        options.driver.has_copy = self.copy.is_some();
        let stored = self.disk.stored();
        let engine = Engine::restart(self.id, M::default(), options, stored, 0);
        self.engine
            .insert(engine.expect("what was stored fits together"))
    }

    /// The power fails. A batch that is being written is stored, or not.
    pub(super) fn crash(&mut self, random: &mut Random) {
        self.engine = None;
        self.requests.clear();
        for (_, job) in self.jobs.drain(..) {
            if let Job::Store(batch) = job
                && random.chance(500)
            {
                self.disk.store(&batch);
            }
        }
    }

    /// Starts all jobs that there are.
    pub(super) fn begin_jobs(&mut self, now_ms: u64, random: &mut Random) {
        while let Some(job) = self.engine.as_mut().and_then(Engine::next_job) {
            let job = match job {
                Job::SaveCopy(new) => {
                    Job::Save(new, self.copy_state().expect("the node has a copy"))
                }
                job => job,
            };
            self.jobs
                .push((now_ms + random.below(self.disk_ms + 1), job));
        }
    }

    /// Brings the second copy up to date. Returns its bytes, and keeps them to be compared.
    pub(super) fn copy_state(&mut self) -> Option<Vec<u8>> {
        let (index, copy) = self.copy.as_mut()?;
        if let Some(replay) = self.engine.as_ref()?.replay(*index) {
            *index = replay.end();
            replay
                .run(copy, |_, _| ())
                .expect("the engine has applied these commands");
        }
        let bytes = bytes_of(copy);
        self.replayed.push((*index, bytes.clone()));
        Some(bytes)
    }

    /// Ends the jobs whose time is over. Returns packets with parts of snapshots.
    pub(super) fn end_jobs(&mut self, now_ms: u64) -> Vec<(NodeId, Vec<u8>)> {
        let mut packets = Vec::new();
        let ended: Vec<_> = self.jobs.extract_if(.., |it| it.0 <= now_ms).collect();
        for (_, job) in ended {
            let done = match job {
                Job::Store(batch) => {
                    self.disk.store(&batch);
                    Done::Stored(batch)
                }
                Job::SendChunk(to, chunk) => {
                    let start = chunk.offset() as usize;
                    let mut packet = Vec::new();
                    // The snapshot can have been replaced since. The receiver finds out.
                    if let Some(bytes) = self.disk.snapshot.get(start..start + chunk.len()) {
                        chunk.encode(bytes, &mut packet).expect("a vector has room");
                        packets.push((to, packet));
                    }
                    continue;
                }
                Job::SaveCopy(new) => Done::NotSaved(new),
                Job::Save(mut new, bytes) => {
                    new.write(&bytes);
                    self.disk.save(new.position(), bytes);
                    Done::Saved(new)
                }
                Job::Load(snapshot) => {
                    // If the snapshot cannot be read, the engine stops.
                    if let Some((index, copy)) = &mut self.copy
                        && self.disk.stored().snapshot.as_ref() == Some(&snapshot)
                        && copy.load(&self.disk.snapshot).is_ok()
                    {
                        *index = snapshot.position().index.get();
                    }
                    Done::Loaded(snapshot, self.disk.snapshot.clone())
                }
            };
            if let Some(engine) = &mut self.engine {
                engine.finish(done);
            }
        }
        packets
    }
}
