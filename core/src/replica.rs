//! [`Replica`]: a node with its commands, its clients and its snapshots, in the order that keeps it safe.
//!
//! A replica does no I/O. Your code around it, the *runtime*, provides a store, a network and a timer. Start from the example,
//! look up [the methods](#which-methods-do-i-need), and then go through [the checklist](#checklist-for-mistakes-that-do-compile).
//!
//! # Example: three replicas
//!
//! Three servers replicate a counter. One of them starts late, catches up from a snapshot, and then restarts from its store.
//! Disks, network and clock are simulated, and the crate `fastrand` draws the timeouts.
//!
//! ```
//! use raftbare::replica::{Batch, Change, Output, Replica, ReplicaOptions, Snapshot, Start, Stored};
//! use raftbare::{LogIndex, NodeId, Role};
//! use std::collections::BTreeMap;
//!
//! type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;
//! /// The amount to add to the counter. `Vec<u8>` works too: see `Payload`.
//! type Command = [u8; 8];
//! /// The envelopes in flight, each with its addressee. An envelope is a message with its commands.
//! type Network = Vec<(NodeId, Vec<u8>)>;
//!
//! fn main() -> Result<()> {
//!     let ids = [1, 2, 3].map(NodeId::new);
//!     let new_server = |id| Server::open(Disk::new(id), Start::First);
//!     let mut servers = vec![new_server(ids[0])?, new_server(ids[1])?];
//!     // Once in the life of a cluster, at one node. All other nodes just start.
//!     // The state must be empty: to begin with data, see `Replica::bootstrap`.
//!     servers[0].replica.create_cluster(&ids);
//!     run(&mut servers)?;
//!
//!     // Only the leader accepts proposals. Two of three nodes are enough to commit them.
//!     for _ in 0..20 {
//!         let _ticket = servers[0].replica.propose(1_u64.to_le_bytes())?;
//!     }
//!     run(&mut servers)?;
//! #   assert!(servers[0].replica.snapshot().is_some());
//!
//!     // The leader has compacted its log, so it sends node 3 a snapshot.
//!     servers.push(new_server(ids[2])?);
//!     run(&mut servers)?;
//!     assert!(servers.iter().all(|server| server.count == 20));
//!
//!     // Node 3 crashes, and only its disk survives.
//!     servers[2] = Server::open(servers[2].disk.clone(), Start::Later)?;
//!     run(&mut servers)?;
//!     assert_eq!(servers[2].count, 20);
//!
//!     // Without its disk, it would have forgotten its votes, so it does not start.
//!     assert!(Server::open(Disk::new(ids[2]), Start::Later).is_err());
//!     Ok(())
//! }
//!
//! /// The event loop of each server, for one second.
//! fn run(servers: &mut [Server]) -> Result<()> {
//!     let mut network = Network::new();
//!     for _millisecond in 0..1_000 {
//!         let arrived = std::mem::take(&mut network);
//!         for server in servers.iter_mut() {
//!             server.now += 1;
//!             for (to, envelope) in &arrived {
//!                 if *to == server.disk.owner {
//!                     let _ = server.replica.receive(envelope); // Invalid bytes change nothing.
//!                 }
//!             }
//!             server.store_and_execute(&mut network)?;
//!             server.compact()?;
//!             server.check_timer();
//!         }
//!     }
//!     Ok(())
//! }
//!
//! struct Server {
//!     replica: Replica<Command>,
//!     disk: Disk,
//!     /// The replicated state.
//!     count: u64,
//!     now: u64,
//!     deadline: u64,
//!     random: fastrand::Rng,
//! }
//!
//! impl Server {
//!     fn open(disk: Disk, start: Start) -> Result<Self> {
//!         let mut options = ReplicaOptions::default();
//!         // Far below the defaults, so that this example needs a snapshot.
//!         options.snapshot_after = 10;
//!         options.keep_bytes = 0;
//!         // The log that a leader keeps for a node that joins under writes. For real data, start with `256 << 20`.
//!         options.catch_up_bytes = 300;
//!         let replica = Replica::restart(disk.owner, options, disk.load()?, start)?;
//!         let random = fastrand::Rng::with_seed(disk.owner.get());
//!         Ok(Self { replica, disk, count: 0, now: 0, deadline: u64::MAX, random })
//!     }
//!
//!     fn store_and_execute(&mut self, network: &mut Network) -> Result<()> {
//!         while let Some(batch) = self.replica.next_batch() {
//!             if let Err(error) = self.disk.save(&batch) {
//!                 self.replica.storage_failed(batch);
//!                 return Err(error);
//!             }
//!             let failed_elections = self.replica.failed_elections(); // The outputs borrow the replica.
//!             for output in self.replica.persisted(batch) {
//!                 let mut bytes = Vec::new();
//!                 match output {
//!                     Output::SetTimer(role) => {
//!                         self.deadline = self.now + timeout(role, failed_elections, &mut self.random);
//!                     }
//!                     Output::Send(to, envelope) => {
//!                         envelope.encode(&mut bytes)?;
//!                         network.push((to, bytes));
//!                     }
//!                     Output::SendChunk(to, chunk) => {
//!                         let file = self.disk.read_snapshot(chunk.snapshot())?;
//!                         chunk.encode(&file[chunk.offset().try_into()?..][..chunk.len()], &mut bytes)?;
//!                         network.push((to, bytes));
//!                     }
//!                     Output::LoadSnapshot(snapshot) => {
//!                         let file = self.disk.read_snapshot(&snapshot)?;
//!                         if !snapshot.verify([file]) {
//!                             return Err("the stored snapshot is damaged".into());
//!                         }
//!                         self.count = u64::from_le_bytes(file.try_into()?);
//!                     }
//!                     Output::Apply { payload, ticket, .. } => {
//!                         self.count += u64::from_le_bytes(*payload);
//!                         if let Some(_ticket) = ticket { /* answer the client that waits for it */ }
//!                     }
//!                     Output::Rejected(_ticket) => { /* not applied: the client can retry */ }
//!                     Output::Unknown(_ticket) => { /* tell the client that the outcome is unknown */ }
//!                     // This runtime changes no members, and starts no reads.
//!                     Output::ConfigCommitted { .. } | Output::ReadReady(_) | Output::ReadLost(_) => {}
//!                 }
//!             }
//!         }
//!         Ok(())
//!     }
//!
//!     fn compact(&mut self) -> Result<()> {
//!         if self.replica.wants_snapshot()
//!             && let Some(mut snapshot) = self.replica.begin_snapshot()
//!         {
//!             let bytes = self.count.to_le_bytes();
//!             snapshot.write(&bytes); // Only computes the length and the checksum.
//!             self.disk.write_snapshot(snapshot.position().index, 0, &bytes)?;
//!             self.replica.finish_snapshot(snapshot);
//!         }
//!         Ok(())
//!     }
//!
//!     fn check_timer(&mut self) {
//!         if self.now >= self.deadline {
//!             self.replica.handle_timeout();
//!             // The timer keeps firing, even if no `SetTimer` follows.
//!             let role = self.replica.node().role();
//!             self.deadline = self.now + timeout(role, self.replica.failed_elections(), &mut self.random);
//!         }
//!     }
//! }
//!
//! /// In milliseconds; see `raftbare::guide::timer`.
//! fn timeout(role: Role, failed_elections: u8, random: &mut fastrand::Rng) -> u64 {
//!     match role {
//!         Role::Leader => 50,
//!         Role::Follower | Role::Candidate => random.u64(300..600) << failed_elections.min(3),
//!     }
//! }
//!
//! /// On a real disk, `save` and `write_snapshot` are transactions that end with an fsync.
//! #[derive(Clone)]
//! struct Disk {
//!     /// A store belongs to one node ID.
//!     owner: NodeId,
//!     table: BTreeMap<u64, Vec<u8>>,
//!     snapshots: BTreeMap<LogIndex, Vec<u8>>,
//! }
//!
//! impl Disk {
//!     fn new(owner: NodeId) -> Self {
//!         Self { owner, table: BTreeMap::new(), snapshots: BTreeMap::new() }
//!     }
//!
//!     fn save(&mut self, batch: &Batch<Command>) -> Result<()> {
//!         if let Some(chunk) = batch.chunk() {
//!             self.write_snapshot(chunk.snapshot().position().index, chunk.offset(), chunk.bytes())?;
//!         }
//!         for change in batch.changes() {
//!             match change {
//!                 Change::Remove(keys) => self.table.retain(|key, _| !keys.contains(key)),
//!                 Change::Put(key, value) => {
//!                     let mut bytes = Vec::new();
//!                     value.encode(&mut bytes)?;
//!                     self.table.insert(key, bytes);
//!                 }
//!             }
//!         }
//!         if let Some(current) = batch.snapshot() {
//!             self.snapshots.retain(|&index, _| index >= current.position().index);
//!         }
//!         Ok(())
//!     }
//!
//!     fn load(&self) -> Result<Stored<Command>> {
//!         let mut stored = Stored::default();
//!         for (&key, value) in &self.table {
//!             stored.load(key, value)?;
//!         }
//!         Ok(stored)
//!     }
//!
//!     fn write_snapshot(&mut self, index: LogIndex, offset: u64, bytes: &[u8]) -> Result<()> {
//!         let file = self.snapshots.entry(index).or_default();
//!         file.truncate(offset.try_into()?); // An interrupted transfer starts again.
//!         file.extend_from_slice(bytes);
//!         Ok(())
//!     }
//!
//!     fn read_snapshot(&self, snapshot: &Snapshot) -> Result<&[u8]> {
//!         Ok(self.snapshots.get(&snapshot.position().index).ok_or("the snapshot is missing")?)
//!     }
//! }
//! ```
//!
//! In the repository, `docs/tutorials/runtime.md` builds this runtime on real sockets and disks, and
//! `docs/guides/databases.md` covers large states, a state on disk, reads at followers and many groups.
//!
//! # Which methods do I need?
//!
//! Each runtime needs these:
//!
//! | To | Call |
//! |---|---|
//! | start a node | [`restart`](Replica::restart), with [`Start::First`] for a new node; [`create_cluster`](Replica::create_cluster) once for a new cluster |
//! | pass on inputs | [`receive`](Replica::receive), [`propose`](Replica::propose) |
//! | run [the timer](crate::guide::timer) | [`handle_timeout`](Replica::handle_timeout), [`failed_elections`](Replica::failed_elections) |
//! | store, and get the [`Output`]s | [`next_batch`](Replica::next_batch), then [`persisted`](Replica::persisted) or [`storage_failed`](Replica::storage_failed) |
//! | compact the log | [`wants_snapshot`](Replica::wants_snapshot), [`begin_snapshot`](Replica::begin_snapshot), then [`finish_snapshot`](Replica::finish_snapshot) or [`abandon_snapshot`](Replica::abandon_snapshot) |
//! | find the leader, and log what is wrong | [`node`](Replica::node), [`problems`](Replica::problems) |
//!
//! The rest is optional:
//!
//! | For | See |
//! |---|---|
//! | linearizable reads | [`read`](Replica::read) |
//! | clients that give up | [`forget`](Replica::forget) |
//! | membership changes | [`add_member`](Replica::add_member), [`remove_member`](Replica::remove_member), [`propose_config`](Replica::propose_config) |
//! | leadership transfer | [`transfer_leadership`](Replica::transfer_leadership), [`abort_transfer`](Replica::abort_transfer) |
//! | a start without a store, with imported data, or after quorum loss | [`start`](Replica::start), [`bootstrap`](Replica::bootstrap), [`recover`](Replica::recover) |
//! | a node that keeps the last copy of a write | [`Problem::LeaderLacksCommits`], [`unseal`](Replica::unseal) |
//! | a store on another thread | [`outputs`](Replica::outputs) |
//! | a state on disk | [`state_index`](Replica::state_index), [`compact_log`](Replica::compact_log), [`wants_copy`](Replica::wants_copy), [`bootstrap_on_disk`](Replica::bootstrap_on_disk) |
//! | very slow links | [`handle_partial_envelope`](Replica::handle_partial_envelope) |
//! | idle groups | [`shrink_to_fit`](Replica::shrink_to_fit) |
//! | voters without the data | [Witnesses](Replica#witnesses) |
//! | status pages and metrics | [State and problems](Replica#state-and-problems) |
//! | policies of the server, the firmware and the npm package | [For the runtimes of this project](Replica#for-the-runtimes-of-this-project) |
//!
//! # Which layer do I use?
//!
//! Use [`Replica`] unless you need your own message format, a log that you share with something else, or control over
//! every step. It is built on a [`Node`], which leaves commands, clients, snapshots and the
//! [order of storing and sending](crate::guide) to you. `docs/guides/core.md` in the repository compares the two layers.
//!
//! # The flow of data
//!
//! ```text
//!  clients            other nodes           timer
//!  propose, read      receive               handle_timeout
//!      |                  |                    |
//!      +------------------+--------------------+
//!                         v
//!                      Replica ------ next_batch ------> Batch: store it, durably
//!                         ^                                        |
//!                         +-------------- persisted <--------------+
//!                         |
//!                         v  Outputs, in this order:
//!      SetTimer, Send, SendChunk, LoadSnapshot, Apply and answers, ReadReady
//! ```
//!
//! The messages of a replica depend on data that it has promised to remember. So you get its outputs only from
//! [`Replica::persisted`], which takes the batch back as the proof that it is stored. (With asynchronous storage there
//! is a second way: [`Replica::outputs`].)
//!
//! # Mistakes that do not compile
//!
//! Send before the batch is stored. There is no output yet:
//!
//! ```compile_fail,E0599
//! # use raftbare::replica::Replica;
//! # fn send_first(replica: &mut Replica<Vec<u8>>) {
//! let batch = replica.next_batch().unwrap();
//! for output in batch.outputs() {}
//! # }
//! ```
//!
//! Return a batch first, and store it later. The batch is gone:
//!
//! ```compile_fail,E0382
//! # use raftbare::replica::{Batch, Replica};
//! # fn store(batch: &Batch<Vec<u8>>) {}
//! # fn store_later(replica: &mut Replica<Vec<u8>>) {
//! let batch = replica.next_batch().unwrap();
//! let outputs = replica.persisted(batch);
//! store(&batch);
//! # }
//! ```
//!
//! Use one batch as a proof twice, or create one:
//!
//! ```compile_fail,E0599
//! # use raftbare::replica::Batch;
//! # fn twice(batch: &Batch<Vec<u8>>) -> Batch<Vec<u8>> {
//! batch.clone()
//! # }
//! ```
//!
//! ```compile_fail,E0451
//! # use raftbare::replica::Batch;
//! # fn forge(from: Batch<Vec<u8>>) -> Batch<Vec<u8>> {
//! Batch { number: 2, ..from }
//! # }
//! ```
//!
//! Handle further inputs while you execute outputs. They must come afterwards, so that no output overtakes another:
//!
//! ```compile_fail,E0499
//! # use raftbare::replica::{Batch, Replica};
//! # fn in_between(replica: &mut Replica<Vec<u8>>, batch: Batch<Vec<u8>>) {
//! for output in replica.persisted(batch) {
//!     replica.handle_timeout();
//! }
//! # }
//! ```
//!
//! # Checklist for mistakes that do compile
//!
//! A replica cannot detect most of these mistakes. Some of them cause two leaders in one term, or lose acknowledged writes.
//!
//! **Identity**
//!
//! - Deliver an envelope only to its addressee, in its own cluster. The envelope names neither, so put the addressee's node ID
//!   and a cluster ID into your frame or handshake, and drop what does not match.
//! - Accept only complete envelopes, and only from nodes that you trust. The link must ensure this, with a checksum, or with
//!   TLS on untrusted networks.
//! - A store belongs to one node ID. Batches do not contain that ID, so store it yourself, and refuse to start under another ID.
//!   Let only one process open a store at a time.
//! - Pass [`Start::First`] only on an explicit command, and never with a node ID that was used before. If a store is lost,
//!   [remove](Replica::remove_member) its node, and [add](Replica::add_member) a new one.
//! - Call [`create_cluster`](Replica::create_cluster) only for a new cluster, and never at a node that joins.
//!
//! **Batches and outputs**
//!
//! - Return a batch only when it is durable: after the fsync, not after the write. After an error, or in doubt, call
//!   [`storage_failed`](Replica::storage_failed). An early `?` drops the batch, and the node falls silent.
//! - Store all of a batch: the term and the vote as well as the log. [`Batch::chunk`] is not among the [`Batch::changes`].
//! - Match each [`Output`] by name. A wildcard arm that swallows [`Output::LoadSnapshot`] leaves the node with a wrong state.
//!   If you cannot load a snapshot or apply a command, stop the node: the replica does not repeat that output.
//! - Follow [the rules for the timer](crate::guide::timer).
//!
//! **State and snapshots**
//!
//! - When you apply a command, use only the state and the command: no clock, no random numbers, no iteration order of a
//!   hash table.
//! - If you store the state, store [`state_index`](Replica::state_index) with it in one step, when you have executed all outputs so
//!   far, a load included. If you do not store the state, leave [`Stored::applied`] at 0.
//! - Pass all bytes of a snapshot to [`NewSnapshot::write`], and make them durable before you call
//!   [`finish_snapshot`](Replica::finish_snapshot). Delete them when you have stored a batch that names a newer snapshot.
//! - On bare metal, call [`abandon_snapshot`](Replica::abandon_snapshot) on each error path, or compaction stops.
//! - Detect damaged data: give your records a checksum, and check a snapshot with [`Snapshot::verify`] when you load it. The
//!   replica checks only the snapshots that it receives.
//!
//! To test your store, pass its functions to `check_store` of the crate `raftbare-sim`.
//!
//! # Where the code is
//!
//! | Subject | Methods of `Replica` | Their values |
//! |---|---|---|
//! | start, restart, recovery | `start.rs`, `bootstrap.rs` | `options.rs`, `stored.rs` |
//! | the last copy | `last_copy.rs` | |
//! | envelopes and timeouts | `inputs.rs` | `envelope.rs`, `contacts.rs`, `exclusion.rs` |
//! | commands, transfers of leadership | `propose.rs` | `payloads.rs`, `tickets.rs` |
//! | linearizable reads | `read.rs` | `tickets.rs` |
//! | storing, then sending, applying and answering | `store.rs` | `batch.rs`, `outputs.rs`, `flow.rs`, `window.rs` |
//! | snapshots | `compaction.rs` | `snapshot.rs`, `chunks.rs`, `send_snapshot.rs` |
//! | the log that stays in memory | `retention.rs` | `catch_up.rs` |
//! | adding and removing members | `members.rs` | `member_change.rs` |
//! | voters without the data | `witnesses.rs` | [`witness`](crate::witness) |
//! | getters and problems | `queries.rs` | `problem.rs` |
//! | for the runtimes of this project | `runtime_support.rs` | |

