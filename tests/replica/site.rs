//! [`Site`]: servers with the runtime of the rustdoc's example, which never looks at `problems`.
//!
//! Unlike the other harnesses, this one checks nothing, so that a test can roll a disk back, or start a second cluster.

use std::collections::{BTreeMap, BTreeSet};

use raftbare::replica::{
    Batch, Change, Output, Problem, Replica, ReplicaOptions, Start, Stored, StoredError, Ticket,
};
use raftbare::{LogIndex, Role};
use raftbare_sim::random::Random;
use raftbare_tests::values::{id, ids};

pub(crate) const NOBODY: [u64; 0] = [];

#[derive(Clone, Default)]
pub(crate) struct Disk {
    table: BTreeMap<u64, Vec<u8>>,
    snapshots: BTreeMap<LogIndex, Vec<u8>>,
}

impl Disk {
    pub(crate) fn load(&self) -> Stored<Vec<u8>> {
        let mut stored = Stored::default();
        for (&key, value) in &self.table {
            stored.load(key, value).unwrap();
        }
        stored
    }

    /// Returns whether the log or a snapshot has this command.
    pub(crate) fn has(&self, command: &str) -> bool {
        let mut values = self.table.values().chain(self.snapshots.values());
        values.any(|bytes| String::from_utf8_lossy(bytes).contains(command))
    }

    pub(crate) fn save(&mut self, batch: &Batch<Vec<u8>>) {
        if let Some(chunk) = batch.chunk() {
            let index = chunk.snapshot().position().index;
            let file = self.snapshots.entry(index).or_default();
            file.truncate(chunk.offset() as usize);
            file.extend(chunk.bytes());
        }
        batch.changes().for_each(|change| self.write(&change));
        if let Some(current) = batch.snapshot() {
            let current = current.position().index;
            self.snapshots.retain(|&index, _| index >= current);
        }
    }

    pub(crate) fn write(&mut self, change: &Change<'_, Vec<u8>>) {
        match change {
            Change::Remove(keys) => self.table.retain(|key, _| !keys.contains(key)),
            Change::Put(key, value) => {
                let mut bytes = Vec::new();
                value.encode(&mut bytes).unwrap();
                self.table.insert(*key, bytes);
            }
        }
    }
}

pub(crate) struct Server {
    pub(crate) replica: Replica<Vec<u8>>,
    pub(crate) disk: Disk,
    /// All applied commands, each followed by a semicolon.
    pub(crate) state: String,
    acknowledged: Vec<Ticket>,
    deadline: u64,
}

#[derive(Clone)]
pub(crate) struct Packet {
    pub(crate) from: u64,
    to: u64,
    bytes: Vec<u8>,
}

pub(crate) struct Site {
    servers: BTreeMap<u64, Server>,
    options: ReplicaOptions,
    /// The nodes that no packet leaves or reaches.
    pub(crate) cut: BTreeSet<u64>,
    /// The packets that arrive in the next millisecond.
    pub(crate) wire: Vec<Packet>,
    now: u64,
    random: Random,
}

/// Options with which a few writes cause a snapshot, and a follower that lags needs it.
pub(crate) fn compacting(snapshot_after: u64) -> ReplicaOptions {
    let mut options = ReplicaOptions::default();
    (options.snapshot_after, options.keep_bytes) = (snapshot_after, 0);
    options
}

impl Site {
    pub(crate) fn empty(options: ReplicaOptions, seed: u64) -> Self {
        Self {
            servers: BTreeMap::new(),
            options,
            cut: BTreeSet::new(),
            wire: Vec::new(),
            now: 0,
            random: Random::new(seed),
        }
    }

    /// Starts a cluster, which the first voter leads.
    pub(crate) fn new(voters: &[u64], options: ReplicaOptions, seed: u64) -> Self {
        let mut site = Self::empty(options, seed);
        voters.iter().for_each(|&node| site.start(node));
        site.replica(voters[0]).create_cluster(&ids(voters));
        site.run(100);
        site
    }

    pub(crate) fn at(&mut self, node: u64) -> &mut Server {
        self.servers.get_mut(&node).unwrap()
    }

    pub(crate) fn replica(&mut self, node: u64) -> &mut Replica<Vec<u8>> {
        &mut self.at(node).replica
    }

    /// The first start of a node, on a new disk.
    pub(crate) fn start(&mut self, node: u64) {
        self.open(node, Disk::default(), Start::First).unwrap();
        self.turn(node);
    }

    pub(crate) fn reboot(&mut self, node: u64) {
        let disk = self.at(node).disk.clone();
        self.restore(node, disk);
    }

    /// Restarts a node from a copy of its disk.
    pub(crate) fn restore(&mut self, node: u64, disk: Disk) {
        self.open(node, disk, Start::Later).unwrap();
    }

    pub(crate) fn open(&mut self, node: u64, disk: Disk, start: Start) -> Result<(), StoredError> {
        let replica = Replica::restart(id(node), self.options.clone(), disk.load(), start)?;
        self.install(replica, disk);
        Ok(())
    }

