//! [`Driver`]: adds timers, snapshots and a state to a Raft replica. **Unstable:** this API can change in any release.
//!
//! Most runtimes use [`Engine`](crate::engine::Engine), which contains a driver. A runtime that uses a driver directly
//! is one loop: it passes all received messages to the replica, calls [`Driver::begin_turn`], handles the
//! [outputs](Driver::outputs), starts the [jobs](Driver::next_job), and waits for the next input or the
//! [deadline](Driver::deadline). All times are milliseconds since the start of the process.

// This module may import only `codec` and `random`. It knows nothing of sessions or of the user's traits.

use alloc::collections::VecDeque;

use raftbare::replica::{self, Batch, ChunkToSend, Payload, Replica, Stored, StoredError};
use raftbare::{NodeId, Role};

use crate::random::Random;

mod apply;
mod database;
mod event;
mod fault;
mod halt;
mod job;
mod options;
mod shutdown;
mod snapshots;
mod stop;
mod store_latency;

pub use event::{Event, ReplicatedState};
pub use fault::{Fault, Stall};
pub use job::{Done, Job};
pub use options::{Guard, Options};
pub use shutdown::GracefulShutdown;
pub use stop::Stop;

use apply::Applier;
pub(crate) use apply::command_at;
pub(crate) use snapshots::Schedule;
use snapshots::Snapshots;
use store_latency::StoreLatency;

/// The election timeout doubles after each failed election, at most this often.
const MAX_DOUBLINGS: u8 = 3;

/// A replica with its timer, its storage jobs and its state.
#[derive(Debug)]
pub struct Driver<S, P> {
    options: Options,
    replica: Replica<P>,
    applier: Applier<S>,
    random: Random,
    /// When the election or heartbeat timer expires. `u64::MAX` until the replica sets a new timer.
    timer_ms: u64,
    store_latency: StoreLatency,
    /// A batch that is durable, and goes back to the replica in the next turn.
    stored: Option<Batch<P>>,
    /// The snapshot chunks to send, each with its receiver.
    chunks: VecDeque<(NodeId, ChunkToSend)>,
    snapshots: Snapshots,
    /// Whether there is work for another turn right away.
    has_more: bool,
    /// The maximum number of commands to apply in one turn, so that heartbeats are not delayed. At least 1.
    pub(crate) commands_per_turn: usize,
    /// The fatal error, if there was any. Never reset.
    stop: Option<Stop>,
}

impl<S: ReplicatedState, P: Payload> Driver<S, P> {
    /// Starts a node from the contents of its store. `state` must be the state at [`Stored::applied`].
    pub fn restart(
        id: NodeId,
        state: S,
        mut options: Options,
        stored: Stored<P>,
        now_ms: u64,
    ) -> Result<Self, StoredError> {
        options.replica.node.asynchronous_storage = true;
        let mut random = Random::new(options.seed);
        let snapshots = Snapshots::new(&options, &mut random);
        // The runtimes on a driver start on blank stores by design, and refuse a member with a lost store themselves.
        let start = stored.fitting_start();
        Ok(Self {
            applier: Applier::new(state, stored.applied.get(), options.guard),
            replica: Replica::restart(id, options.replica.clone(), stored, start)?,
            timer_ms: now_ms.saturating_add(options.random_timeout(&mut random)),
            random,
            store_latency: StoreLatency::default(),
            stored: None,
            chunks: VecDeque::new(),
            snapshots,
            has_more: false,
            commands_per_turn: 256,
            stop: None,
            options,
        })
    }

    /// Returns the Raft replica, for its status.
    pub fn replica(&self) -> &Replica<P> {
        &self.replica
    }

    /// Returns the Raft replica, for incoming messages and proposals.
    pub fn replica_mut(&mut self) -> &mut Replica<P> {
        &mut self.replica
    }

    /// Returns the state at [`applied`](Self::applied). Reading it is a stale read.
    pub fn state(&self) -> &S {
        &self.applier.state
    }

