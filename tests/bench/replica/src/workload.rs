//! The rows of the comparison.

use std::hint::black_box;

use crate::cluster::{Cluster, Commands, LOG_LEN, NODES};

/// Number of requests in a pass. So each pass of writes includes one log compaction.
pub(crate) const REQUESTS: u64 = LOG_LEN;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Request {
    Write {
        len: usize,
    },
    /// The application shares one read of the library among the batch.
    Read,
    /// The library tracks each read of the batch.
    TrackedRead,
    Heartbeat,
}

pub(crate) struct Workload {
    pub(crate) name: &'static str,
    pub(crate) request: Request,
    /// Number of requests that arrive together.
    pub(crate) batch: u64,
}

#[rustfmt::skip]
pub(crate) const WORKLOADS: [Workload; 8] = [
    Workload { name: "write 100 B",               request: Request::Write { len: 100 },    batch: 1 },
    Workload { name: "write 100 B, batch of 64",  request: Request::Write { len: 100 },    batch: 64 },
    Workload { name: "write 10 KiB",              request: Request::Write { len: 10_240 }, batch: 1 },
    Workload { name: "write 10 KiB, batch of 64", request: Request::Write { len: 10_240 }, batch: 64 },
    Workload { name: "read",                      request: Request::Read,                  batch: 1 },
    Workload { name: "read, batch of 64",         request: Request::Read,                  batch: 64 },
    Workload { name: "read, 64 with tickets",     request: Request::TrackedRead,           batch: 64 },
    Workload { name: "round of heartbeats",       request: Request::Heartbeat,             batch: 1 },
];

impl Workload {
    /// Warms up with two passes, and measures a third. Panics if the cluster has left out any work.
    pub(crate) fn run(&self, cluster: &mut dyn Cluster) {
        let mut commands = Commands::new(match self.request {
            Request::Write { len } => len,
            Request::Read | Request::TrackedRead | Request::Heartbeat => 0,
        });
        self.pass(cluster, &mut commands);
        self.pass(cluster, &mut commands);
        for node in 0..NODES {
            cluster.machine(node).skips_pattern.set(true);
        }
        measured(&mut || self.pass(cluster, &mut commands));
        // Raft's followers learn the commit index from the next message.
        cluster.heartbeat();
        for node in 0..NODES {
            assert_eq!(
                cluster.machine(node).totals,
                commands.totals,
                "applied at node {node}"
            );
        }
        assert!(
            cluster.counts().stored_bytes >= NODES * commands.totals.bytes,
            "a command was not stored"
        );
    }

    fn pass(&self, cluster: &mut dyn Cluster, commands: &mut Commands) {
        let before = cluster.counts();
        let rounds = REQUESTS / self.batch;
        for _ in 0..rounds {
            match self.request {
                Request::Write { .. } => cluster.write(commands, self.batch),
                Request::Read => cluster.read(1),
                Request::TrackedRead => cluster.read(self.batch),
                Request::Heartbeat => cluster.heartbeat(),
            }
        }
        let after = cluster.counts();
        let responses = match self.request {
            Request::Write { .. } | Request::TrackedRead => REQUESTS,
            Request::Read => rounds,
            Request::Heartbeat => 0,
        };
        assert_eq!(after.responses - before.responses, responses, "responses");
        let round_trips = (after.messages - before.messages) / 2;
        assert!(
            round_trips >= rounds as usize * (NODES - 1),
            "a round has left out a follower"
        );
    }
}

/// callgrind counts the instructions within this function, which it finds by name.
#[inline(never)]
pub(crate) fn measured(work: &mut dyn FnMut()) {
    work();
    // Prevents a tail call.
    black_box(());
}
