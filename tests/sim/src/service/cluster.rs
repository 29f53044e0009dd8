//! [`Cluster`]: engines with their disks, a network and a witness, in simulated time.
//!
//! [`simulate`](super::simulate) and all of this project's simulated tests of `Engine` run on it. It injects no faults and
//! sends no requests by itself. This interface can change between versions.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use raftbare::replica::Problem;
use raftbare::{LogPosition, NodeId};
use raftbare_service::RawMachine;
use raftbare_service::engine::{Engine, Error, LeaderChange, RequestId, Stop};

use crate::random::Random;

mod config;
mod copy;
mod disk;
mod divergence;
mod network;
mod panics;
mod process;
mod witness;

use config::BINARY;
pub use config::{Binary, Config};
pub(super) use copy::digest;
pub use copy::{ReadCopy, bytes_of, snapshot_of};
pub use disk::Disk;
pub use network::{Link, Network, Packet};
pub(super) use panics::panic_message;
pub use process::{Process, Thread};
pub use witness::{Board, SEAT, WITNESS};

/// The machine of a server: everything that outlives a process.
#[derive(Debug)]
pub struct Host<M> {
    pub config: Config,
    pub disk: Disk,
    /// `None` while the node is down.
    pub process: Option<Process<M>>,
    /// The leader changes that the diagnostics of this host's processes have logged.
    pub leader_changes: Vec<LeaderChange>,
}

#[derive(Debug)]
pub struct Cluster<M> {
    pub now_ms: u64,
    pub random: Random,
    /// The settings of hosts that do not exist yet.
    pub config: Config,
    /// The hosts, by node ID.
    pub hosts: BTreeMap<u64, Host<M>>,
    pub network: Network,
    /// The node [`WITNESS`]. It is idle unless it is a member.
    pub board: Board,
    /// The responses to requests, by node.
    pub answers: BTreeMap<(u64, RequestId), Result<Vec<u8>, Error>>,
    /// The nodes whose engines have stopped, which ends their processes.
    pub stops: BTreeMap<u64, Stop>,
    pub loaded_snapshots: u64,
    /// How often a node has taken the state of another node to get past a poison command.
    pub adoptions: usize,
}

impl<M: RawMachine + Default> Cluster<M> {
    /// Returns a cluster without hosts. The same seed and the same calls give the same run.
    #[must_use]
    pub fn new(seed: u64, config: Config) -> Self {
        Self {
            now_ms: 0,
            random: Random::new(seed),
            config,
            hosts: BTreeMap::new(),
            network: Network::default(),
            board: Board::new(),
            answers: BTreeMap::new(),
            stops: BTreeMap::new(),
            loaded_snapshots: 0,
            adoptions: 0,
        }
    }

    /// Starts these voters. The first voter bootstraps the cluster, and will lead it.
    pub fn bootstrap(&mut self, voters: &[u64]) {
        voters.iter().for_each(|&id| self.start(id));
        let ids: Vec<_> = voters.iter().copied().map(NodeId::new).collect();
        assert!(self.engine(voters[0]).bootstrap(&ids));
    }

    /// Returns a host. The first call adds it, with an empty disk.
    pub fn host(&mut self, id: u64) -> &mut Host<M> {
        self.hosts.entry(id).or_insert_with(|| Host {
            config: self.config.clone(),
            disk: Disk::default(),
            process: None,
            leader_changes: Vec::new(),
        })
    }

    /// Returns a running process. The caller may give it an input, so it gets a turn.
    pub fn process(&mut self, id: u64) -> &mut Process<M> {
        let process = self.host(id).process.as_mut().expect("the node runs");
        process.has_input = true;
        process
    }

    /// Returns the engine of a running [process](Self::process).
    pub fn engine(&mut self, id: u64) -> &mut Engine<M, Vec<u8>> {
        &mut self.process(id).engine
    }

    /// Calls the engine of a running node with the time on its clock.
    pub fn call<T>(&mut self, id: u64, call: impl FnOnce(&mut Engine<M, Vec<u8>>, u64) -> T) -> T {
        let process = self.process(id);
        call(&mut process.engine, process.now_ms)
    }

    /// Returns the process of a node, unless the node is down.
    pub fn running(&self, id: u64) -> Option<&Process<M>> {
        self.hosts.get(&id)?.process.as_ref()
    }

    /// Returns all running processes, with their node IDs.
    pub fn processes(&self) -> impl Iterator<Item = (u64, &Process<M>)> {
        (self.hosts.iter()).filter_map(|(&id, host)| Some((id, host.process.as_ref()?)))
    }

    /// Returns the newest term that has a running leader, and that leader.
    pub fn leadership(&self) -> Option<(u64, u64)> {
        let nodes = self
            .processes()
            .map(|(_, process)| process.engine.replica().node());
        let leaders = nodes.filter(|it| it.role().is_leader());
        (leaders.map(|it| (it.current_term().get(), it.id().get()))).max()
    }

    /// Returns the running leader of the newest term.
    pub fn leader(&self) -> Option<u64> {
        self.leadership().map(|(_, id)| id)
    }

    /// See [`Process::problems`].
    pub fn problems(&self, id: u64) -> Vec<Problem> {
        self.running(id).expect("the node runs").problems()
    }

    /// Starts a server or the witness from what it has stored, unless it runs.
    pub fn start(&mut self, id: u64) {
        if id == WITNESS {
            self.board.start(self.now_ms);
        } else if self.running(id).is_none() {
            let seed = self.random.next_u64();
            let now_ms = self.now_ms;
            let host = self.host(id);
            BINARY.set(host.config.binary);
            host.process = Some(Process::start(id, &host.config, &host.disk, seed, now_ms));
        }
    }

