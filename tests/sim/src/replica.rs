//! Servers around a [`Replica`]: a disk that stores what a batch says, slowly or at once, whole or step by step;
//! envelopes as bytes; snapshots in small chunks; clients that wait.
//!
//! [`ReplicaServer`] is an [`Integration`](crate::integration::Integration), so it runs in the same simulations with
//! the same checks. It also checks the promises of a replica itself, and reports violations as [`Effect::Failed`]:
//!
//! | Property | Meaning |
//! |---|---|
//! | A ticket gets one end, the right one | `Apply` is returned for the proposed entry; `Unknown` only after a snapshot has replaced it |
//! | A command is applied once, in its order | between two restarts, starting from the loaded snapshot |
//! | Each command in the log has its payload | as it was stored, and no other entry has a payload |
//! | Start, snapshot, applied and committed index rise | in this order, after every step |
//! | Kept entries cost no more than they may | `keep_bytes` and `catch_up_bytes` are limits |
//! | Few enough bytes of a snapshot are in flight | for each follower: one chunk, and as much as it has recently acknowledged |
//! | A due snapshot does not wait for long | a follower that cannot receive the last snapshot never stops writes |
//! | Records are the log, The changes of a batch are its parts | everything that is stored is in the log, in both forms of a batch |
//! | What is stored fits together | a restart succeeds after a crash between any two steps, or during one |
//! | A marker is never sent | a follower gets a copy of a state on disk |
//! | A loaded snapshot is the state there | complete, and at its position |
//! | A chunk is stored before it is answered, Chunks follow each other | a sender can rely on the acknowledgements |
//! | No chunk comes from a later term | so a snapshot contradicts no leader that its receiver follows or becomes |
//! | Calls keep within their bounds, A silent follower gets no entries, Few enough wait | memory and traffic are bounded |
//! | What is refused has its reason | and the payload is returned |
//! | A failed store is the end | the replica returns nothing more |
//! | A finished snapshot is the newest, A snapshot that is of no use is given up | no snapshot blocks another |
//! | An append does not wait for long | if there are entries to write, one of two successive batches writes them |

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::Replica;

use crate::integration::{Answer, Effect};
use crate::options::Options;
use crate::random::{Random, mix};
use crate::simulation::Simulation;
use crate::state::State;
use crate::violation::Violation;

mod batches;
mod checks;
mod clients;
mod command;
mod disk;
pub mod flaw;
mod given;
mod heavy;
mod integration;
mod manner;
mod outputs;
mod part;
mod proposing;
mod snapshots;
mod transfers;
mod watch;
mod writing;

pub use command::Command;
pub use disk::ReplicaDisk;
pub use heavy::HeavyWorld;
pub use manner::Manner;

use clients::{Clients, RawViolation};
use flaw::ReplicaFlaw;
use given::Given;
use snapshots::Taking;
use watch::Watch;
use writing::Writing;

/// A server of the simulated cluster: a replica, its disk, its state machine and its clients.
#[derive(Debug)]
pub struct ReplicaServer<P> {
    id: NodeId,
    manner: Manner,
    /// The minimum length of a snapshot.
    state_bytes: usize,
    /// Whether the log is compacted without a snapshot.
    is_on_disk: bool,
    random: Random,
    flaw: Option<ReplicaFlaw>,
    disk: ReplicaDisk,
    /// `None` while the server is down.
    replica: Option<Replica<P>>,
    /// The batch that is being written.
    writing: Option<Writing<P>>,
    taking: Option<Taking>,
    /// The next effects to return.
    effects: VecDeque<Effect<Vec<u8>>>,
    /// The next changes of the state, and answers to clients.
    given: VecDeque<Given>,
    answers: VecDeque<Answer>,
    state: State,
    clients: Clients,
    watch: Watch,
    /// The disk without the last batch, if that batch is not synced.
    unsynced: Option<Box<ReplicaDisk>>,
    /// All outputs of the last batch were taken.
    takes_all: bool,
    /// There is no batch, and no reason to take one.
    is_idle: bool,
    /// The disk has failed.
    has_ended: bool,
    seen: Seen,
    /// The first violation.
    violation: Option<Violation>,
}

impl<P: Command> ReplicaServer<P> {
    /// A new server. The seed determines the random behaviour of its disk.
    #[must_use]
    pub fn new(id: NodeId, manner: Manner, seed: u64, flaw: Option<ReplicaFlaw>) -> Self {
        Self {
            id,
            state_bytes: 0,
            is_on_disk: false,
            random: Random::new(mix(seed) ^ mix(id.get())),
            flaw,
            disk: ReplicaDisk::default(),
            replica: Some(Replica::start(id, manner.options.clone())),
            writing: None,
            taking: None,
            effects: VecDeque::new(),
            given: VecDeque::new(),
            answers: VecDeque::new(),
            state: State::default(),
            clients: Clients::default(),
            watch: Watch::default(),
            unsynced: None,
            takes_all: true,
            is_idle: false,
            has_ended: false,
            seen: Seen::default(),
            violation: None,
            manner,
        }
    }

