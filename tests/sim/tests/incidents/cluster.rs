//! [`Cluster`]: servers that explain themselves, with the timeouts of `raftbare-server`, on machines that can fail.

use std::collections::{BTreeMap, BTreeSet};

use raftbare::replica::{Batch, Problem};
use raftbare::{NodeId, StableLeadership};
use raftbare_service::driver::Leaving;
use raftbare_service::engine::{
    Done, Engine, Explaining, Job, LeaderChange, Options, Output, Times,
};
use raftbare_service::{Context, StateMachine};
use raftbare_sim::random::Random;
use serde::{Deserialize, Serialize};

use crate::disk::Disk;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Count(u64);

impl StateMachine for Count {
    type Command = ();
    type Answer = ();

    fn apply(&mut self, (): (), _context: &Context) {
        self.0 += 1;
    }
}

/// The state of the thread of a node, as the operating system sees it.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Thread {
    Runs,
    /// The whole process is stopped.
    Stopped,
    /// It gets a processor in this number of milliseconds of a thousand.
    Queued(u64),
    /// It is in a long call.
    Busy,
}

pub(crate) struct Process {
    pub(crate) engine: Engine<Count, Vec<u8>>,
    /// `None`: the program is too old for that.
    pub(crate) explaining: Option<Explaining>,
    pub(crate) thread: Thread,
    now_ms: u64,
    times: Times,
    inbox: Vec<(NodeId, Vec<u8>)>,
    /// The batch that the disk writes, and since when.
    writing: Option<(u64, Batch<Vec<u8>>)>,
    leaving: Option<Leaving>,
}

#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) process: Option<Process>,
    /// The time for a batch.
    pub(crate) disk_ms: u64,
    disk: Disk,
    /// The sentences of all its processes.
    pub(crate) log: Vec<LeaderChange>,
}

pub(crate) struct Cluster {
    pub(crate) random: Random,
    pub(crate) machines: BTreeMap<u64, Machine>,
    /// The links that lose everything, by sender and receiver.
    pub(crate) cut: BTreeSet<(u64, u64)>,
    /// The links that carry one packet in this number of milliseconds, and when each is free again.
    pub(crate) narrow: BTreeMap<(u64, u64), (u64, u64)>,
    now_ms: u64,
    /// Packets with the time of their arrival, the sender and the receiver.
    wire: Vec<(u64, u64, u64, Vec<u8>)>,
}

impl Cluster {
    /// Returns a cluster that has a leader.
    pub(crate) fn new(seed: u64, nodes: u64) -> Self {
        let mut this = Self {
            random: Random::new(seed),
            machines: (1..=nodes).map(|id| (id, Machine::default())).collect(),
            cut: BTreeSet::new(),
            narrow: BTreeMap::new(),
            now_ms: 0,
            wire: Vec::new(),
        };
        for id in 1..=nodes {
            this.machine(id).disk_ms = this.random.between(1, 20);
            this.start(id);
        }
        let ids: Vec<_> = (1..=nodes).map(NodeId::new).collect();
        this.process(1).engine.found(&ids);
        this.pass(1_000);
        this
    }

    pub(crate) fn machine(&mut self, id: u64) -> &mut Machine {
        self.machines.get_mut(&id).expect("the machine exists")
    }

    pub(crate) fn process(&mut self, id: u64) -> &mut Process {
        self.machine(id).process.as_mut().expect("it is running")
    }

    pub(crate) fn start(&mut self, id: u64) {
        let mut options = Options::new(self.random.next_u64());
        options.driver.election_ms = 400;
        let silent_timeouts = 60;
        options.driver.replica.node.stable_leadership = Some(StableLeadership { silent_timeouts });
        let machine = self.machine(id);
        let stored = machine.disk.stored();
        let engine = Engine::restart(NodeId::new(id), Count::default(), options, stored, 0);
        let engine = engine.expect("the rows fit together");
        machine.process = Some(Process {
            explaining: Some(Explaining::new(engine.replica().node(), 0)),
            engine,
            thread: Thread::Runs,
            now_ms: 0,
            times: Times::default(),
            inbox: Vec::new(),
            writing: None,
            leaving: None,
        });
    }

    pub(crate) fn shut_down(&mut self, id: u64) {
        let process = self.process(id);
        process.leaving = Some(Leaving::new(process.now_ms, 1_000));
        (process.explaining.iter_mut()).for_each(Explaining::note_shutdown);
    }

