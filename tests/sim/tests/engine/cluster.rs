//! [`Cluster`]: some engines on a network without losses.

use std::collections::{BTreeMap, VecDeque};

use raftbare::replica::{Batch, Change, Stored};
use raftbare::{NodeId, StableLeadership};
use raftbare_service::engine::{About, Done, Engine, Error, Job, Options, Output, RequestId, Stop};

use crate::{Command, Diary};

pub(crate) struct Member {
    pub(crate) engine: Option<Engine<Diary, Vec<u8>>>,
    rows: BTreeMap<u64, Vec<u8>>,
    pub(crate) address: String,
    /// The identity of its store.
    pub(crate) store: u64,
    /// Its clock, in microseconds, and how many of them pass in a millisecond.
    pub(crate) clock_us: u64,
    rate: u64,
    pub(crate) max_command: usize,
    /// The batch that its disk writes, and when that ends.
    writing: Option<(u64, Batch<Vec<u8>>)>,
}

impl Member {
    pub(crate) fn now_ms(&self) -> u64 {
        self.clock_us / 1_000
    }

    fn save(&mut self, batch: &Batch<Vec<u8>>) {
        for change in batch.changes() {
            match change {
                Change::Remove(keys) => self.rows.retain(|key, _| !keys.contains(key)),
                Change::Put(key, value) => {
                    let mut bytes = Vec::new();
                    value.encode(&mut bytes).expect("a vector has room");
                    self.rows.insert(key, bytes);
                }
            }
        }
    }
}

/// Nodes with packets that take a millisecond.
pub(crate) struct Cluster {
    max_command: usize,
    /// How long the disks take for a batch: no time, unless a test says otherwise.
    pub(crate) disk_ms: u64,
    pub(crate) members: BTreeMap<u64, Member>,
    pub(crate) wire: VecDeque<(u64, u64, Vec<u8>)>,
    pub(crate) answers: BTreeMap<(u64, RequestId), Result<Vec<u8>, Error>>,
    /// Packets of the service layer.
    pub(crate) frames: usize,
    pub(crate) stops: BTreeMap<u64, Stop>,
}

impl Cluster {
    /// Starts nodes 1 to 3, whose clocks run at these rates.
    pub(crate) fn new(rates: [u64; 3]) -> Self {
        Self::with_max_command(rates, 1 << 15)
    }

    /// The same, with nodes that take commands of this length.
    pub(crate) fn with_max_command(rates: [u64; 3], max_command: usize) -> Self {
        let mut this = Self {
            max_command,
            disk_ms: 0,
            members: BTreeMap::new(),
            wire: VecDeque::new(),
            answers: BTreeMap::new(),
            frames: 0,
            stops: BTreeMap::new(),
        };
        (1..).zip(rates).for_each(|(id, rate)| this.add(id, rate));
        let ids = [1, 2, 3].map(NodeId::new);
        assert!(this.engine(1).found(&ids));
        this.pass(500);
        this
    }

    /// Starts a node with an empty store.
    pub(crate) fn add(&mut self, id: u64, rate: u64) {
        let store = 100 * id + self.members.len() as u64;
        let member = Member {
            engine: None,
            rows: BTreeMap::new(),
            address: format!("node-{id}"),
            store,
            clock_us: 0,
            rate,
            max_command: self.max_command,
            writing: None,
        };
        self.members.insert(id, member);
        self.start(id);
    }

    /// Starts a node again, with what it has stored.
    pub(crate) fn start(&mut self, id: u64) {
        let member = self.members.get_mut(&id).expect("a member");
        member.clock_us = 0;
        member.writing = None;
        let mut stored = Stored::default();
        for (&key, row) in &member.rows {
            stored.load(key, row).expect("a whole row");
        }
        let mut options = Options::new(id * 100 + member.rows.len() as u64);
        // As on servers: a leader waits for slow disks.
        let silent_timeouts = 60;
        options.driver.replica.node.stable_leadership = Some(StableLeadership { silent_timeouts });
        options.set_max_command(member.max_command);
        options.about = Some(About {
            address: member.address.clone(),
            store: member.store,
        })
        .filter(|it| !it.address.is_empty());
        let engine = Engine::restart(NodeId::new(id), Diary::default(), options, stored, 0);
        member.engine = Some(engine.expect("the rows fit together"));
    }

    pub(crate) fn engine(&mut self, id: u64) -> &mut Engine<Diary, Vec<u8>> {
        let member = self.members.get_mut(&id).expect("a member");
        member.engine.as_mut().expect("it is on")
    }

    pub(crate) fn leader(&self) -> Option<u64> {
        let leads = |it: &Member| {
            let engine = it.engine.as_ref();
            engine.is_some_and(|it| it.replica().node().role().is_leader())
        };
        self.members
            .iter()
            .find(|(_, it)| leads(it))
            .map(|it| *it.0)
    }

    pub(crate) fn note(&mut self, id: u64) -> RequestId {
        let now_ms = self.members[&id].now_ms();
        let id = self.engine(id).write_command(&Command::Note, now_ms);
        id.expect("there is room")
    }

    pub(crate) fn pass(&mut self, ms: u64) {
        for _ in 0..ms {
            for (from, to, bytes) in std::mem::take(&mut self.wire) {
                let Some(member) = self.members.get_mut(&to) else {
                    continue;
                };
                let now_ms = member.now_ms();
                if let Some(engine) = &mut member.engine {
                    engine.receive(NodeId::new(from), &bytes, now_ms);
                }
            }
            let ids: Vec<_> = self.members.keys().copied().collect();
            ids.into_iter().for_each(|id| self.run(id));
        }
    }

    fn run(&mut self, id: u64) {
        let member = self.members.get_mut(&id).expect("a member");
        member.clock_us += member.rate;
        let now_ms = member.clock_us / 1_000;
        if let Some((_, batch)) = member.writing.take_if(|it| it.0 <= now_ms) {
            member.save(&batch);
            let engine = member.engine.as_mut();
            if let Some(engine) = engine {
                engine.finish(Done::Stored(batch));
            }
        }
        loop {
            let Some(engine) = &mut member.engine else {
                return;
            };
            let result = engine.outputs(now_ms, |output| match output {
                Output::Send(to, packet) => {
                    let mut bytes = Vec::new();
                    packet.encode(&mut bytes).expect("a vector has room");
                    self.frames += usize::from(bytes[0] == 0x27);
                    self.wire.push_back((id, to.get(), bytes));
                }
                Output::Answer(request, answer) => {
                    self.answers.insert((id, request), answer);
                }
            });
            if let Err(stop) = result {
                self.stops.insert(id, stop);
                return;
            }
            match engine.next_job() {
                Some(Job::Store(batch)) if self.disk_ms > 0 => {
                    member.writing = Some((now_ms + self.disk_ms, batch));
                }
                Some(Job::Store(batch)) => {
                    member.save(&batch);
                    let engine = member.engine.as_mut().expect("it has given this out");
                    engine.finish(Done::Stored(batch));
                }
                Some(job) => panic!("no snapshot is taken here: {job:?}"),
                None if engine.deadline(now_ms) > now_ms => return,
                None => {}
            }
        }
    }
}
