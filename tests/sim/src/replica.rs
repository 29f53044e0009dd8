//! Simulated servers that run a [`Replica`], with encoded envelopes, chunked snapshots and waiting clients. Their disks store
//! a batch atomically or step by step, with or without latency.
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
use raftbare::replica::{NewSnapshot, Replica};

use crate::integration::{Answer, Effect};
use crate::options::Options;
use crate::random::{Random, mix};
use crate::simulation::Simulation;
use crate::state::State;
use crate::violation::Violation;

mod apply;
mod batches;
mod checks;
mod chunk_header;
mod clients;
mod command;
mod counters;
mod disk;
pub mod flaw;
mod heavy;
mod integration;
mod monitor;
mod outputs;
mod owned_output;
mod proposing;
mod settings;
mod snapshots;
mod transfers;
#[doc(hidden)]
pub mod varied;
mod writing;

pub use command::Command;
pub use counters::Seen;
pub use disk::ReplicaDisk;
pub use heavy::HeavyWorld;
pub use settings::Manner;

use clients::{Clients, RawViolation};
use flaw::ReplicaFlaw;
use monitor::Monitor;
use owned_output::OwnedOutput;
use writing::Writing;

/// A server of the simulated cluster: a replica, its disk, its state machine and its clients.
#[derive(Debug)]
pub struct ReplicaServer<P> {
    id: NodeId,
    settings: Manner,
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
    /// The snapshot that is being taken. Its bytes are stored.
    pending_snapshot: Option<NewSnapshot>,
    /// The next effects to return.
    effects: VecDeque<Effect<Vec<u8>>>,
    /// The outputs that change the state or respond to clients, in order. `apply_next` executes them.
    apply_queue: VecDeque<OwnedOutput>,
    answers: VecDeque<Answer>,
    state: State,
    clients: Clients,
    monitor: Monitor,
    /// The disk without the last batch, if that batch is not synced.
    unsynced: Option<Box<ReplicaDisk>>,
    /// All outputs of the last batch were taken.
    has_drained_outputs: bool,
    /// There is no batch, and no reason to take one.
    is_idle: bool,
    has_disk_failed: bool,
    counters: Seen,
    /// The first violation.
    violation: Option<Violation>,
}

impl<P: Command> ReplicaServer<P> {
    /// A new server. The seed determines the random behavior of its disk.
    #[must_use]
    pub fn new(id: NodeId, settings: Manner, seed: u64, flaw: Option<ReplicaFlaw>) -> Self {
        Self {
            id,
            state_bytes: 0,
            is_on_disk: false,
            random: Random::new(mix(seed) ^ mix(id.get())),
            flaw,
            disk: ReplicaDisk::default(),
            replica: Some(Replica::start(id, settings.options.clone())),
            writing: None,
            pending_snapshot: None,
            effects: VecDeque::new(),
            apply_queue: VecDeque::new(),
            answers: VecDeque::new(),
            state: State::default(),
            clients: Clients::default(),
            monitor: Monitor::default(),
            unsynced: None,
            has_drained_outputs: true,
            is_idle: false,
            has_disk_failed: false,
            counters: Seen::default(),
            violation: None,
            settings,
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

    /// The settings of its replica and its disk.
    #[must_use]
    pub fn manner(&self) -> &Manner {
        &self.settings
    }

    /// Numbers of events at this server.
    #[must_use]
    pub fn seen(&self) -> Seen {
        self.counters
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

/// A simulation with this seed, whose replicas have these settings.
#[must_use]
pub fn world<P: Command>(
    seed: u64,
    options: Options,
    settings: Manner,
    flaw: Option<ReplicaFlaw>,
) -> Simulation<ReplicaServer<P>> {
    world_with_state_bytes(seed, options, settings, 0, flaw)
}

/// As [`world`], with snapshots of at least this length.
fn world_with_state_bytes<P: Command>(
    seed: u64,
    mut options: Options,
    mut settings: Manner,
    state_bytes: usize,
    flaw: Option<ReplicaFlaw>,
) -> Simulation<ReplicaServer<P>> {
    if let Some(flaw) = flaw {
        flaw.prepare(&mut settings);
    }
    options.transfers = settings.transfers;
    Simulation::with_integration(seed, options, |id| {
        ReplicaServer::new(id, settings.clone(), seed, flaw).with_state_bytes(state_bytes)
    })
}

/// A simulation of replicas, with random faults.
#[must_use]
pub fn world_with_random_faults<P: Command>(seed: u64) -> Simulation<ReplicaServer<P>> {
    let options = Options::with_random_faults(&mut Random::new(!seed));
    world(seed, options, Manner::of_seed(seed), None)
}
