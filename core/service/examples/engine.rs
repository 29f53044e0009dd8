// A minimal runtime for `Engine`: three nodes in one thread, with simulated time, network and stores.

use std::collections::BTreeMap;
use std::error::Error;

use raftbare::NodeId;
use raftbare::replica::{Batch, Change, Stored};
use raftbare_service::engine::{self, Done, Engine, Job, Options, Output, RequestId};
use raftbare_service::{Context, StateMachine};
use serde::{Deserialize, Serialize};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

#[derive(Default, Serialize, Deserialize)]
struct Counter(i64);

impl StateMachine for Counter {
    type Command = i64;
    type Answer = i64;

    fn apply(&mut self, add: i64, _context: &Context) -> i64 {
        self.0 += add;
        self.0
    }
}

/// Everything that survives a restart. A real store fsyncs before it reports a job as done.
#[derive(Default)]
struct Store {
    /// The term, the vote and the log.
    rows: BTreeMap<u64, Vec<u8>>,
    /// The installed snapshot and the snapshots in progress, by their last index.
    snapshots: BTreeMap<u64, Vec<u8>>,
}

impl Store {
    fn write(&mut self, batch: &Batch<Vec<u8>>) -> Result<()> {
        if let Some(chunk) = batch.chunk() {
            let index = chunk.snapshot().position().index.get();
            let file = self.snapshots.entry(index).or_default();
            file.truncate(chunk.offset().try_into()?);
            file.extend_from_slice(chunk.bytes());
        }
        for change in batch.changes() {
            match change {
                Change::Remove(keys) => self.rows.retain(|key, _| !keys.contains(key)),
                Change::Put(key, value) => {
                    let mut bytes = Vec::new();
                    value.encode(&mut bytes)?;
                    self.rows.insert(key, bytes);
                }
            }
        }
        // Older snapshots can go only now that the rows name the new snapshot.
        if let Some(snapshot) = batch.snapshot() {
            self.snapshots = self.snapshots.split_off(&snapshot.position().index.get());
        }
        Ok(())
    }
}

/// The packets in flight, as (sender, receiver, bytes).
type Network = Vec<(NodeId, NodeId, Vec<u8>)>;

struct Node {
    id: NodeId,
    engine: Engine<Counter, Vec<u8>>,
    store: Store,
    responses: BTreeMap<RequestId, std::result::Result<Vec<u8>, engine::Error>>,
}

impl Node {
    /// `seed` must differ at each start, or writes are lost. A real runtime takes it from the operating system.
    fn start(id: NodeId, store: Store, seed: u64, now_ms: u64) -> Result<Self> {
        let mut stored = Stored::default();
        for (&key, row) in &store.rows {
            stored.load(key, row)?;
        }
        Ok(Self {
            id,
            engine: Engine::restart(id, Counter::default(), Options::new(seed), stored, now_ms)?,
            store,
            responses: BTreeMap::new(),
        })
    }

    fn turn(&mut self, network: &mut Network, now_ms: u64) -> Result<()> {
        for (from, _, bytes) in network.extract_if(.., |packet| packet.1 == self.id) {
            self.engine.receive(from, &bytes, now_ms);
        }
        self.engine.outputs(now_ms, |output| match output {
            Output::Send(to, packet) => {
                let mut bytes = Vec::new();
                packet.encode(&mut bytes).expect("a vector has room");
                network.push((self.id, to, bytes));
            }
            Output::Answer(request, response) => drop(self.responses.insert(request, response)),
        })?;
        while let Some(job) = self.engine.next_job() {
            self.run(job, network)?;
        }
        Ok(())
    }

    /// Runs a job at once. A real runtime runs jobs in the background, so that a slow disk does not delay heartbeats.
    fn run(&mut self, job: Job<Vec<u8>>, network: &mut Network) -> Result<()> {
        let snapshots = &mut self.store.snapshots;
        let done = match job {
            Job::Store(batch) => match self.store.write(&batch) {
                Ok(()) => Done::Stored(batch),
                Err(_) => Done::Failed(batch),
            },
            Job::Save(mut snapshot, bytes) => {
                snapshot.write(&bytes);
                snapshots.insert(snapshot.position().index.get(), bytes);
                Done::Saved(snapshot)
            }
            Job::Load(snapshot) => {
                let bytes = snapshots[&snapshot.position().index.get()].clone();
                Done::Loaded(snapshot, bytes)
            }
            Job::SendChunk(to, chunk) => {
                // If a newer snapshot has replaced this snapshot, the chunk counts as a lost packet.
                if let Some(file) = snapshots.get(&chunk.snapshot().position().index.get()) {
                    let start = usize::try_from(chunk.offset())?;
                    let mut bytes = Vec::new();
                    chunk.encode(&file[start..start + chunk.len()], &mut bytes)?;
                    network.push((self.id, to, bytes));
                }
                return Ok(());
            }
            Job::SaveCopy(_) => unreachable!("`has_copy` is off"),
        };
        self.engine.finish(done);
        Ok(())
    }
}

#[derive(Default)]
struct Cluster {
    nodes: Vec<Node>,
    network: Network,
    now_ms: u64,
}

impl Cluster {
    /// Runs all nodes until a node has the response to its request. Each node takes a turn every millisecond, where a real
    /// runtime sleeps until an input arrives or `Engine::deadline` is reached.
    fn wait(&mut self, node: usize, request: RequestId) -> Result<Vec<u8>> {
        loop {
            self.now_ms += 1;
            for node in &mut self.nodes {
                node.turn(&mut self.network, self.now_ms)?;
            }
            if let Some(response) = self.nodes[node].responses.remove(&request) {
                return Ok(response?);
            }
        }
    }
}

fn main() -> Result<()> {
    let ids = [1, 2, 3].map(NodeId::new);
    let mut cluster = Cluster::default();
    for id in ids {
        let node = Node::start(id, Store::default(), id.get(), 0)?;
        cluster.nodes.push(node);
    }
    cluster.nodes[0].engine.bootstrap(&ids);

    // Any node accepts a write, even before there is a leader.
    let write = cluster.nodes[1].engine.write_command(&5, cluster.now_ms)?;
    let response = cluster.wait(1, write)?;
    assert_eq!(engine::read_answer::<Counter>(&response)?, 5);

    // The third node restarts from its store. A linearizable read waits until it has caught up.
    let store = std::mem::take(&mut cluster.nodes[2].store);
    cluster.nodes[2] = Node::start(ids[2], store, 4, cluster.now_ms)?;
    let read = cluster.nodes[2].engine.read(cluster.now_ms)?;
    cluster.wait(2, read)?;
    assert_eq!(cluster.nodes[2].engine.machine().0, 5);

    println!("the counter is 5 after {} ms", cluster.now_ms);
    Ok(())
}
