//! [`Fleet`]: three nodes as on servers, with snapshots and second copies, each of which can run another program.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use raftbare::NodeId;
use raftbare::replica::Problem;
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::{
    Comparing, Done, Engine, Error, Healing, Job, Options, Output, Replicated, RequestId, Stop,
    Tidying,
};
use raftbare_service::{Context, FormatError, RawMachine};

use crate::disk::Disk;

/// A command is its kind and a number. The other kinds are the versions that it needs.
pub(crate) const POISON: u8 = 99;
/// Every program panics at this kind.
pub(crate) const FATAL: u8 = 2 * POISON;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Program {
    pub(crate) version: u32,
    pub(crate) oldest: u32,
    pub(crate) panics: bool,
}

pub(crate) fn version(version: u32) -> Program {
    Program {
        version,
        ..Program::default()
    }
}

thread_local! {
    /// That of the node whose turn it is.
    static PROGRAM: Cell<Program> = Cell::default();
}

/// The number and the version of each command. They are also its answer.
pub(crate) struct Notes(Vec<[u8; 2]>, Program);

impl Default for Notes {
    fn default() -> Self {
        Self(Vec::new(), PROGRAM.get())
    }
}

impl RawMachine for Notes {
    fn apply_raw(
        &mut self,
        command: &[u8],
        context: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        // A program knows nothing of later versions.
        let note = [command[1], context.version.min(self.1.version) as u8];
        self.0.push(note);
        if command[0] == FATAL || command[0] == POISON && self.1.panics {
            resume_unwind(Box::new(()));
        }
        answer.extend(note);
        Ok(())
    }

    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
        bytes.extend(self.0.as_flattened());
        Ok(())
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        self.0 = bytes.as_chunks().0.to_vec();
        Ok(())
    }

    fn versions_raw(&self) -> RangeInclusive<u32> {
        self.1.oldest..=self.1.version
    }

    fn needs_raw(&self, command: &[u8]) -> u32 {
        (command[0] % POISON).into()
    }

    /// This has no effect on a node without step hashes.
    fn is_external_raw() -> bool {
        true
    }
}

pub(crate) struct Process {
    pub(crate) engine: Engine<Notes, Vec<u8>>,
    pub(crate) comparing: Comparing,
    pub(crate) tidying: Tidying,
    /// The program of a state that the node rebuilds or adopts.
    pub(crate) next_state: Program,
    healing: Healing,
    copy: (u64, Replicated<Notes>),
}

#[derive(Default)]
pub(crate) struct Fleet {
    pub(crate) now_ms: u64,
    pub(crate) running: BTreeMap<u64, Process>,
    pub(crate) disks: BTreeMap<u64, Disk>,
    pub(crate) wire: Vec<(u64, NodeId, Vec<u8>)>,
    pub(crate) answers: BTreeMap<RequestId, Result<Vec<u8>, Error>>,
    pub(crate) stops: BTreeMap<u64, Stop>,
    pub(crate) adoptions: usize,
    /// This node sends only the kinds of frames that version 0.1.4 has.
    pub(crate) sends_old_frames: Option<u64>,
}

pub(crate) fn bytes_of(state: &Replicated<Notes>) -> Vec<u8> {
    let mut bytes = Vec::new();
    state.save(&mut bytes).unwrap();
    bytes
}

impl Fleet {
    /// Starts nodes 1 to 3. The first one will lead.
    pub(crate) fn new(programs: [Program; 3]) -> Self {
        let mut this = Self::default();
        (1..).zip(programs).for_each(|(id, it)| this.start(id, it));
        this.node(1).engine.found(&[1, 2, 3].map(NodeId::new));
        this
    }

    /// Starts a node, after a crash if it is running.
    pub(crate) fn start(&mut self, id: u64, program: Program) {
        PROGRAM.set(program);
        let mut options = Options::new(self.now_ms << 8 | id);
        options.driver.has_copy = true;
        options.driver.guard = Some(|_, apply| drop(catch_unwind(AssertUnwindSafe(apply))));
        options.driver.replica.snapshot_after = 20;
        options.driver.replica.max_call_entries = 3;
        options.driver.replica.keep_bytes = 300;
        let stored = self.disks.entry(id).or_default().stored();
        let mut engine = Engine::restart(
            NodeId::new(id),
            Notes::default(),
            options,
            stored,
            self.now_ms,
        )
        .unwrap();
        let (healing, (comparing, tidying, copy)) =
            (Healing::new(&mut engine, &[]), Default::default());
        self.running.insert(
            id,
            Process {
                engine,
                comparing,
                tidying,
                next_state: program,
                healing,
                copy,
            },
        );
    }

    pub(crate) fn node(&mut self, id: u64) -> &mut Process {
        self.running.get_mut(&id).expect("it runs")
    }

