//! A replicated counter without snapshots, for the recipes that add to an existing runtime.

use std::collections::BTreeMap;

use raftbare::NodeId;
use raftbare::replica::{Change, Output, ReadTicket, Replica, ReplicaOptions, Start, Stored};

use super::Result;
use super::cluster::VOTERS;
use super::io::Io;

pub(crate) struct Counter {
    /// Each command adds 1.
    pub(crate) replica: Replica<[u8; 0]>,
    pub(crate) value: u64,
    /// The highest value that this node has returned to a writer.
    pub(crate) acknowledged: u64,
    pub(crate) ready_reads: Vec<ReadTicket>,
    pub(crate) lost_reads: Vec<ReadTicket>,
    /// Stands in for the disk: nothing else survives a restart.
    pub(crate) table: BTreeMap<u64, Vec<u8>>,
    deadline: u64,
}

impl Counter {
    pub(crate) fn start(
        id: NodeId,
        options: ReplicaOptions,
        table: BTreeMap<u64, Vec<u8>>,
        start: Start,
    ) -> Result<Self> {
        let mut stored = Stored::default();
        for (&key, value) in &table {
            stored.load(key, value)?;
        }
        let mut replica = Replica::restart(id, options, stored, start)?;
        if start == Start::First && id == VOTERS[0] {
            replica.create_cluster(&VOTERS);
        }
        Ok(Self {
            replica,
            value: 0,
            acknowledged: 0,
            ready_reads: Vec::new(),
            lost_reads: Vec::new(),
            table,
            deadline: u64::MAX,
        })
    }

    /// Executes the outputs and the timer. `wrap` makes a message of an envelope.
    pub(crate) fn advance<M>(&mut self, io: &mut Io<M>, wrap: fn(Vec<u8>) -> M) -> Result<()> {
        self.execute(io, wrap)?;
        if io.now >= self.deadline {
            self.replica.handle_timeout();
        }
        self.execute(io, wrap)
    }

    fn execute<M>(&mut self, io: &mut Io<M>, wrap: fn(Vec<u8>) -> M) -> Result<()> {
        while let Some(batch) = self.replica.next_batch() {
            for change in batch.changes() {
                match change {
                    Change::Remove(keys) => self.table.retain(|key, _| !keys.contains(key)),
                    Change::Put(key, value) => {
                        let mut bytes = Vec::new();
                        value.encode(&mut bytes)?;
                        self.table.insert(key, bytes);
                    }
                }
            }
            for output in self.replica.persisted(batch) {
                match output {
                    Output::SetTimer(role) => self.deadline = io.deadline(role),
                    Output::Send(to, envelope) => {
                        let mut bytes = Vec::new();
                        envelope.encode(&mut bytes)?;
                        io.send(to, wrap(bytes));
                    }
                    Output::Apply { ticket, .. } => {
                        self.value += 1;
                        if ticket.is_some() {
                            self.acknowledged = self.value;
                        }
                    }
                    Output::ReadReady(ticket) => self.ready_reads.push(ticket),
                    Output::ReadLost(ticket) => self.lost_reads.push(ticket),
                    Output::SendChunk(..) | Output::LoadSnapshot(_) => {
                        Err("this counter has no snapshots")?;
                    }
                    Output::ConfigCommitted { .. } | Output::Rejected(_) | Output::Unknown(_) => {}
                }
            }
        }
        Ok(())
    }
}
