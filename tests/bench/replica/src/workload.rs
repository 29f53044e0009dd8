//! The rows of the comparison.

use std::hint::black_box;

use crate::cluster::{Cluster, Commands, LOG_LEN, NODES};

/// Number of requests in a pass. So each pass of writes includes one log compaction.
const REQUESTS: u64 = LOG_LEN;

/// With default options, these passes include one log compaction.
const DEFAULT_MEASURED_PASSES: u64 = 10;
/// With default options, a node keeps 16 MiB of compacted entries. These passes write more than that.
const DEFAULT_WARM_UP_PASSES: u64 = 160;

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
    /// Whether `Replica` runs with its default options, instead of those that equal the work of the other libraries.
    pub(crate) has_default_options: bool,
}

const fn workload(name: &'static str, request: Request, batch: u64) -> Workload {
    Workload {
        name,
        request,
        batch,
        has_default_options: false,
    }
}

#[rustfmt::skip]
pub(crate) const WORKLOADS: [Workload; 9] = [
    workload("write 100 B",               Request::Write { len: 100 },    1),
    workload("write 100 B, batch of 64",  Request::Write { len: 100 },    64),
    workload("the same, default options", Request::Write { len: 100 },    64).with_default_options(),
    workload("write 10 KiB",              Request::Write { len: 10_240 }, 1),
    workload("write 10 KiB, batch of 64", Request::Write { len: 10_240 }, 64),
    workload("read",                      Request::Read,                  1),
    workload("read, batch of 64",         Request::Read,                  64),
    workload("read, 64 with tickets",     Request::TrackedRead,           64),
    workload("round of heartbeats",       Request::Heartbeat,             1),
];

impl Workload {
    const fn with_default_options(self) -> Self {
        Self {
            has_default_options: true,
            ..self
        }
    }

    /// The passes of the warm-up, and those that are measured.
    fn passes(&self) -> (u64, u64) {
        match self.has_default_options {
            true => (DEFAULT_WARM_UP_PASSES, DEFAULT_MEASURED_PASSES),
            false => (2, 1),
        }
    }

    pub(crate) fn measured_requests(&self) -> u64 {
        let (_, measured) = self.passes();
        measured * REQUESTS
    }

    /// Warms up, and measures. Panics if the cluster has left out any work.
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
        let (warm_up, counted) = self.passes();
        (2..warm_up).for_each(|_| self.pass(cluster, &mut commands));
        measured(&mut || (0..counted).for_each(|_| self.pass(cluster, &mut commands)));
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
