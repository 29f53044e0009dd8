//! A replica whose state is on disk, and can be larger than the memory. `log.rs` and `state.rs` have the tables.
//!
//! - Commands are applied without a sync, in one transaction with the applied index. The log replays what a crash loses.
//! - Log compaction syncs the state, and copies nothing.
//! - The leader copies the state only when a follower needs it.
//! - Copying, loading and deleting take one step per turn, so no turn grows with the state or with the log.

use raftbare::replica::{NewSnapshot, Output, Problem, Replica, ReplicaOptions, Start, Ticket};
use raftbare::{LogIndex, NodeId};

use super::delete::ROW_COST;
use super::log::Log;
use super::state::{Checkpoint, Load, State};
use crate::simulation::Result;
use crate::simulation::io::{Io, Process};

/// The bytes that a background task handles in a turn without writes. Even a slow disk takes far less than an election timeout.
const BASE_STEP: usize = 512 << 10;

/// A step grows by this multiple of an average turn's writes. Otherwise, a copy would be no faster than the writes on a busy disk.
const STEP_PER_WRITE: usize = 4;

/// The number of turns in that average, so that one burst does not cause a long step.
const AVERAGED_TURNS: usize = 8;

pub(crate) fn options() -> ReplicaOptions {
    let mut options = ReplicaOptions::default();
    // More than the writes that arrive while the state is copied, sent and loaded. Otherwise, compaction drops the entries
    // that the follower needs next, and the follower starts over.
    options.catch_up_bytes = 1 << 30;
    // A follower gets this many calls for each round trip, which includes a turn at both nodes.
    options.max_calls_in_flight = 16;
    // Such a call still fits the envelopes of a node with the default options.
    options.max_call_bytes = 63 << 10;
    // A snapshot must advance several times as fast as those calls, even if they make each turn long.
    options.max_snapshot_bytes_in_flight = 4 << 20;
    options
}

pub(crate) struct Server {
    pub(crate) replica: Replica<Vec<u8>>,
    pub(crate) log: Log,
    pub(crate) state: State,
    /// The proposals that the last turn has applied. Answer their clients.
    pub(crate) acknowledged: Vec<Ticket>,
    copy: Option<StateCopy>,
    load: Option<Load>,
    /// Whether the log can have records or blocks that a snapshot has replaced.
    has_garbage: bool,
    /// The cost of the commands that were applied since the last sync of the state.
    unsynced_bytes: usize,
    /// The cost of the commands that were applied in about the last [`AVERAGED_TURNS`].
    recent_bytes: usize,
    deadline: u64,
    /// Whether the operator was told that this node has a last copy.
    has_warned: bool,
}

/// A copy in progress. `checkpoint` has the state at the position of `snapshot`, whatever is applied later.
struct StateCopy {
    snapshot: NewSnapshot,
    checkpoint: Checkpoint,
    offset: u64,
}

impl StateCopy {
    /// Copies about so many bytes. Returns whether the copy is complete.
    fn step(&mut self, log: &Log, step_bytes: usize) -> Result<bool> {
        let bytes = self.checkpoint.read(step_bytes)?;
        if bytes.is_empty() {
            return Ok(true);
        }
        log.write_snapshot(self.snapshot.position().index, self.offset, &bytes)?;
        self.snapshot.write(&bytes);
        self.offset += bytes.len() as u64;
        Ok(false)
    }
}

impl Server {
    /// Starts or restarts a node. One or more initial voters must have [imported](State::import) the same data. All other nodes
    /// begin empty.
    pub(crate) fn open(
        id: NodeId,
        options: ReplicaOptions,
        initial_voters: &[NodeId],
        log: Log,
        state: State,
        start: Start,
    ) -> Result<Self> {
        let mut stored = log.load()?;
        stored.applied = state.applied()?;
        let replica = match start == Start::First && stored.applied > LogIndex::ZERO {
            true => Replica::bootstrap_on_disk(id, options, stored, initial_voters)?,
            false => Replica::restart(id, options, stored, start)?,
        };
        Ok(Self {
            has_garbage: replica.snapshot().is_some(),
            replica,
            log,
            state,
            acknowledged: Vec::new(),
            copy: None,
            load: None,
            unsynced_bytes: 0,
            recent_bytes: 0,
            deadline: u64::MAX,
            has_warned: false,
        })
    }

    /// Stores the batches, and executes their outputs. Afterwards, the state is exactly at [`Replica::state_index`], or a load
    /// has begun.
    fn execute(&mut self, io: &mut Io<Vec<u8>>) -> Result<()> {
        // The replica keeps the last copy of a write by itself, but an operator must not replace its store.
        let last_copy = Problem::LeaderLacksCommits;
        if !self.has_warned && self.replica.problems().any(|it| it == last_copy) {
            eprintln!("{last_copy}");
            self.has_warned = true;
        }
        while let Some(batch) = self.replica.next_batch() {
            if let Err(error) = self.log.save(&batch) {
                self.replica.storage_failed(batch);
                return Err(error);
            }
            self.has_garbage |= batch.snapshot().is_some();
            let update = self.state.begin_update()?;
            for output in self.replica.persisted(batch) {
                let mut bytes = Vec::new();
                match output {
                    Output::SetTimer(role) => self.deadline = io.deadline(role),
                    Output::Send(to, envelope) => {
                        envelope.encode(&mut bytes)?;
                        io.send(to, bytes);
                    }
                    Output::SendChunk(to, chunk) => {
                        chunk.encode(&self.log.read_chunk(&chunk)?, &mut bytes)?;
                        io.send(to, bytes);
                    }
                    // No command precedes this output, and the replica returns the later ones again after the load.
                    Output::LoadSnapshot(snapshot) => {
                        let reader = self.log.read_snapshot(&snapshot, 0)?;
                        self.load = Some(Load::new(reader, snapshot.position().index));
                        return Ok(());
                    }
                    Output::Apply {
                        payload, ticket, ..
                    } => {
                        update.apply(payload)?;
                        self.unsynced_bytes += ROW_COST + payload.len();
                        self.recent_bytes += ROW_COST + payload.len();
                        self.acknowledged.extend(ticket);
                    }
                    // These answer clients, and nobody waits here.
                    Output::ConfigCommitted { .. } | Output::Rejected(_) | Output::Unknown(_) => {}
                    Output::ReadReady(_) | Output::ReadLost(_) => {}
                }
            }
            // Unlike the index of the last command, this counts Raft's own entries, at which compaction can end.
            update.commit(self.replica.state_index())?;
        }
        Ok(())
    }

