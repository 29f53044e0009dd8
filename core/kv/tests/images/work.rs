//! Stores at work: what they ask of their file, and what they promise.

use std::collections::BTreeMap;

use raftbare::NodeId;
use raftbare::replica::{Batch, Change, Output, Replica, ReplicaOptions, Snapshot, Stored};
use raftbare_kv::v1::state::{Command, State, Write, encode};
use raftbare_kv::v1::store::StoreError;
use raftbare_server::internal::store::Payload;
use raftbare_server::internal::store::{LogStore, Owner, Sizes, Store};
use raftbare_service::driver::ReplicatedState as _;
use raftbare_sim::random::Random;

use crate::disk::{Disk, Event};

/// The content that a store must keep: the log with the term and the vote, and the snapshot.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Promise {
    stored: String,
    snapshot: Vec<u8>,
}

impl Promise {
    pub(crate) fn of(store: &dyn Store, stored: &Stored<Payload>) -> Result<Self, StoreError> {
        let len = stored.snapshot.as_ref().map_or(0, Snapshot::len);
        Ok(Self {
            stored: format!("{stored:?}"),
            snapshot: store.snapshot()?.read(0, usize::try_from(len).unwrap())?,
        })
    }
}

/// Opens the store on this disk, or makes one.
pub(crate) fn open(
    disk: &Disk,
    id: NodeId,
) -> Result<(Box<dyn Store>, Stored<Payload>), StoreError> {
    let owner = Owner { id, format: 0 };
    let sizes = Sizes {
        segment: 32 << 10,
        growth: 8 << 10,
    };
    let disk = Box::new(disk.clone());
    if !disk.has_files() {
        let store = LogStore::make_in(disk, owner, sizes)?;
        return Ok((Box::new(store), Stored::default()));
    }
    let (store, stored) = LogStore::open_in(disk, owner, sizes)?;
    Ok((Box::new(store), stored))
}

/// The work of one store.
pub(crate) struct Recording {
    pub(crate) id: NodeId,
    pub(crate) events: Vec<Event>,
    /// The contents that were acknowledged, one after the other.
    pub(crate) contents: Vec<Promise>,
}

/// A node alone, with commands of all kinds, snapshots and restarts.
pub(crate) fn alone(rounds: u64) -> Recording {
    let mut random = Random::new(1);
    let mut node = Worker::bootstrapped();
    for round in 0..rounds {
        if round % 100 == 99 {
            node = node.restart();
            node.replica.handle_timeout();
        }
        node.propose(&mut random, round);
        node.settle();
    }
    node.recording()
}

/// A node that gets everything from a leader: entries; and, as it is cut off again and again, snapshots in chunks.
pub(crate) fn following(rounds: u64) -> Recording {
    let mut random = Random::new(2);
    let mut leader = Worker::bootstrapped();
    let mut node = Worker::open(NodeId::new(2), Past::default());
    let mut members = leader.replica.node().config().clone();
    members.non_voters.insert(node.id);
    leader.replica.propose_config(members).expect("it leads");
    for round in 0..rounds {
        if round % 90 == 70 {
            node = node.restart();
        }
        leader.propose(&mut random, round);
        leader.replica.handle_timeout();
        let is_cut_off = round % 60 < 40;
        let mut mail = leader.settle();
        while let Some((to, envelope)) = mail.pop().filter(|_| !is_cut_off) {
            let receiver = if to == node.id {
                &mut node
            } else {
                &mut leader
            };
            receiver.replica.receive(&envelope).expect("an envelope");
            mail.extend(receiver.settle());
        }
    }
    let snapshots = node.past.contents.iter().map(|it| &it.snapshot);
    assert!(snapshots.into_iter().any(|it| !it.is_empty()));
    node.recording()
}

/// The parts of a node that outlive a restart.
#[derive(Default)]
struct Past {
    disk: Disk,
    contents: Vec<Promise>,
    /// The rows that the store must have.
    rows: BTreeMap<u64, Vec<u8>>,
    /// The number of own snapshots that were begun.
    snapshots: u64,
}

/// A replica with a store whose disk keeps a journal.
struct Worker {
    id: NodeId,
    past: Past,
    store: Box<dyn Store>,
    state: State,
    replica: Replica<Payload>,
}

impl Worker {
    fn bootstrapped() -> Self {
        let id = NodeId::new(1);
        let mut node = Self::open(id, Past::default());
        node.replica.create_cluster(&[id]);
        let open = encode(&Command::Open);
        node.replica.propose(open.into()).expect("it leads");
        node
    }

