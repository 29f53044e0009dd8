//! A durable node for 128 KiB of flash and 20 kB of RAM: `Replica`, the flash store, snapshots and two UARTs.
//! Three boards with the node IDs 1 to 3 are a cluster. Each has wires to both others.
//!
//! Copy this file and `port.rs`, implement [`Application`], and call [`run`] with the UARTs and the flash of your HAL.
//! The firmware needs a heap of 8 KiB and a driver for `embassy-time`. To fit, it also needs `opt-level = "z"`, fat LTO,
//! one codegen unit, and a panic handler that ignores its argument.
//!
//! Unlike `Service`, this node does not forward commands to the leader, or deduplicate them. Its members are fixed, so a
//! board that has lost its store cannot return. It has no linearizable reads, no upgrades and no watchdog.

use alloc::boxed::Box;
use core::convert::Infallible;
use core::future::pending;

use embassy_futures::select::{Either4, select4};
use embassy_futures::yield_now;
use embassy_time::{Duration, Instant, Timer};
use embedded_io_async::{Read, Write};
use embedded_storage_async::nor_flash::NorFlash;
use raftbare::replica::{
    Output, Refusal, Replica, ReplicaOptions, Start, Stored, StoredError, Ticket,
};
use raftbare::{NodeId, Role};
use raftbare_embedded::link::MAX_PAYLOAD;
use raftbare_embedded::store::{OpenError, Store, StoreError};

use super::port::Port;

/// A replicated command. The log holds 24 of them, in RAM and in the store.
pub(crate) type Command = [u8; 8];

/// The replicated state, which begins as zeros. A snapshot is a copy of these bytes.
pub(crate) type State = [u8; 256];

const VOTERS: [NodeId; 3] = [NodeId::new(1), NodeId::new(2), NodeId::new(3)];

const OPTIONS: ReplicaOptions = {
    let mut options = ReplicaOptions::small();
    options.max_log = 24;
    options.snapshot_after = 16;
    options.max_uncommitted = 4;
    // A follower that is only a few entries behind needs no snapshot.
    options.keep_bytes = 128;
    options
};

const _: () = assert!(OPTIONS.max_envelope_bytes() <= MAX_PAYLOAD);

const HEARTBEAT_MS: u32 = 100;

/// The shortest election timeout. Make it at least five times as long as a sector erase, during which a node sends nothing.
const ELECTION_MS: u32 = 500;

/// Your part of the node.
pub(crate) trait Application {
    /// Applies a committed command. The new state must depend only on the old state and the command.
    ///
    /// **A node that restarts applies commands again**, so do not drive outputs here.
    fn apply(&mut self, state: &mut State, command: &Command);

    /// Shows the state after each event. It can be stale: after a restart, it begins at the last snapshot.
    fn show(&mut self, state: &State);

    /// Waits for a command to propose. This must be cancel-safe, as `Channel::receive` is.
    async fn next_command(&mut self) -> Command;

    /// Reports the outcome of the last command. Until then, the node asks for no other command.
    fn finish(&mut self, outcome: Outcome);
}

/// The outcome of a proposed command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// A majority has stored the command, and this node has applied it.
    Applied,
    /// The command was not proposed, usually because another node leads.
    Refused(Refusal),
    /// The command will never be applied. You can propose it again.
    Rejected,
    /// The command may be applied or not. Propose it again only if it is idempotent.
    Unknown,
}

/// Why a node has stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stop {
    /// The store is missing, damaged, or that of another node.
    Open(OpenError),
    /// The stored data is inconsistent, or does not fit the kind of start.
    Start(StoredError),
    /// A read or a write has failed. The node no longer knows what is durable, so it must not send anything.
    Store(StoreError),
    /// A snapshot has this length, which is not that of [`State`]: another firmware has written it.
    SnapshotLength(u64),
}