    /// Returns whether the next turn has work without any input. Then do not sleep, so that a copy runs as fast as the disk allows.
    pub(crate) fn is_busy(&self) -> bool {
        self.copy.is_some() || self.load.is_some() || self.has_garbage
    }

    /// Returns the size of the longest step: the chunks that a follower stores in one turn.
    fn max_step_bytes(&self) -> usize {
        self.replica.options().max_snapshot_bytes_in_flight
    }

    /// Takes one step of each background task that is due.
    fn maintain(&mut self) -> Result<()> {
        let bytes_per_turn = self.recent_bytes / AVERAGED_TURNS;
        self.recent_bytes -= bytes_per_turn;
        let step_bytes = (BASE_STEP + STEP_PER_WRITE * bytes_per_turn).min(self.max_step_bytes());
        if self.has_garbage
            && let Some(stored) = self.replica.snapshot()
        {
            // The step includes the recent writes, so that it deletes more than they add.
            let bytes = step_bytes + self.unsynced_bytes;
            self.has_garbage = self.log.prune_before(stored, bytes)?;
        }
        // Compaction can wait for a long time, and its sync would then have to write all changes of that time.
        if self.unsynced_bytes >= step_bytes {
            self.sync_state()?;
        }
        if let Some(copy) = self.copy.take() {
            self.continue_copy(copy, step_bytes)?;
        } else if self.replica.wants_copy()
            && let Some(snapshot) = self.replica.begin_snapshot()
        {
            self.begin_copy(snapshot)?;
        } else if self.replica.wants_snapshot() {
            self.compact()?;
        }
        Ok(())
    }

    fn sync_state(&mut self) -> Result<()> {
        self.unsynced_bytes = 0;
        self.state.sync()
    }

    fn compact(&mut self) -> Result<()> {
        // The log is about to lose the commands that would restore an unsynced state.
        self.sync_state()?;
        self.replica.compact_log(self.replica.state_index());
        Ok(())
    }

    /// Returns whether a follower still waits for the copy, and can catch up from it.
    fn is_copy_useful(&self) -> bool {
        let replica = &self.replica;
        let is_outpaced = |problem: &Problem| matches!(problem, Problem::MemberOutpaced(_));
        // Without a budget, this problem is about earlier copies.
        if replica.options().catch_up_bytes > 0
            && let Some(problem) = replica.problems().find(is_outpaced)
        {
            eprintln!("{problem}");
            return false;
        }
        replica
            .node()
            .peers()
            .any(|id| replica.snapshot_progress(id).is_some())
    }

    fn begin_copy(&mut self, snapshot: NewSnapshot) -> Result<()> {
        let checkpoint = match self.state.checkpoint() {
            Ok(checkpoint) => checkpoint,
            Err(error) => {
                self.replica.abandon_snapshot(snapshot);
                return Err(error);
            }
        };
        self.copy = Some(StateCopy {
            snapshot,
            checkpoint,
            offset: 0,
        });
        Ok(())
    }

    fn continue_copy(&mut self, mut copy: StateCopy, step_bytes: usize) -> Result<()> {
        // An unfinished copy prevents compaction, and keeps this node from receiving another leader's snapshot.
        if !self.is_copy_useful() {
            self.replica.abandon_snapshot(copy.snapshot);
            return self.compact();
        }
        match copy.step(&self.log, step_bytes) {
            Ok(false) => self.copy = Some(copy),
            Ok(true) => {
                self.replica.finish_snapshot(copy.snapshot);
            }
            Err(error) => {
                self.replica.abandon_snapshot(copy.snapshot);
                return Err(error);
            }
        }
        Ok(())
    }
}

impl Process for Server {
    type Message = Vec<u8>;

    fn turn(&mut self, io: &mut Io<Vec<u8>>) -> Result<()> {
        self.acknowledged.clear();
        let packets = io.receive();
        // This follower is silent while it loads, and its packets count as lost. The leader waits within `catch_up_bytes`.
        if let Some(mut load) = self.load.take() {
            if !load.step(&self.state, self.max_step_bytes())? {
                self.load = Some(load);
                return Ok(());
            }
            self.deadline = io.deadline(self.replica.node().role());
        }
        for packet in packets {
            let _ = self.replica.receive(&packet.message); // An invalid envelope counts as lost.
        }
        self.execute(io)?;
        if self.load.is_some() {
            return Ok(());
        }
        self.maintain()?;
        if io.now >= self.deadline {
            self.replica.handle_timeout();
        }
        self.execute(io)
    }
}