    fn open(id: NodeId, past: Past) -> Self {
        let mut options = ReplicaOptions::default();
        options.snapshot_after = 40;
        options.chunk_bytes = 2_048;
        options.keep_bytes = 0; // so that snapshots are sent
        let (store, stored) = open(&past.disk, id).expect("the store opens");
        let start = stored.fitting_start();
        let replica = Replica::restart(id, options, stored, start);
        let mut node = Self {
            id,
            past,
            store,
            state: State::default(),
            replica: replica.expect("the store is whole"),
        };
        node.acknowledge();
        node
    }

    fn restart(self) -> Self {
        drop(self.store);
        Self::open(self.id, self.past)
    }

    /// Promises the present content of the store.
    fn acknowledge(&mut self) {
        let mut stored = Stored::default();
        for (key, value) in &self.past.rows {
            stored.load(*key, value).unwrap();
        }
        let content = Promise::of(&*self.store, &stored).unwrap();
        if self.past.contents.last() != Some(&content) {
            self.past.contents.push(content);
        }
        let promised = Event::Acknowledged(self.past.contents.len() - 1);
        self.past.disk.note(promised);
    }

    /// Proposes some commands of this round.
    fn propose(&mut self, random: &mut Random, round: u64) {
        for _ in 0..random.below(4) {
            let command = command(random, round);
            self.replica
                .propose(encode(&command).into())
                .expect("it leads");
        }
    }

    /// Stores and does all that there is. Returns the envelopes to send.
    fn settle(&mut self) -> Vec<(NodeId, Vec<u8>)> {
        let mut mail = Vec::new();
        while let Some(batch) = self.replica.next_batch() {
            if !batch.is_empty() {
                self.save(&batch);
            }
            for output in self.replica.persisted(batch) {
                let sent = execute(output, &*self.store, &mut self.state);
                mail.extend(sent);
            }
        }
        if self.replica.wants_snapshot() {
            self.take_snapshot();
            mail.extend(self.settle());
        }
        mail
    }

    /// Stores a batch as the thread of the disk does.
    fn save(&mut self, batch: &Batch<Payload>) {
        self.store.save(batch).unwrap();
        for change in batch.changes() {
            match change {
                Change::Remove(keys) => self.past.rows.retain(|key, _| !keys.contains(key)),
                Change::Put(key, value) => {
                    let mut bytes = Vec::new();
                    value.encode(&mut bytes).unwrap();
                    self.past.rows.insert(key, bytes);
                }
            }
        }
        self.acknowledge();
        self.store.clean().unwrap();
    }

    fn take_snapshot(&mut self) {
        let mut taken = self.replica.begin_snapshot().expect("it is wanted");
        let mut bytes = Vec::new();
        self.state.save(&mut bytes).unwrap();
        taken.write(&bytes);
        let (start, end) = bytes.split_at(bytes.len() / 2);
        self.past.snapshots += 1;
        let mut file = self.store.create_own_snapshot().unwrap();
        file.append(start).unwrap();
        if self.past.snapshots.is_multiple_of(4) {
            self.store.discard_own_snapshot();
            return self.replica.abandon_snapshot(taken);
        }
        file.append(end).unwrap();
        file.finish().unwrap();
        self.replica.finish_snapshot(taken);
    }

    fn recording(self) -> Recording {
        let events = self.past.disk.take_events();
        Recording {
            id: self.id,
            events,
            contents: self.past.contents,
        }
    }
}

/// Does one thing. Returns the envelope to send.
fn execute(
    output: Output<'_, Payload>,
    store: &dyn Store,
    state: &mut State,
) -> Option<(NodeId, Vec<u8>)> {
    let mut bytes = Vec::new();
    match output {
        Output::Send(to, envelope) => {
            envelope.encode(&mut bytes).unwrap();
            return Some((to, bytes));
        }
        Output::SendChunk(to, chunk) => {
            let mut snapshot = store.snapshot().unwrap();
            let part = snapshot.read(chunk.offset(), chunk.len()).unwrap();
            chunk.encode(&part, &mut bytes).unwrap();
            return Some((to, bytes));
        }
        Output::Apply {
            position, payload, ..
        } => {
            state.apply(position.index.get(), payload).unwrap();
        }
        Output::LoadSnapshot(snapshot) => {
            let len = usize::try_from(snapshot.len()).unwrap();
            let bytes = store.snapshot().unwrap().read(0, len);
            state.load(&bytes.unwrap()).unwrap();
        }
        _ => {}
    }
    None
}

fn command(random: &mut Random, round: u64) -> Command {
    let key = format!("key {}", random.below(50));
    let write = match random.below(4) {
        0 => Write::Delete { key },
        _ => {
            let value = format!("{round} ").repeat(1 + random.below(100) as usize);
            Write::Put { key, value }
        }
    };
    match random.below(10) {
        0 => Command::Open,
        _ => Command::Write {
            session: 3,
            number: round,
            write,
        },
    }
}
