//! A replica whose state is on disk, and can be larger than the memory. `log.rs` and `state.rs` have the tables.
//!
//! - Commands are applied without a sync, in one transaction with the applied index. The log replays what a crash loses.
//! - Log compaction syncs the state, and copies nothing.
//! - The leader copies the state only when a follower needs it, one step per turn, so heartbeats and writes go on.

use raftbare::replica::{NewSnapshot, Output, Replica, ReplicaOptions, Ticket};
use raftbare::{LogIndex, LogPosition, NodeId};

use super::log::Log;
use super::state::{Checkpoint, State};
use crate::simulation::Result;
use crate::simulation::io::{Io, Process};

/// Copying this much must take far less than an election timeout. With one step per turn, it also sets the speed of a copy.
const COPY_STEP_BYTES: usize = 64 << 10;

pub(crate) fn options() -> ReplicaOptions {
    let mut options = ReplicaOptions::default();
    // More than the writes that arrive while the state is copied, sent and loaded. Otherwise, compaction drops the entries
    // that the follower needs next, and the follower starts over.
    options.catch_up_bytes = 1 << 30;
    options
}

pub(crate) struct Server {
    pub(crate) replica: Replica<Vec<u8>>,
    pub(crate) log: Log,
    pub(crate) state: State,
    /// The proposals that the last turn has applied. Answer their clients.
    pub(crate) acknowledged: Vec<Ticket>,
    copy: Option<StateCopy>,
    deadline: u64,
}

/// A copy in progress. `checkpoint` has the state at the position of `snapshot`, whatever is applied later.
struct StateCopy {
    snapshot: NewSnapshot,
    checkpoint: Checkpoint,
    offset: u64,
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
    ) -> Result<Self> {
        let mut stored = log.load()?;
        stored.applied = state.applied()?;
        let has_only_import =
            stored.last_position() == LogPosition::ZERO && stored.applied > LogIndex::ZERO;
        let replica = match has_only_import {
            true => Replica::bootstrap_on_disk(id, options, stored, initial_voters)?,
            false => Replica::restart(id, options, stored)?,
        };
        Ok(Self {
            replica,
            log,
            state,
            acknowledged: Vec::new(),
            copy: None,
            deadline: u64::MAX,
        })
    }

    /// Stores the batches, and executes their outputs. Afterwards, the state is exactly at [`Replica::applied`].
    fn execute(&mut self, io: &mut Io<Vec<u8>>) -> Result<()> {
        while let Some(batch) = self.replica.next_batch() {
            self.log.save(&batch)?;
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
                    // This follower is silent while it loads. The leader waits within `catch_up_bytes`.
                    Output::LoadSnapshot(snapshot) => {
                        update.replace(self.log.read_snapshot(&snapshot, 0)?)?
                    }
                    Output::Apply {
                        payload, ticket, ..
                    } => {
                        update.apply(payload)?;
                        self.acknowledged.extend(ticket);
                    }
                    // These answer clients, and nobody waits here.
                    Output::ConfigCommitted { .. } | Output::Rejected(_) | Output::Unknown(_) => {}
                    Output::ReadReady(_) | Output::ReadLost(_) => {}
                }
            }
            // Unlike the index of the last command, this counts Raft's own entries, at which compaction can end.
            update.commit(self.replica.applied())?;
        }
        Ok(())
    }

    /// Takes one step of a copy or a compaction, if one is due.
    fn maintain(&mut self) -> Result<()> {
        if let Some(copy) = self.copy.take() {
            self.continue_copy(copy)?;
        } else if self.replica.wants_copy()
            && let Some(snapshot) = self.replica.begin_snapshot()
        {
            self.copy = Some(StateCopy {
                snapshot,
                checkpoint: self.state.checkpoint()?,
                offset: 0,
            });
        } else if self.replica.wants_snapshot() {
            // The log is about to lose the commands that would restore an unsynced state.
            self.state.sync()?;
            self.replica.compact_log(self.replica.applied());
        } else if let Some(current) = self.replica.snapshot() {
            self.log.prune_before(current)?;
        }
        Ok(())
    }

    fn continue_copy(&mut self, mut copy: StateCopy) -> Result<()> {
        // An unfinished copy would keep this node from receiving the next leader's snapshot.
        if !self.replica.node().role().is_leader() {
            self.replica.abandon_snapshot(copy.snapshot);
            return Ok(());
        }
        let bytes = copy.checkpoint.read(COPY_STEP_BYTES)?;
        if bytes.is_empty() {
            self.replica.finish_snapshot(copy.snapshot);
            return Ok(());
        }
        let index = copy.snapshot.position().index;
        self.log.write_snapshot(index, copy.offset, &bytes)?;
        copy.snapshot.write(&bytes);
        copy.offset += bytes.len() as u64;
        self.copy = Some(copy);
        Ok(())
    }
}

impl Process for Server {
    type Message = Vec<u8>;

    fn turn(&mut self, io: &mut Io<Vec<u8>>) -> Result<()> {
        self.acknowledged.clear();
        for packet in io.receive() {
            let _ = self.replica.receive(&packet.message); // An invalid envelope counts as lost.
        }
        self.execute(io)?;
        self.maintain()?;
        if io.now >= self.deadline {
            self.replica.handle_timeout();
        }
        self.execute(io)
    }
}