    /// Returns the newest term that has a running leader, and that leader.
    pub(crate) fn leader(&self) -> Option<(u64, u64)> {
        let processes = self.machines.values().flat_map(|it| &it.process);
        let nodes = processes.map(|it| it.engine.replica().node());
        let leaders = nodes.filter(|it| it.role().is_leader());
        (leaders.map(|it| (it.current_term().get(), it.id().get()))).max()
    }

    pub(crate) fn problems(&mut self, id: u64) -> Vec<Problem> {
        let explaining = self.process(id).explaining.iter();
        explaining.flat_map(Explaining::problems).collect()
    }

    pub(crate) fn pass(&mut self, ms: u64) {
        for _ in 0..ms {
            self.now_ms += 1;
            for (_, from, to, bytes) in self.wire.extract_if(.., |it| it.0 <= self.now_ms) {
                if let Some(process) = self
                    .machines
                    .get_mut(&to)
                    .and_then(|it| it.process.as_mut())
                {
                    process.inbox.push((NodeId::new(from), bytes));
                }
            }
            for (&from, machine) in &mut self.machines {
                for (to, bytes) in machine.run(&mut self.random) {
                    let mut at_ms = self.now_ms + self.random.between(1, 3);
                    if let Some((packet_ms, free_ms)) = self.narrow.get_mut(&(from, to)) {
                        *free_ms = at_ms.max(*free_ms) + *packet_ms;
                        at_ms = *free_ms;
                    }
                    if !self.cut.contains(&(from, to)) {
                        self.wire.push((at_ms, from, to, bytes));
                    }
                }
            }
        }
    }
}

impl Machine {
    /// Lets a millisecond pass. Returns the packets that leave.
    fn run(&mut self, random: &mut Random) -> Vec<(u64, Vec<u8>)> {
        let mut packets = Vec::new();
        let Some(it) = &mut self.process else {
            return packets;
        };
        if !it.is_scheduled(random) {
            return packets;
        }
        let now_ms = it.now_ms;
        if let Some((_, batch)) = it.writing.take_if(|it| it.0 + self.disk_ms <= now_ms) {
            self.disk.store(&batch);
            it.engine.finish(Done::Stored(batch));
        }
        let writes = it.engine.replica().node().role().is_leader() && random.chance(20);
        let has_input = writes || !it.inbox.is_empty() || it.leaving.is_some();
        let due_ms = it
            .explaining
            .as_ref()
            .map_or(u64::MAX, Explaining::deadline);
        if !has_input && now_ms < it.engine.deadline(now_ms).min(due_ms) {
            return packets;
        }
        if writes {
            let _ = it.engine.write_command(&(), now_ms);
        }
        for (from, bytes) in it.inbox.drain(..) {
            it.explaining
                .iter_mut()
                .for_each(|it| it.hear(from, &bytes));
            it.engine.receive(from, &bytes, now_ms);
        }
        let replica = it.engine.replica_mut();
        if (it.leaving.as_mut()).is_some_and(|it| it.hand_over(replica, now_ms)) {
            self.process = None;
            return packets;
        }
        if let Some(explaining) = &mut it.explaining {
            self.log
                .extend(explaining.step(&mut it.engine, now_ms, it.times));
        }
        let outputs = it.engine.outputs(now_ms, |output| {
            if let Output::Send(to, packet) = output {
                let mut bytes = Vec::new();
                packet.encode(&mut bytes).expect("a vector has room");
                packets.push((to.get(), bytes));
            }
        });
        outputs.expect("the node goes on");
        match it.engine.next_job() {
            Some(Job::Store(batch)) => it.writing = Some((now_ms, batch)),
            job => assert!(job.is_none(), "no snapshot is due"),
        }
        packets
    }
}

impl Process {
    /// Advances the clocks as an operating system does. Returns whether the thread of the node can take a turn.
    fn is_scheduled(&mut self, random: &mut Random) -> bool {
        let (runs, others_run) = match self.thread {
            Thread::Runs => (true, true),
            Thread::Stopped => (false, false),
            Thread::Queued(per_mille) => (random.chance(per_mille), random.chance(per_mille)),
            Thread::Busy => (false, true),
        };
        self.now_ms += 1;
        self.times.process_ms += u64::from(others_run);
        self.times.queued_ms += u64::from(matches!(self.thread, Thread::Queued(_)) && !runs);
        runs
    }
}