use alloc::vec::Vec;

use crate::{LogPosition, Node, NodeId};

// Rustdoc lists the methods in the order of these modules, which follows a command's life cycle: it is proposed or
// received, stored, sent, and applied once committed.
//
// On bare metal, the large entry points are never inlined. An event loop calls each of them once, so the compiler would
// merge all their temporaries into one stack frame of about 7 kB. On other targets, inlining saves instructions.
mod start;

mod bootstrap;

mod inputs;

mod store;

mod last_copy;

mod propose;

mod read;

mod compaction;

mod retention;

mod members;

mod queries;

mod witnesses;

mod runtime_support;

// The values that these methods work on. They do not know `Replica`.
mod batch;
mod catch_up;
mod chunks;
mod contacts;
mod envelope;
mod exclusion;
mod flow;
mod member_change;
mod options;
mod outputs;
mod payloads;
mod problem;
mod send_snapshot;
mod snapshot;
mod stored;
mod tickets;
mod window;

pub use batch::{Batch, Change, Record, Value};
pub use chunks::{ChunkToSend, ChunkToStore};
pub use envelope::Envelope;
pub use last_copy::SEAL;
pub use options::ReplicaOptions;
pub use outputs::{Output, Outputs};
pub use payloads::Payload;
pub use problem::{Problem, Trouble};
pub use runtime_support::QuorumCheck;
pub use snapshot::{NewSnapshot, Snapshot};
pub use stored::{STATE_KEY, Start, Stored, StoredError};
pub use tickets::{ChangeOutcome, ReadTicket, Refusal, Refused, Ticket};

