//! [`Server`]: an engine that knows the witness, with a disk that takes time.

use std::ops::RangeInclusive;

use raftbare::replica::{Batch, Replica, ReplicaOptions};
use raftbare::{LogPosition, NodeId};
use raftbare_service::engine::{Done, Engine, Job, Options, Output, RequestId};
use raftbare_service::witness::{Frame, Reader};
use raftbare_service::{Context, FormatError, RawMachine};
use raftbare_sim::random::mix;

use super::board::{SEAT, WITNESS};
use crate::disk::Disk;

/// Counts its commands, and keeps a digest of them. Both are the answer.
#[derive(Debug, Default)]
pub(super) struct Tally {
    pub(super) count: u64,
    pub(super) digest: u64,
    version: u32,
}

impl RawMachine for Tally {
    fn apply_raw(
        &mut self,
        command: &[u8],
        _: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        let name = u64::from_le_bytes(*command.first_chunk().ok_or(FormatError)?);
        (self.count, self.digest) = (self.count + 1, mix(self.digest ^ name));
        self.save(answer)
    }

    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
        bytes.extend([self.count, self.digest].map(u64::to_le_bytes).concat());
        Ok(())
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        let (&[count, digest], []) = bytes.as_chunks() else {
            return Err(FormatError);
        };
        (self.count, self.digest) = (u64::from_le_bytes(count), u64::from_le_bytes(digest));
        Ok(())
    }

    fn versions_raw(&self) -> RangeInclusive<u32> {
        0..=self.version
    }
}

/// The results of a turn.
#[derive(Default)]
pub(super) struct Turn {
    pub(super) packets: Vec<(u64, Vec<u8>)>,
    /// The requests that have ended, each with its answer unless it has failed.
    pub(super) answers: Vec<(RequestId, Option<Vec<u8>>)>,
}

pub(super) struct Server {
    /// `None` while it is down.
    pub(super) engine: Option<Engine<Tally, Vec<u8>>>,
    /// The version of its program from the next start on.
    pub(super) version: u32,
    /// The time for a batch.
    pub(super) disk_ms: u64,
    /// The last entry that its disk has taken.
    pub(super) stored_end: LogPosition,
    pub(super) loaded_snapshots: u64,
    /// Whether it has had an input since its last turn.
    pub(super) has_input: bool,
    disk: Disk,
    /// The batch that its disk writes, and when that began.
    writing: Option<(u64, Batch<Vec<u8>>)>,
    reader: Reader,
}

impl Server {
    /// A server that was never started.
    pub(super) fn new() -> Self {
        Self {
            engine: None,
            version: 0,
            disk_ms: 2,
            stored_end: LogPosition::ZERO,
            loaded_snapshots: 0,
            has_input: false,
            disk: Disk::default(),
            writing: None,
            reader: Reader::default(),
        }
    }

    pub(super) fn start(&mut self, id: u64, seed: u64, replica: &ReplicaOptions, now_ms: u64) {
        let mut options = Options::new(seed);
        options.driver.replica = replica.clone();
        options.retires_numbers = false;
        let tally = Tally {
            version: self.version,
            ..Tally::default()
        };
        let engine = Engine::restart(NodeId::new(id), tally, options, self.disk.stored(), now_ms);
        let engine = self.engine.insert(engine.expect("the rows fit together"));
        engine.replica_mut().set_witnesses([NodeId::new(WITNESS)]);
        self.has_input = true;
    }

    /// The power fails, before or after the end of the present write.
    pub(super) fn stop(&mut self, completes_write: bool) {
        if let Some((_, batch)) = self.writing.take().filter(|_| completes_write) {
            self.store(&batch);
        }
        (self.engine, self.reader) = (None, Reader::default());
    }

    /// Makes this stopped server the only member of its cluster.
    pub(super) fn recover(&mut self, id: u64, others: &[u64]) {
        let (id, options) = (NodeId::new(id), ReplicaOptions::default());
        let others: Vec<_> = others.iter().copied().map(NodeId::new).collect();
        let replica = Replica::recover(id, options, self.disk.stored(), &others);
        let mut replica = replica.expect("these are the other members");
        while let Some(batch) = replica.next_batch() {
            self.store(&batch);
            replica.persisted(batch).for_each(drop);
        }
    }

    pub(super) fn receive(&mut self, from: u64, bytes: &[u8], now_ms: u64) {
        let Some(engine) = &mut self.engine else {
            return;
        };
        self.has_input = true;
        if from != WITNESS {
            return engine.receive(NodeId::new(from), bytes, now_ms);
        }
        let id = engine.replica().node().id().get();
        for sealed in bytes.iter().filter_map(|&byte| self.reader.push(byte)) {
            if let Some(Frame::Reply(reply)) = sealed.open(SEAT.store, id) {
                engine.receive(NodeId::new(WITNESS), &reply, now_ms);
            }
        }
    }

    /// Does all that is due. Without an input, the engine gets a turn only at its deadline.
    pub(super) fn turn(&mut self, now_ms: u64) -> Turn {
        let mut turn = Turn::default();
        loop {
            if let Some((_, batch)) = self.writing.take_if(|it| it.0 + self.disk_ms <= now_ms) {
                self.store(&batch);
                let engine = self.engine.as_mut().expect("it has given this out");
                engine.finish(Done::Stored(batch));
            }
            let has_input = std::mem::take(&mut self.has_input);
            let engine = self.engine.as_mut();
            let Some(engine) = engine.filter(|it| has_input || it.deadline(now_ms) <= now_ms)
            else {
                return turn;
            };
            let result = engine.outputs(now_ms, |output| match output {
                Output::Send(to, packet) => {
                    let mut bytes = Vec::new();
                    packet.encode(&mut bytes).expect("a vector has room");
                    turn.packets.push((to.get(), bytes));
                }
                Output::Answer(request, answer) => turn.answers.push((request, answer.ok())),
            });
            result.expect("it has no reason to stop");
            self.do_jobs(&mut turn, now_ms);
        }
    }

    fn do_jobs(&mut self, turn: &mut Turn, now_ms: u64) {
        let engine = self.engine.as_mut().expect("it runs");
        while let Some(job) = engine.next_job() {
            match job {
                Job::Store(batch) => self.writing = Some((now_ms, batch)),
                Job::SendChunk(to, chunk) => {
                    let part = &self.disk.snapshot[chunk.offset() as usize..][..chunk.len()];
                    let mut bytes = Vec::new();
                    chunk.encode(part, &mut bytes).expect("a vector has room");
                    turn.packets.push((to.get(), bytes));
                }
                Job::Save(mut new, bytes) => {
                    new.write(&bytes);
                    self.disk.save(new.position(), bytes);
                    engine.finish(Done::Saved(new));
                }
                Job::Load(snapshot) => {
                    self.loaded_snapshots += 1;
                    engine.finish(Done::Loaded(snapshot, self.disk.snapshot.clone()));
                }
                Job::SaveCopy(_) => panic!("it has no second copy"),
            }
        }
    }

    fn store(&mut self, batch: &Batch<Vec<u8>>) {
        self.disk.store(batch);
        let last = batch.records().last();
        self.stored_end = last.map_or(self.stored_end, |it| it.position());
    }
}
