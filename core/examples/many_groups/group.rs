//! One replica with its state machine, which counts commands. For a large state, see the example `state_on_disk`.

use std::mem;

use raftbare::replica::{Batch, NewSnapshot, Output, Problem, Replica, ReplicaOptions, Start};
use raftbare::{Message, NodeId};

use super::journal::{Command, GroupId, Journal, Write};
use crate::simulation::Result;
use crate::simulation::io::Io;

/// What hosts send each other.
#[derive(Clone)]
pub(crate) enum Frame {
    Raft {
        group: GroupId,
        /// Whether the envelope is an `AppendEntriesReply`.
        is_reply: bool,
        envelope: Vec<u8>,
    },
    /// A leader's order to sleep.
    Sleep { group: GroupId },
    /// For the failure detector.
    Ping,
}

pub(crate) struct Group {
    id: GroupId,
    pub(crate) replica: Replica<Command>,
    pub(crate) count: u64,
    /// `None` while the timer is stopped.
    pub(crate) deadline: Option<u64>,
    pub(crate) idle_heartbeats: u32,
    /// Whether a [`Frame::Sleep`] has arrived in this turn.
    pub(crate) has_sleep_order: bool,
    /// The next snapshot, taken or received. It is stored in one transaction with the batch that names it.
    staged: Vec<u8>,
    /// Whether the operator was told that this replica has a last copy.
    has_warned: bool,
}

impl Group {
    pub(crate) fn open(
        id: GroupId,
        host: NodeId,
        voters: &[NodeId],
        journal: &Journal,
        start: Start,
    ) -> Result<Self> {
        // These limits hold for each group, so the defaults would add up to far too much.
        let mut options = ReplicaOptions::default();
        options.snapshot_after = 1_000;
        options.snapshot_after_bytes = 256 << 10;
        options.keep_bytes = 64 << 10;
        options.catch_up_bytes = 1 << 20; // Lets a replica join while its group takes writes.
        let stored = journal.replay(id)?;
        let mut staged = Vec::new();
        let replica = if start == Start::First {
            staged.extend(0_u64.to_le_bytes());
            let mut first = NewSnapshot::for_new_cluster(voters);
            first.write(&staged);
            Replica::bootstrap(host, options, stored, first)?
        } else {
            Replica::restart(host, options, stored, start)?
        };
        Ok(Self {
            id,
            replica,
            count: 0,
            deadline: None,
            idle_heartbeats: 0,
            has_sleep_order: false,
            staged,
            has_warned: false,
        })
    }

    pub(crate) fn take_snapshot(&mut self) {
        if let Some(mut snapshot) = self.replica.begin_snapshot() {
            self.staged = self.count.to_le_bytes().to_vec();
            snapshot.write(&self.staged);
            self.replica.finish_snapshot(snapshot);
        }
    }

    pub(crate) fn next_write(&mut self) -> Option<Write> {
        // The replica keeps the last copy of a write by itself, but an operator must not replace its store.
        let last_copy = Problem::LeaderLacksCommits;
        if !self.has_warned && self.replica.problems().any(|it| it == last_copy) {
            eprintln!("group {}: {last_copy}", self.id);
            self.has_warned = true;
        }
        let batch = self.replica.next_batch()?;
        if let Some(chunk) = batch.chunk() {
            self.staged.truncate(chunk.offset() as usize);
            self.staged.extend(chunk.bytes());
        }
        let snapshot = batch.snapshot().map(|_| mem::take(&mut self.staged));
        Some(Write {
            group: self.id,
            batch,
            snapshot,
        })
    }

    /// Executes the outputs of a batch that is synced.
    pub(crate) fn execute(
        &mut self,
        batch: Batch<Command>,
        journal: &Journal,
        io: &mut Io<Frame>,
    ) -> Result<()> {
        let frame = |envelope, is_reply| Frame::Raft {
            group: self.id,
            is_reply,
            envelope,
        };
        for output in self.replica.persisted(batch) {
            let mut bytes = Vec::new();
            match output {
                Output::SetTimer(role) => self.deadline = Some(io.deadline(role)),
                Output::Send(to, envelope) => {
                    let message = envelope.message();
                    let is_reply = matches!(message, Some(Message::AppendEntriesReply { .. }));
                    envelope.encode(&mut bytes)?;
                    io.send(to, frame(bytes, is_reply));
                }
                Output::SendChunk(to, chunk) => {
                    let snapshot = journal.snapshot(self.id)?;
                    let rest = &snapshot[chunk.offset() as usize..];
                    chunk.encode(&rest[..chunk.len()], &mut bytes)?;
                    io.send(to, frame(bytes, false));
                }
                Output::LoadSnapshot(snapshot) => {
                    let state = journal.snapshot(self.id)?;
                    if !snapshot.verify([&state]) {
                        return Err(format!("the snapshot of group {} is damaged", self.id).into());
                    }
                    self.count = u64::from_le_bytes(state.as_slice().try_into()?);
                }
                Output::Apply { .. } => self.count += 1,
                // These answer clients, and nobody waits here.
                Output::ConfigCommitted { .. } | Output::Rejected(_) | Output::Unknown(_) => {}
                Output::ReadReady(_) | Output::ReadLost(_) => {}
            }
        }
        Ok(())
    }
}
