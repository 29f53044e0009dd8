//! [`World`]: a cluster with one seed, its clients and its troubles, in simulated time.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use raftbare::replica::ReplicaOptions;
use raftbare::{LogIndex, LogPosition, NodeId};
use raftbare_service::StateMachine;
use raftbare_service::engine::{Engine, Options, Output};

use super::history::{Condition, Draw, History, Request};
use super::member::Member;
use crate::random::Random;

/// A simulated cluster.
pub struct World<'a, M: StateMachine> {
    now_ms: u64,
    random: Random,
    options: Options,
    members: Vec<Member<M>>,
    /// Packets by the time when they arrive: from, to, bytes.
    wire: BTreeMap<(u64, u64), (NodeId, NodeId, Vec<u8>)>,
    sent: u64,
    /// A node that nothing reaches and nothing leaves.
    cut_off: Option<NodeId>,
    loss: u64,
    next_command: &'a mut Draw<M::Command>,
    history: History<'a, M>,
}

impl<M: StateMachine> core::fmt::Debug for World<'_, M> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("World")
            .field("now_ms", &self.now_ms)
            .finish_non_exhaustive()
    }
}

impl<'a, M: StateMachine> World<'a, M> {
    const TROUBLE_MS: u64 = 15_000;
    /// How long a healed cluster can take to answer all requests.
    const PEACE_MS: u64 = 10_000;

    /// Makes a cluster. The same seed makes the same one.
    pub fn new(
        seed: u64,
        next_command: &'a mut Draw<M::Command>,
        always: &'a Condition<M>,
    ) -> Self {
        let mut random = Random::new(seed);
        let mut replica = ReplicaOptions::default();
        replica.snapshot_after = random.between(10, 200);
        replica.keep_bytes = random.below(5_000) as usize;
        replica.chunk_bytes = random.between(50, 500) as usize;
        let mut options = Options::new(seed);
        options.driver.replica = replica;
        options.timeout_ms = 8_000;
        let count = [1, 3, 3, 3, 5][random.below(5) as usize];
        let members = (1..=count).map(|id| Member::new(NodeId::new(id), &mut random));
        let mut this = Self {
            now_ms: 0,
            members: members.collect(),
            options,
            wire: BTreeMap::new(),
            sent: 0,
            cut_off: None,
            loss: random.pick(&[0, 10, 100]).copied().unwrap_or(0),
            random,
            next_command,
            history: History::new(always),
        };
        this.start_all();
        this
    }

    /// Starts the nodes that are down.
    fn start_all(&mut self) {
        for node in 0..self.members.len() {
            self.start(node);
        }
    }

    /// Starts a node, if it is down. The first one founds the cluster, again if it has crashed before that was stored.
    fn start(&mut self, node: usize) {
        let ids: Vec<NodeId> = self.members.iter().map(|it| it.id).collect();
        let Some(member) = self.members.get_mut(node) else {
            return;
        };
        if member.engine.is_none() {
            let engine = member.start(self.options.clone(), self.now_ms, &mut self.random);
            if node == 0 {
                engine.found(&ids);
            }
        }
    }

    /// The simulated time.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Numbers of answered writes and reads.
    #[must_use]
    pub fn answered(&self) -> (u64, u64) {
        (self.history.answered_writes, self.history.answered_reads)
    }

    /// Number of snapshots and copies that nodes have made beside their running states.
    #[must_use]
    pub fn replayed_snapshots(&self) -> u64 {
        self.history.snapshots
    }

    /// The last commands in the log.
    pub(super) fn last_commands(&self) -> impl Iterator<Item = (u64, String)> {
        self.history.last_commands()
    }

    /// Runs the cluster through its troubles, and until all requests are answered.
    pub fn run(&mut self) -> Result<(), String> {
        while self.now_ms < Self::TROUBLE_MS {
            self.make_trouble();
            if self.random.chance(50) {
                self.act_as_client();
            }
            self.pass()?;
        }
        self.heal();
        let end_ms = self.now_ms + Self::PEACE_MS;
        while self.now_ms < end_ms {
            self.pass()?;
            if self.is_settled() {
                return Ok(());
            }
        }
        Err(format!(
            "the cluster does not answer all requests within {} ms after the last fault",
            Self::PEACE_MS
        ))
    }

    fn is_settled(&self) -> bool {
        let engines = self.members.iter().filter_map(|it| it.engine.as_ref());
        let mut applied = engines.map(Engine::applied);
        let end = self.history.end();
        let has_answers = self.members.iter().all(|it| it.requests.is_empty());
        has_answers && applied.all(|it| it == end)
    }

