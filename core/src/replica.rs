//! [`Replica`]: a node with its commands, its clients and its snapshots, in the order that keeps it safe.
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
//! ```
//! use raftbare::replica::{Change, Output, Replica, ReplicaOptions};
//! use raftbare::NodeId;
//! use std::collections::BTreeMap;
//!
//! let mut replica = Replica::<Vec<u8>>::start(NodeId::new(1), ReplicaOptions::default());
//! replica.create_cluster(&[NodeId::new(1)]);
//! let ticket = replica.propose(b"hello".to_vec())?;
//!
//! let (mut table, mut snapshots, mut state) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
//! while let Some(batch) = replica.next_batch() {
//!     if let Some(chunk) = batch.chunk() {
//!         let file: &mut Vec<u8> = snapshots.entry(chunk.snapshot().position()).or_default();
//!         file.truncate(chunk.offset().try_into()?);
//!         file.extend_from_slice(chunk.bytes());
//!     }
//!     for change in batch.changes() {
//!         match change {
//!             Change::Remove(keys) => table.retain(|key, _| !keys.contains(key)),
//!             Change::Put(key, value) => {
//!                 let mut bytes = Vec::new();
//!                 value.encode(&mut bytes)?;
//!                 table.insert(key, bytes);
//!             }
//!         }
//!     }
//!     // ... and sync ...
//!     for output in replica.persisted(batch) {
//!         match output {
//!             Output::SetTimer(_role) => { /* restart the timer */ }
//!             Output::Send(_to, _envelope) => { /* encode, send */ }
//!             Output::SendChunk(_to, _chunk) => { /* read from the stored snapshot, encode, send */ }
//!             Output::LoadSnapshot(snapshot) => state = snapshots[&snapshot.position()].clone(),
//!             Output::Apply { payload, ticket: who, .. } => {
//!                 state.extend_from_slice(payload);
//!                 assert_eq!(who, Some(ticket)); // answer the client
//!             }
//!             Output::ConfigCommitted { .. } | Output::Rejected(_) | Output::Unknown(_) => { /* answer the client */ }
//!             Output::ReadReady(_) | Output::ReadLost(_) => { /* answer the client */ }
//!         }
//!     }
//! }
//! assert_eq!(state, b"hello");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! `docs/tutorials/runtime.md` in the repository builds a complete runtime, with sockets, a store and snapshots.
//! `docs/guides/databases.md` covers large states, a state on disk, reads at followers and many groups.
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
//! - Return a batch only when it is durable: after the fsync, not after the write. After an error, or in doubt, call
//!   [`Replica::storage_failed`].
//! - Store [`Batch::chunk`] too. It is not among the [`Batch::changes`].
//! - Match each [`Output`] by name. A wildcard arm that swallows [`Output::LoadSnapshot`] leaves the node with a wrong state.
//! - Restart the timer whenever you get [`Output::SetTimer`]. Its duration depends on the role. Check the timer after you have
//!   executed the outputs, even if more envelopes wait.
//! - When you apply a command, use only the state and the command: no clock, no random numbers, no iteration order of a
//!   hash table.
//! - If you store the state, store its applied index with it in one step. If you do not, leave [`Stored::applied`] at
//!   0.
//! - Make the bytes of a snapshot durable before you call [`Replica::finish_snapshot`], and keep them readable until a
//!   batch names a newer snapshot. If you cannot store them, call [`Replica::abandon_snapshot`].
//! - Detect damaged data: give your records a checksum, and compare a loaded snapshot with [`Snapshot::checksum`]. The replica
//!   checks only the snapshots that it receives.
//! - Never reuse the node ID of a node whose store is lost: add a new node in its place.
//! - Let only one process open a store at a time.
//! - Accept only complete envelopes, and only from members. The link must ensure this, with a checksum, or with TLS on
//!   untrusted networks.
//!
//! To test your store, pass its functions to `check_store` of the crate `raftbare-sim`.
//!
//! # Where the code is
//!
//! | Subject | Methods of `Replica` | Their values |
//! |---|---|---|
//! | start, restart, recovery | `start.rs`, `bootstrap.rs` | `options.rs`, `stored.rs` |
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
pub use options::ReplicaOptions;
pub use outputs::{Output, Outputs};
pub use payloads::Payload;
pub use problem::{Problem, Trouble};
pub use runtime_support::QuorumCheck;
pub use snapshot::{NewSnapshot, Snapshot};
pub use stored::{STATE_KEY, Stored, StoredError};
pub use tickets::{ReadTicket, Refusal, Refused, Ticket};

use batch::{Stall, Store};
use chunks::Incoming;
use contacts::Contacts;
use envelope::ChunkReply;
use exclusion::Exclusion;
use outputs::OutputState;
use payloads::PayloadLog;
use snapshot::OwnSnapshot;

/// A [`Node`] with the commands of its log, its waiting clients and its snapshots. It performs no I/O. Its messages,
/// commands and answers are available only after the data that they depend on is stored.
///
/// See the [module](self) for an example.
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
    /// See [`set_max_log_during_transfer`](Self::set_max_log_during_transfer).
    max_log_during_transfer: Option<usize>,
    /// The snapshot that the leader is sending.
    incoming: Option<Incoming>,
    /// The liveness of the other members, while this node leads.
    contacts: Contacts,
    exclusion: Exclusion,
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