    pub(crate) fn recover(&mut self, node: u64, others: &[u64]) {
        let (options, disk) = (self.options.clone(), self.at(node).disk.clone());
        let replica = Replica::recover(id(node), options, disk.load(), &ids(others));
        self.install(replica.unwrap(), disk);
    }

    fn install(&mut self, replica: Replica<Vec<u8>>, disk: Disk) {
        let node = replica.node().id().get();
        let server = Server {
            replica,
            disk,
            state: String::new(),
            acknowledged: Vec::new(),
            deadline: u64::MAX,
        };
        self.servers.insert(node, server);
    }

    /// The connected leader with the highest term.
    pub(crate) fn leader(&self) -> Option<u64> {
        let nodes = self.servers.values().map(|server| server.replica.node());
        let leaders =
            nodes.filter(|node| node.role().is_leader() && !self.cut.contains(&node.id().get()));
        let newest = leaders.max_by_key(|node| node.current_term());
        newest.map(|node| node.id().get())
    }

    /// Returns whether the leader acknowledges the command.
    pub(crate) fn write(&mut self, command: &str) -> bool {
        self.leader()
            .is_some_and(|leader| self.write_at(leader, command))
    }

    pub(crate) fn write_at(&mut self, node: u64, command: &str) -> bool {
        let proposed = self.replica(node).propose(format!("{command};").into());
        self.run(6);
        proposed.is_ok_and(|ticket| self.at(node).acknowledged.contains(&ticket))
    }

    /// The nodes that report a last copy.
    pub(crate) fn sealed(&self) -> Vec<u64> {
        let is_last_copy = |problem| problem == Problem::LeaderLacksCommits;
        let servers = self.servers.iter();
        let sealed = servers.filter(|(_, server)| server.replica.problems().any(is_last_copy));
        sealed.map(|(&node, _)| node).collect()
    }

    /// Gives a node the packets for it ahead of time. It stores nothing yet.
    pub(crate) fn deliver_to(&mut self, node: u64) {
        let replica = &mut self.servers.get_mut(&node).unwrap().replica;
        for packet in self.wire.iter().filter(|packet| packet.to == node) {
            replica.receive(&packet.bytes).unwrap();
        }
    }

    /// Cuts a node off for some time.
    pub(crate) fn isolate(&mut self, node: u64, ms: u64) {
        self.cut.insert(node);
        self.run(ms);
        self.cut.remove(&node);
    }

    pub(crate) fn run(&mut self, ms: u64) {
        let nodes = Vec::from_iter(self.servers.keys().copied());
        for _ in 0..ms {
            self.now += 1;
            for Packet { from, to, bytes } in std::mem::take(&mut self.wire) {
                let is_linked = !self.cut.contains(&from) && !self.cut.contains(&to);
                if let Some(server) = self.servers.get_mut(&to).filter(|_| is_linked) {
                    server.replica.receive(&bytes).unwrap();
                }
            }
            nodes.iter().for_each(|&node| self.turn(node));
        }
    }

    fn turn(&mut self, from: u64) {
        let server = self.servers.get_mut(&from).unwrap();
        let replica = &mut server.replica;
        let mut deadline = |role: Role| match role {
            Role::Leader => self.now + 50,
            Role::Follower | Role::Candidate => self.now + self.random.between(300, 600),
        };
        while let Some(batch) = replica.next_batch() {
            server.disk.save(&batch);
            for output in replica.persisted(batch) {
                let mut bytes = Vec::new();
                match output {
                    Output::SetTimer(role) => server.deadline = deadline(role),
                    Output::Send(to, envelope) => {
                        envelope.encode(&mut bytes).unwrap();
                        let to = to.get();
                        self.wire.push(Packet { from, to, bytes });
                    }
                    Output::SendChunk(to, chunk) => {
                        let file = &server.disk.snapshots[&chunk.snapshot().position().index];
                        let part = &file[chunk.offset() as usize..][..chunk.len()];
                        chunk.encode(part, &mut bytes).unwrap();
                        let to = to.get();
                        self.wire.push(Packet { from, to, bytes });
                    }
                    Output::LoadSnapshot(snapshot) => {
                        let file = &server.disk.snapshots[&snapshot.position().index];
                        server.state = String::from_utf8(file.clone()).unwrap();
                    }
                    Output::Apply {
                        payload, ticket, ..
                    } => {
                        server.state += str::from_utf8(payload).unwrap();
                        server.acknowledged.extend(ticket);
                    }
                    _ => {}
                }
            }
        }
        if replica.wants_snapshot()
            && let Some(mut snapshot) = replica.begin_snapshot()
        {
            snapshot.write(server.state.as_bytes());
            let (index, bytes) = (snapshot.position().index, server.state.clone());
            server.disk.snapshots.insert(index, bytes.into());
            replica.finish_snapshot(snapshot);
        }
        if self.now >= server.deadline {
            replica.handle_timeout();
            server.deadline = deadline(replica.node().role());
        }
    }
}