    pub(crate) fn problems(&self, id: u64) -> Vec<Problem> {
        let node = &self.running[&id];
        node.engine
            .problems()
            .chain(node.comparing.problems())
            .collect()
    }

    /// Returns the version in which a command was applied.
    pub(crate) fn write(&mut self, id: u64, kind: u8, number: u8) -> Result<u8, Error> {
        let now_ms = self.now_ms;
        let request = self.node(id).engine.write(vec![kind, number], now_ms)?;
        self.answer(request)
    }

    pub(crate) fn answer(&mut self, request: RequestId) -> Result<u8, Error> {
        while !self.answers.contains_key(&request) {
            self.pass(10);
        }
        self.answers[&request].clone().map(|it| it[1])
    }

    /// Lets time pass, and returns the state, which all nodes and their copies must have.
    pub(crate) fn settle(&mut self) -> Vec<[u8; 2]> {
        self.pass(5_000);
        let first = self.running.values().next().unwrap().engine.replicated();
        for (id, node) in &self.running {
            assert_eq!(node.engine.stall(), None, "node {id}");
            assert_eq!(
                bytes_of(node.engine.replicated()),
                bytes_of(first),
                "node {id}"
            );
            assert_eq!(
                bytes_of(&node.copy.1),
                bytes_of(first),
                "the copy of node {id}"
            );
        }
        first.machine().0.clone()
    }

    /// Packets and batches take 10 ms.
    pub(crate) fn pass(&mut self, ms: u64) {
        for _ in 0..ms / 10 {
            self.now_ms += 10;
            for (from, to, bytes) in self.wire.drain(..) {
                if self.sends_old_frames == Some(from) && matches!(bytes[..], [0x27, 10..=255, ..])
                {
                    continue;
                }
                if let Some(node) = self.running.get_mut(&to.get()) {
                    node.engine.receive(NodeId::new(from), &bytes, self.now_ms);
                }
            }
            for id in 1..=3 {
                let Some(mut node) = self.running.remove(&id) else {
                    continue;
                };
                match self.turn(id, &mut node) {
                    Ok(()) => drop(self.running.insert(id, node)),
                    Err(stop) => drop(self.stops.insert(id, stop)),
                }
            }
        }
    }

    fn turn(&mut self, id: u64, node: &mut Process) -> Result<(), Stop> {
        let Process { engine, copy, .. } = node;
        PROGRAM.set(node.next_state);
        node.healing.step(engine, self.now_ms);
        node.tidying.step(engine, self.now_ms);
        node.comparing.step(engine);
        let donor = engine
            .donors()
            .find_map(|it| Some(&self.running.get(&it.get())?.engine));
        if let Some(donor) = donor.filter(|it| it.is_current() && engine.can_adopt(it.applied()))
            && copy.1.load(&bytes_of(donor.replicated())).is_ok()
        {
            let mut state = Replicated::default();
            state.load(&bytes_of(&copy.1)).unwrap();
            copy.0 = donor.applied();
            engine.adopt(copy.0, state);
            self.adoptions += 1;
        }
        engine.outputs(self.now_ms, |output| match output {
            Output::Send(to, packet) => {
                let mut bytes = Vec::new();
                packet.encode(&mut bytes).unwrap();
                self.wire.push((id, to, bytes));
            }
            Output::Answer(request, answer) => drop(self.answers.insert(request, answer)),
        })?;
        if let Some(replay) = engine.replay(copy.0) {
            copy.0 = replay.end();
            replay.run(&mut copy.1, |_, _| ()).unwrap();
        }
        self.do_jobs(id, node);
        Ok(())
    }

    fn do_jobs(&mut self, id: u64, Process { engine, copy, .. }: &mut Process) {
        let disk = self.disks.get_mut(&id).unwrap();
        while let Some(job) = engine.next_job() {
            engine.finish(match job {
                Job::Store(batch) => {
                    disk.store(&batch);
                    Done::Stored(batch)
                }
                Job::SendChunk(to, chunk) => {
                    let mut bytes = Vec::new();
                    chunk
                        .encode(
                            &disk.snapshot[chunk.offset() as usize..][..chunk.len()],
                            &mut bytes,
                        )
                        .unwrap();
                    self.wire.push((id, to, bytes));
                    continue;
                }
                Job::SaveCopy(mut new) | Job::Save(mut new, _) => {
                    assert_eq!(copy.0, new.position().index.get());
                    new.write(&bytes_of(&copy.1));
                    disk.save(new.position(), bytes_of(&copy.1));
                    Done::Saved(new)
                }
                Job::Load(snapshot) => {
                    let index = snapshot.position().index.get();
                    if copy.0 < index && copy.1.load(&disk.snapshot).is_ok() {
                        copy.0 = index;
                    }
                    Done::Loaded(snapshot, disk.snapshot.clone())
                }
            });
        }
    }
}