use batch::{Stall, Store};
use chunks::Incoming;
use contacts::Contacts;
use envelope::ChunkReply;
use exclusion::Exclusion;
use outputs::OutputState;
use payloads::PayloadLog;
use snapshot::{DropWatch, OwnSnapshot};

/// A [`Node`] with the commands of its log, its waiting clients and its snapshots. It performs no I/O. Its messages,
/// commands and answers are available only after the data that they depend on is stored.
///
/// The [module](self) has an example of three replicas, and lists [the methods that each runtime needs](self#which-methods-do-i-need).
///
/// A replica knows other nodes by their node IDs only. Your program must refuse nodes of other clusters, nodes whose
/// ID is taken, and members that return with an empty store. Give each new node an ID that was never used, and
/// add it with [`add_member`](Self::add_member).
#[derive(Debug, Clone)]
pub struct Replica<P> {
    node: Node,
    payloads: PayloadLog<P>,
    output: OutputState,
    /// The sequence number of the latest batch.
    batches: u64,
    store: Store,
    stall: Stall,
    /// Whether the newest batch left out an append, to let a broadcast go first.
    append_waits: bool,
    own_snapshot: OwnSnapshot,
    drop_watch: DropWatch,
    /// The checksum of the snapshot at which the node's log begins. `output.snapshot` can be older until a batch is stored.
    snapshot_checksum: u32,
    /// See [`set_max_log_during_transfer`](Self::set_max_log_during_transfer).
    max_log_during_transfer: Option<usize>,
    /// The snapshot that the leader is sending.
    incoming: Option<Incoming>,
    /// The liveness of the other members, while this node leads.
    contacts: Contacts,
    exclusion: Exclusion,
    /// Whether the store has the [seal](last_copy).
    has_stored_seal: bool,
    /// See [`failed_elections`](Self::failed_elections).
    failed_elections: u8,
    /// The reply to the latest chunk, or a notice. Sent with the next batch.
    chunk_reply: Option<(NodeId, ChunkReply)>,
    /// Reusable buffers for the payloads of a batch and of a received call.
    spare_payloads: Vec<P>,
    spare_given: Vec<P>,
}

impl<P: Payload> Replica<P> {
    /// Returns whether the node waits for reports of writes, and itself holds back the messages that depend on them.
    fn is_asynchronous(&self) -> bool {
        self.node.options().asynchronous_storage
    }

    /// Updates the payloads after a change of the log. Frees compacted payloads incrementally, because a snapshot can
    /// replace millions of them, and freeing all at once would delay heartbeats.
    fn follow_log(&mut self, mut payload_of: impl FnMut(LogPosition) -> Option<P>) {
        let start = self.node.log_start().index;
        self.payloads
            .follow(self.node.log(), start, 128, &mut payload_of);
    }

    /// As [`follow_log`](Self::follow_log), for a proposal or a read. Thousands of these can come between two
    /// heartbeats, so they free no more than two payloads for each new entry.
    fn follow_request(&mut self, mut payload_of: impl FnMut(LogPosition) -> Option<P>) {
        let start = self.node.log_start().index;
        self.payloads
            .follow(self.node.log(), start, 0, &mut payload_of);
    }
}