    fn act_as_client(&mut self) {
        let node = self.random.below(self.members.len() as u64) as usize;
        let is_read = self.random.chance(250);
        let Some(member) = self.members.get_mut(node) else {
            return;
        };
        let clock_ms = member.clock_ms(self.now_ms);
        let Some(engine) = &mut member.engine else {
            return;
        };
        let begun = match is_read {
            true => engine.read(clock_ms),
            false => engine.write_command(&(self.next_command)(&mut self.random), clock_ms),
        };
        if let Ok(id) = begun {
            let request = Request {
                name: engine.name_in_log(id),
                after: self.history.seen(),
            };
            member.requests.insert(id, request);
        }
    }

    fn make_trouble(&mut self) {
        let node = self.random.below(self.members.len() as u64) as usize;
        let Some(member) = self.members.get_mut(node) else {
            return;
        };
        match self.random.below(4_000) {
            0..2 => member.crash(&mut self.random),
            2 => self.cut_off = Some(member.id),
            3..6 => self.cut_off = None,
            6..16 => self.start(node),
            _ => {}
        }
    }

    fn heal(&mut self) {
        (self.cut_off, self.loss) = (None, 0);
        self.start_all();
    }

    /// Lets a millisecond pass.
    fn pass(&mut self) -> Result<(), String> {
        self.now_ms += 1;
        let mut has_packets = 0_u64;
        while let Some(entry) = self.wire.first_entry()
            && entry.key().0 <= self.now_ms
        {
            let (from, to, bytes) = entry.remove();
            let mut members = self.members.iter_mut().enumerate();
            let Some((node, member)) = members.find(|(_, it)| it.id == to) else {
                continue;
            };
            has_packets |= 1 << node;
            let clock_ms = member.clock_ms(self.now_ms);
            if let Some(engine) = &mut member.engine {
                engine.receive(from, &bytes, clock_ms);
            }
        }
        (0..self.members.len())
            .try_for_each(|node| self.run_member(node, has_packets & 1 << node != 0))
    }

    fn run_member(&mut self, node: usize, has_packets: bool) -> Result<(), String> {
        let Some(member) = self.members.get_mut(node) else {
            return Ok(());
        };
        let from = member.id;
        let mut packets = member.end_jobs(self.now_ms);
        for (index, bytes) in member.replayed.drain(..) {
            self.history.check_snapshot(&bytes, index)?;
        }
        let clock_ms = member.clock_ms(self.now_ms);
        let Some(engine) = &mut member.engine else {
            return Ok(());
        };
        if !has_packets && packets.is_empty() && clock_ms < engine.deadline(clock_ms) {
            return Ok(());
        }
        let mut answers = Vec::new();
        engine
            .outputs(clock_ms, |output| match output {
                Output::Send(to, packet) => {
                    let mut bytes = Vec::new();
                    packet.encode(&mut bytes).expect("a vector has room");
                    packets.push((to, bytes));
                }
                Output::Answer(id, answer) => answers.push((id, answer)),
            })
            .map_err(|stop| format!("node {from} has stopped: {stop}"))?;
        if let Some(problem) = engine.stall().and_then(|_| engine.problems().next()) {
            return Err(format!("node {from} applies no commands: {problem}"));
        }

        // The log is the order of all events. The first node that applies an entry defines it.
        let applied = engine.applied();
        while self.history.end() < applied {
            let index = LogIndex::new(self.history.end() + 1);
            let term = engine.replica().node().log().entries().get_term(index);
            let position = term.map(|term| LogPosition { term, index });
            let payload = position.and_then(|it| engine.replica().payload(it));
            self.history.commit(payload.map(Vec::as_slice))?;
        }
        if core::mem::replace(&mut member.checked, applied) != applied {
            self.history.check_state(engine.replicated(), applied)?;
        }
        for (id, answer) in answers {
            if let Some(request) = member.requests.remove(&id) {
                self.history.end_request(request, answer, applied)?;
            }
        }
        member.begin_jobs(self.now_ms, &mut self.random);
        if self.random.chance(20) && applied == self.history.end() {
            member.copy_state();
        }
        for (to, bytes) in packets {
            self.send(from, to, &bytes);
        }
        Ok(())
    }

    fn send(&mut self, from: NodeId, to: NodeId, bytes: &[u8]) {
        let is_cut = self.cut_off.is_some_and(|it| it == from || it == to);
        if is_cut || self.random.chance(self.loss) {
            return;
        }
        let copies = 1 + u64::from(self.random.chance(self.loss / 5));
        for _ in 0..copies {
            let delay_ms = match self.random.chance(self.loss) {
                true => self.random.between(1, 500),
                false => self.random.between(1, 5),
            };
            self.sent += 1;
            let key = (self.now_ms + delay_ms, self.sent);
            self.wire.insert(key, (from, to, bytes.to_vec()));
        }
    }
}