    /// Returns the same server with snapshots of at least this length. By default they have 16 to 47 bytes.
    #[must_use]
    pub fn with_state_bytes(mut self, state_bytes: usize) -> Self {
        self.state_bytes = state_bytes;
        self
    }

    /// Returns the same server with its state on disk: it calls [`Replica::compact_log`], and takes a snapshot only when a follower
    /// needs one. It also calls [`Replica::shrink_to_fit`] at random.
    #[must_use]
    pub fn with_state_on_disk(mut self) -> Self {
        self.is_on_disk = true;
        self
    }

    /// The running replica; `None` while the server is down.
    #[must_use]
    pub fn replica(&self) -> Option<&Replica<P>> {
        self.replica.as_ref()
    }

    /// The running replica, for settings that the simulator does not make.
    #[doc(hidden)]
    pub fn replica_mut(&mut self) -> Option<&mut Replica<P>> {
        self.replica.as_mut()
    }

    /// How its replica and its disk behave.
    #[must_use]
    pub fn manner(&self) -> &Manner {
        &self.manner
    }

    /// Numbers of events at this server.
    #[must_use]
    pub fn seen(&self) -> Seen {
        self.seen
    }

    /// The data that survives a crash.
    #[must_use]
    pub fn disk(&self) -> &ReplicaDisk {
        &self.disk
    }

    /// Records a violation, unless there is an earlier one.
    fn fail(&mut self, (property, detail): RawViolation) {
        let id = self.id;
        self.violation.get_or_insert_with(|| Violation {
            property,
            detail: alloc::format!("{id}: {detail}"),
        });
    }
}

/// Counts of events at a server, across all restarts.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Seen {
    /// Proposals that were reported as committed.
    pub committed: u64,
    /// Proposals that were reported as rejected.
    pub rejected: u64,
    /// Proposals whose outcome is unknown, because a snapshot has replaced their entries.
    pub unknown: u64,
    /// Proposals that were refused because too many entries were uncommitted, or too many proposals were pending.
    pub refused: u64,
    /// Calls of the maximum length.
    pub full_calls: u64,
    /// Calls with entries from before the snapshot.
    pub kept_calls: u64,
    /// Chunks of snapshots that were sent.
    pub chunks: u64,
    /// Chunks that were sent while others were in flight to the same follower.
    pub chunks_together: u64,
    /// Chunks that arrived one by one and were stored together.
    pub chunks_joined: u64,
    /// Snapshots that were begun while another one was being sent.
    pub begun_while_sending: u64,
    /// Replies that showed again that a follower had not taken the entries of the last call, before the leader repeated
    /// them.
    pub withheld: u64,
    /// Snapshots that were loaded.
    pub loaded: u64,
    /// Steps of the disk that took time.
    pub slow_steps: u64,
    /// Outputs that were returned while a batch was being written.
    pub meanwhile: u64,
    /// Batches that were interrupted by a crash.
    pub interrupted: u64,
    /// Batches that failed.
    pub failed: u64,
}

/// A simulation with this seed, whose replicas behave as `manner` says.
#[must_use]
pub fn world<P: Command>(
    seed: u64,
    options: Options,
    manner: Manner,
    flaw: Option<ReplicaFlaw>,
) -> Simulation<ReplicaServer<P>> {
    world_of(seed, options, manner, 0, flaw)
}

/// As [`world`], with snapshots of at least this length.
fn world_of<P: Command>(
    seed: u64,
    mut options: Options,
    mut manner: Manner,
    state_bytes: usize,
    flaw: Option<ReplicaFlaw>,
) -> Simulation<ReplicaServer<P>> {
    if let Some(flaw) = flaw {
        flaw.prepare(&mut manner);
    }
    options.transfers = manner.transfers;
    Simulation::with_integration(seed, options, |id| {
        ReplicaServer::new(id, manner.clone(), seed, flaw).with_state_bytes(state_bytes)
    })
}

#[doc(hidden)]
pub use self::world_with_random_faults as rough_world;

/// A simulation of replicas, with random faults.
#[must_use]
pub fn world_with_random_faults<P: Command>(seed: u64) -> Simulation<ReplicaServer<P>> {
    let options = Options::with_random_faults(&mut Random::new(!seed));
    world(seed, options, Manner::of_seed(seed), None)
}