impl From<StoreError> for Stop {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

/// Runs the node with this ID, from 1 to 3, until its store fails. The ports lead to the other two boards.
///
/// A first start formats the flash area unless it holds a store, and creates the cluster if this is node 1. Choose it only while you
/// set up a new cluster, for example while a button is held.
///
/// For sectors of 1 KiB or more, give the store a `Layout` with `log_sectors: 2` and `snapshot_sectors: 1`.
///
/// # Panics
///
/// If the node and the peers of its ports are not the nodes 1 to 3.
pub(crate) async fn run(
    id: u8,
    start: Start,
    ports: &mut [Port<impl Read, impl Write>; 2],
    store: &mut Store<impl NorFlash>,
    application: &mut impl Application,
) -> Result<Infallible, Stop> {
    let ids = [id, ports[0].peer(), ports[1].peer()];
    let is_cluster = [1, 2, 3].iter().all(|voter| ids.contains(voter));
    assert!(is_cluster, "the node IDs must be 1, 2 and 3");
    let mut replica = open(store, NodeId::new(id.into()), start).await?;
    let mut runtime = Runtime {
        // The seed differs between the nodes, and changes with the store.
        random: Random(store.generation() << 8 | u32::from(id)),
        store,
        ports,
        application,
        state: [0; _],
        waiting: None,
        deadline: Instant::now(),
    };
    loop {
        // With `while let`, the future would reserve 512 bytes more for the batch.
        let Some(batch) = replica.next_batch() else {
            runtime.give_up_if_deposed(&mut replica);
            runtime.application.show(&runtime.state);
            // Other tasks need their turn even if an input is always ready.
            yield_now().await;
            runtime.handle_input(&mut replica).await;
            continue;
        };
        // This also stores `Batch::chunk`, a part of the leader's snapshot.
        runtime.store.save(&batch).await?;
        for output in replica.persisted(batch) {
            runtime.execute(output).await?;
        }
        runtime.compact(&mut replica).await?;
    }
}

/// Restarts the replica from the store.
async fn open(
    store: &mut Store<impl NorFlash>,
    id: NodeId,
    start: Start,
) -> Result<Box<Replica<Command>>, Stop> {
    let mut may_format = start == Start::First;
    let replica = loop {
        match store.open(id, OPTIONS.limits).await {
            Ok(stored) => break restart(id, stored, start)?,
            // A power cut during the first `format` can leave the area `Foreign`.
            Err(OpenError::Blank | OpenError::Foreign) if may_format => may_format = false,
            Err(error) => return Err(Stop::Open(error)),
        }
        store.format(id).await?;
    };
    // The last write before a power cut can be torn, and still read as complete. This makes it durable.
    store.settle().await?;
    Ok(replica)
}

// Boxed and not inlined: each move of a replica would add 1.3 kB to the stack frame of the event loop.
#[inline(never)]
fn restart(
    id: NodeId,
    stored: Stored<Command>,
    start: Start,
) -> Result<Box<Replica<Command>>, Stop> {
    let place = Box::new_uninit();
    let mut replica = match Replica::restart(id, OPTIONS, stored, start) {
        Ok(replica) => Box::write(place, replica),
        Err(error) => return Err(Stop::Start(error)),
    };
    if start == Start::First && id == VOTERS[0] {
        replica.create_cluster(&VOTERS);
    }
    Ok(replica)
}

/// Everything around the replica.
struct Runtime<'a, F, R, W, A> {
    store: &'a mut Store<F>,
    ports: &'a mut [Port<R, W>; 2],
    application: &'a mut A,
    state: State,
    /// The proposal whose outcome the application waits for.
    waiting: Option<Ticket>,
    /// When the replica's timer fires.
    deadline: Instant,
    random: Random,
}