    /// Returns the replica and the state together, for proposals that depend on the state.
    pub(crate) fn parts(&mut self) -> (&mut Replica<P>, &S) {
        (&mut self.replica, &self.applier.state)
    }

    /// Returns whether the state has applied all commands that the replica has delivered. This is `false` while a
    /// snapshot is loading or apply is halted.
    pub fn is_current(&self) -> bool {
        self.applier.is_current()
    }

    /// Returns the last applied index.
    ///
    /// Until the first [`outputs`](Self::outputs) after a restart, this counts the stored snapshot, which may not be loaded. From
    /// then on, it is the index to store with the state. The indexes of the [replica](Self::replica) can be ahead of that state.
    pub fn applied(&self) -> u64 {
        self.applier.applied(&self.replica)
    }

    pub(crate) fn options(&self) -> &Options {
        &self.options
    }

    /// Returns the shortest election timeout.
    pub(crate) fn election_ms(&self) -> u64 {
        self.options.election_ms
    }

    /// Returns when the store began to write its current batch.
    pub(crate) fn batch_began_ms(&self) -> Option<u64> {
        self.store_latency.began_ms
    }

    /// Returns whether the next turn begins with a timeout.
    pub fn is_timer_due(&self, now_ms: u64) -> bool {
        let node = self.replica.node();
        // A heartbeat has arrived, but its timer reset is not among the outputs yet.
        let is_renewed = node.role().is_follower() && node.actions().set_election_timeout;
        now_ms >= self.timer_ms && !is_renewed
    }

    /// Begins a turn. Returns whether the timer has expired.
    ///
    /// Pass on all received messages first, because they can include the heartbeat that resets the timer.
    pub fn begin_turn(&mut self, now_ms: u64) -> Result<bool, Stop> {
        self.stop.map_or(Ok(()), Err)?;
        self.has_more = false;
        self.store_latency.set_time(now_ms);
        let has_timed_out = self.is_timer_due(now_ms);
        if now_ms >= self.timer_ms {
            self.timer_ms = u64::MAX;
        }
        if has_timed_out {
            self.replica.handle_timeout();
        }
        Ok(has_timed_out)
    }