    /// Cuts the power of a server or the witness. A write that is in progress completes, or not.
    pub fn crash(&mut self, id: u64) {
        if id == WITNESS {
            self.board.stop(self.random.chance(500));
        } else if let Some(host) = self.hosts.get_mut(&id)
            && let Some(process) = host.process.take()
        {
            process.crash(&mut host.disk, &mut self.random);
        }
    }

    /// Starts a node, after a crash if it runs.
    pub fn restart(&mut self, id: u64) {
        self.crash(id);
        self.start(id);
    }

    /// Returns the state of a running node as a backup has it: without members, and downgraded if possible.
    pub fn backup(&self, id: u64) -> Vec<u8> {
        BINARY.set(self.hosts[&id].config.binary);
        let state = self.running(id).expect("the node runs").engine.replicated();
        state.downgraded(true).ok().flatten().unwrap_or_else(|| {
            let mut bytes = Vec::new();
            let saved = state.save_head(true, &mut bytes);
            saved
                .and_then(|()| state.machine().save(&mut bytes))
                .expect("the state can be encoded");
            bytes
        })
    }

    /// Puts bytes on the network.
    pub fn send(&mut self, from: u64, to: u64, bytes: Vec<u8>) {
        let packet = Packet {
            from,
            to,
            bytes,
            arrives_ms: 0,
        };
        self.network.send(packet, self.now_ms, &mut self.random);
    }

    /// Advances the time. In each millisecond, each node does all that is due.
    pub fn pass(&mut self, ms: u64) {
        for _ in 0..ms {
            for id in self.tick() {
                while self.turn(id) {}
            }
        }
    }

    /// Begins the next millisecond: clocks advance, packets arrive, and the witness replies. Returns the running servers.
    pub fn tick(&mut self) -> Vec<u64> {
        self.now_ms += 1;
        for (from, to, bytes) in self.network.arrivals(self.now_ms) {
            if to == WITNESS {
                self.board.receive(from, &bytes);
            } else if let Some(process) = self.hosts.get_mut(&to).and_then(|it| it.process.as_mut())
            {
                process.inbox.push((from, bytes));
            }
        }
        while let Some((to, reply)) = self.board.next_reply(self.now_ms) {
            self.send(WITNESS, to, reply);
        }
        let mut running = Vec::new();
        for (&id, host) in &mut self.hosts {
            if let Some(process) = &mut host.process {
                process.tick(&host.config, self.now_ms, &mut self.random);
                running.push(id);
            }
        }
        running
    }

    /// Runs a turn, which is one iteration of a server's event loop, if a turn is due. Returns whether the server had a turn.
    pub fn turn(&mut self, id: u64) -> bool {
        let host = &self.hosts[&id];
        let Some(process) = (host.process.as_ref()).filter(|it| it.is_due(&host.config)) else {
            return false;
        };
        let donated = self.donated_state(process);
        let witness_ms = self.reaches_witness(id).then_some(self.board.flash_ms);
        self.copy_for_resync(id);
        let host = self.hosts.get_mut(&id).expect("it exists");
        let process = host.process.as_mut().expect("it runs");
        BINARY.set(host.config.binary);
        if let Some((index, snapshot)) = donated
            && process.adopt(index, &snapshot)
        {
            self.adoptions += 1;
        }
        let turn = process.turn(&host.config, &mut host.disk, witness_ms, &mut self.random);
        host.leader_changes.extend(turn.leader_change);
        if turn.has_shut_down || turn.stop.is_some() {
            host.process = None;
        }
        self.stops.extend(turn.stop.map(|stop| (id, stop)));
        self.loaded_snapshots += turn.loaded_snapshots;
        for (request, answer) in turn.answers {
            self.answers.insert((id, request), answer);
        }
        let stored_end = host.disk.last_position.unwrap_or(LogPosition::ZERO);
        for (to, bytes) in turn.packets {
            match to.get() {
                WITNESS => self.send(id, WITNESS, witness::frame(id, bytes, stored_end)),
                to => self.send(id, to, bytes),
            }
        }
        true
    }

    fn is_cut(&self, a: u64, b: u64) -> bool {
        self.network.cuts.contains(&(a, b)) || self.network.cuts.contains(&(b, a))
    }

    /// A real server learns this from its pings, which are not simulated.
    fn reaches_witness(&self, id: u64) -> bool {
        self.hosts[&id].config.has_witness && self.board.is_up() && !self.is_cut(id, WITNESS)
    }

    /// Returns the process of node `id`, if node `to` can get its state.
    fn donor(&self, id: u64, to: u64) -> Option<&Process<M>> {
        self.running(id)
            .filter(|it| it.has_run && !self.is_cut(id, to) && !it.has_diverged())
    }

    /// Returns the index and the snapshot of a state that would take this process past a poison command. The transfer
    /// takes no time.
    fn donated_state(&self, process: &Process<M>) -> Option<(u64, Vec<u8>)> {
        let engine = &process.engine;
        let own_id = engine.replica().node().id().get();
        let is_trusted = |id: &NodeId| {
            process
                .check()
                .is_none_or(|check| check.donors(engine).any(|donor| donor == *id))
        };
        let mut candidates = engine.donors().filter(is_trusted);
        let donor = &candidates
            .find_map(|id| self.donor(id.get(), own_id))?
            .engine;
        let fits = donor.is_current() && engine.can_adopt(donor.applied());
        BINARY.set(self.hosts[&donor.replica().node().id().get()].config.binary);
        fits.then(|| (donor.applied(), snapshot_of(donor.replicated())))
    }
}