impl<F: NorFlash, R: Read, W: Write, A: Application> Runtime<'_, F, R, W, A> {
    async fn execute(&mut self, output: Output<'_, Command>) -> Result<(), Stop> {
        match &output {
            Output::SetTimer(role) => {
                self.deadline = Instant::now() + timeout(*role, &mut self.random);
            }
            Output::Send(to, envelope) => {
                self.port_to(*to)
                    .send(&|bytes| envelope.encode(bytes))
                    .await;
            }
            Output::SendChunk(to, chunk) => {
                let mut buffer = [0; OPTIONS.chunk_bytes];
                let part = &mut buffer[..chunk.len()];
                self.store.read_snapshot(chunk.offset(), part).await?;
                self.port_to(*to)
                    .send(&|bytes| chunk.encode(part, bytes))
                    .await;
            }
            Output::LoadSnapshot(snapshot) => {
                if snapshot.len() != self.state.len() as u64 {
                    return Err(Stop::SnapshotLength(snapshot.len()));
                }
                self.store.read_snapshot(0, &mut self.state).await?;
            }
            Output::Apply {
                payload, ticket, ..
            } => {
                self.application.apply(&mut self.state, payload);
                if ticket.is_some() {
                    self.finish(Outcome::Applied);
                }
            }
            Output::Rejected(_) => self.finish(Outcome::Rejected),
            Output::Unknown(_) => self.finish(Outcome::Unknown),
            // The members never change, and this node starts no reads.
            Output::ConfigCommitted { .. } | Output::ReadReady(_) | Output::ReadLost(_) => {}
        }
        Ok(())
    }

    /// Takes a snapshot if one is due. The next batch makes it the current snapshot, and compacts the stored log.
    async fn compact(&mut self, replica: &mut Replica<Command>) -> Result<(), StoreError> {
        if replica.wants_snapshot()
            && let Some(mut snapshot) = replica.begin_snapshot()
        {
            snapshot.write(&self.state);
            if let Err(error) = self.store.write_snapshot(&self.state).await {
                replica.abandon_snapshot(snapshot);
                return Err(error);
            }
            replica.finish_snapshot(snapshot);
        }
        Ok(())
    }

    /// Waits for the timer, a frame or a command, and passes it to the replica.
    async fn handle_input(&mut self, replica: &mut Replica<Command>) {
        // A new `Timer` is never ready at its first poll, so a steady stream of other inputs would starve it.
        if Instant::now() >= self.deadline {
            return replica.handle_timeout();
        }
        let timer = Timer::at(self.deadline);
        let [left, right] = &mut *self.ports;
        let command = async {
            match self.waiting {
                None => self.application.next_command().await,
                Some(_) => pending().await,
            }
        };
        match select4(timer, left.receive(), right.receive(), command).await {
            Either4::First(()) => replica.handle_timeout(),
            // An invalid envelope changes nothing.
            Either4::Second(frame) | Either4::Third(frame) => drop(replica.receive(&frame.payload)),
            Either4::Fourth(command) => match replica.propose(command) {
                Ok(ticket) => self.waiting = Some(ticket),
                Err(refused) => self.finish(Outcome::Refused(refused.reason)),
            },
        }
    }

    /// A leader that loses its quorum steps down, and may never learn the outcome of its proposal.
    fn give_up_if_deposed(&mut self, replica: &mut Replica<Command>) {
        if let Some(ticket) = self.waiting
            && !replica.node().role().is_leader()
        {
            replica.forget(ticket);
            self.finish(Outcome::Unknown);
        }
    }

    fn finish(&mut self, outcome: Outcome) {
        self.waiting = None;
        self.application.finish(outcome);
    }

    /// With three fixed members, a peer is at one port or at the other.
    fn port_to(&mut self, peer: NodeId) -> &mut Port<R, W> {
        let [left, right] = &mut *self.ports;
        match u64::from(left.peer()) == peer.get() {
            true => left,
            false => right,
        }
    }
}

/// Election timeouts are random, so that candidates do not keep splitting the vote.
fn timeout(role: Role, random: &mut Random) -> Duration {
    let ms = match role {
        Role::Leader => HEARTBEAT_MS,
        Role::Follower | Role::Candidate => ELECTION_MS + random.next() % ELECTION_MS,
    };
    Duration::from_millis(ms.into())
}

/// A linear congruential generator, which is enough for timeouts.
struct Random(u32);

impl Random {
    /// Returns 16 random bits: the high bits of the state, because the low bits have short periods.
    fn next(&mut self) -> u32 {
        self.0 = self.0.wrapping_mul(747_796_405).wrapping_add(2_891_336_453);
        self.0 >> 16
    }
}