    /// Ends a turn: applies the committed commands, and passes each [`Event`] to `emit`.
    pub fn outputs(
        &mut self,
        now_ms: u64,
        mut emit: impl FnMut(Event<'_, S, P>),
    ) -> Result<(), Stop> {
        let result = self.execute(now_ms, &mut emit);
        if let Err(stop) = result {
            self.stop = Some(stop);
        }
        result
    }

    fn execute(&mut self, now_ms: u64, emit: &mut impl FnMut(Event<'_, S, P>)) -> Result<(), Stop> {
        self.applier
            .catch_up(&self.replica, self.commands_per_turn, emit);
        // A node whose apply is halted lets the other nodes win elections.
        let timeout_factor = if self.stall().is_some() { 3 } else { 1 };
        let doublings = self.replica.failed_elections().min(MAX_DOUBLINGS);
        let outputs = match self.stored.take() {
            Some(batch) => {
                self.store_latency.end();
                self.replica.persisted(batch)
            }
            None => self.replica.outputs(),
        };
        let mut commands = 0_usize;
        for output in outputs {
            match output {
                replica::Output::SetTimer(role) => {
                    let wait_ms = timeout(
                        role,
                        doublings,
                        &self.options,
                        &mut self.random,
                        &mut self.store_latency,
                    );
                    let wait_ms = if role.is_leader() {
                        wait_ms
                    } else {
                        wait_ms.saturating_mul(timeout_factor)
                    };
                    self.timer_ms = now_ms.saturating_add(wait_ms);
                }
                replica::Output::Send(to, envelope) => emit(Event::Send(to, envelope)),
                replica::Output::SendChunk(to, chunk) => self.chunks.push_back((to, chunk)),
                replica::Output::LoadSnapshot(snapshot) => self.applier.schedule_load(snapshot),
                replica::Output::Apply {
                    position,
                    payload,
                    ticket,
                } => {
                    self.snapshots.record_command(payload.as_ref());
                    self.applier.on_committed(position, payload, ticket, emit);
                    commands = commands.saturating_add(1);
                    if commands >= self.commands_per_turn {
                        self.has_more = true;
                        break;
                    }
                }
                replica::Output::ConfigCommitted {
                    position,
                    config,
                    outcome,
                } => emit(Event::ConfigCommitted {
                    position,
                    config,
                    outcome,
                }),
                replica::Output::Rejected(ticket) => emit(Event::Rejected(ticket)),
                replica::Output::Unknown(ticket) => emit(Event::Unknown(ticket)),
                replica::Output::ReadReady(ticket) => emit(Event::ReadReady(ticket)),
                replica::Output::ReadLost(ticket) => emit(Event::ReadLost(ticket)),
            }
        }
        self.has_more |= self.applier.can_catch_up(&self.replica);
        if self.replica.is_stopped() {
            return Err(Stop::StoreFailed);
        }
        self.check_stall()
    }

    /// Reports that a job is complete. If that replaces a state, returns the unused state, because dropping it can be
    /// slow.
    pub fn finish(&mut self, done: Done<S, P>) -> Option<S> {
        self.has_more = true;
        match done {
            Done::Stored(batch) => self.stored = Some(batch),
            Done::Failed(batch) => {
                self.replica.storage_failed(batch);
                self.stop = Some(Stop::StoreFailed);
            }
            Done::Saved(new) => {
                self.snapshots.is_busy = false;
                self.replica.finish_snapshot(new);
            }
            Done::NotSaved(new) => {
                self.snapshots.is_busy = false;
                self.replica.abandon_snapshot(new);
            }
            Done::Loaded(snapshot, bytes) if self.applier.awaits(&snapshot) => {
                let result = self.applier.state.load(&bytes);
                self.snapshots.version = self.state().loaded_version();
                self.end_load(&snapshot, result.map_err(Into::into));
            }
            Done::Decoded(snapshot, state) if self.applier.awaits(&snapshot) => {
                self.end_load(&snapshot, state.as_ref().map(drop).map_err(|it| *it));
                let state = state.ok()?;
                self.snapshots.version = state.loaded_version();
                return Some(core::mem::replace(&mut self.applier.state, state));
            }
            Done::Loaded(..) => {}
            Done::Decoded(_, state) => return state.ok(),
        }
        None
    }

    /// Returns the next job. The driver can run more turns while the job is in progress.
    pub fn next_job(&mut self) -> Option<Job<P>> {
        if self.stop.is_some() {
            return None;
        }
        if let Some((to, chunk)) = self.chunks.pop_front() {
            return Some(Job::SendChunk(to, chunk));
        }
        if let Some(snapshot) = self.applier.begin_load() {
            return Some(Job::Load(snapshot));
        }
        if let Some(job) = self.next_snapshot_job() {
            return Some(job);
        }
        let batch = self.replica.next_batch()?;
        if batch.is_empty() {
            // There is nothing to store, but the batch releases outputs.
            self.stored = Some(batch);
            self.has_more = true;
            return None;
        }
        self.snapshots.record_batch(&batch);
        self.store_latency.begin();
        Some(Job::Store(batch))
    }

    /// Returns when the next turn is due if no input arrives earlier.
    pub fn deadline(&self, now_ms: u64) -> u64 {
        match self.has_more {
            true => now_ms,
            false => self.timer_ms,
        }
    }
}

/// Returns the heartbeat interval of a leader, or a randomized election timeout for the other roles.
fn timeout(
    role: Role,
    doublings: u8,
    options: &Options,
    random: &mut Random,
    store_latency: &mut StoreLatency,
) -> u64 {
    let wait_ms = match role {
        Role::Leader => return options.heartbeat_ms,
        Role::Candidate => options.random_timeout(random) >> 1,
        Role::Follower => options.random_timeout(random),
    };
    (wait_ms << doublings).saturating_add(store_latency.extra_timeout_ms())
}
