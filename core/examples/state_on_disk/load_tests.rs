//! A node joins under steady writes, while disk I/O takes simulated time.

use raftbare::replica::{ReplicaOptions, Start};
use raftbare::{LogIndex, NodeId};

use super::demo::{NEW_NODE, ROW_BYTES, has_joined, leader};
use super::log::Log;
use super::recipe::{self, Server};
use super::state::{State, append};
use crate::simulation::Result;
use crate::simulation::cluster::{Cluster, Faults, VOTERS};
use crate::simulation::disk::Disk;
use crate::simulation::work::DISK_BYTE_NS;

struct Join {
    cluster: Cluster<Server>,
    leader: NodeId,
    rows: u64,
    peak_log_bytes: usize,
}

impl Join {
    /// Imports `rows` rows, and runs until the new node needs a snapshot.
    fn begin(rows: u64, options: &ReplicaOptions) -> Result<Self> {
        let start = |id| {
            let state = State::new(Disk::default().boot()?)?;
            if id != NEW_NODE {
                state.import((0..rows).map(|key| append(key, &[1; ROW_BYTES])))?;
            }
            let log = Log::open(Disk::default().boot()?)?;
            Server::open(id, options.clone(), &VOTERS, log, state, Start::First)
        };
        let mut cluster = Cluster::new(0, start)?;
        cluster.nodes.insert(NEW_NODE, start(NEW_NODE)?);
        cluster.run(1_000)?;
        let replica = leader(&mut cluster).ok_or("no leader")?;
        replica.add_member(NEW_NODE)?;
        let mut join = Self {
            leader: replica.node().id(),
            cluster,
            rows,
            peak_log_bytes: 0,
        };
        while join.progress().is_none() {
            join.cluster.step()?;
        }
        Ok(join)
    }

    fn progress(&mut self) -> Option<u64> {
        self.cluster
            .node(self.leader)
            .replica
            .snapshot_progress(NEW_NODE)
    }

    /// Writes 4 MB/s. The first leader must accept each write.
    fn write(&mut self, ms: u64) -> Result<()> {
        self.cluster.run_with(ms, |cluster| {
            let replica = &mut cluster.node(self.leader).replica;
            for _ in 0..10 {
                let proposal = replica.propose(append(self.rows, &[1; ROW_BYTES]));
                assert_eq!(proposal.err().map(|refused| refused.reason), None);
                self.rows += 1;
            }
            let bytes = replica.log_bytes_after(LogIndex::ZERO);
            self.peak_log_bytes = self.peak_log_bytes.max(bytes);
        })
    }
}

/// Copying or loading the state at once would take 100 ms, and so would deleting the entries that the leader
/// retains while the new node is partitioned.
#[test]
fn event_loop_latency_does_not_grow_with_the_state_or_the_log() -> Result<()> {
    let mut options = recipe::options();
    options.snapshot_after = 500;
    options.max_calls_in_flight = 8;
    options.max_snapshot_bytes_in_flight = 512 << 10;
    let mut join = Join::begin(5_000, &options)?;
    while join.progress() == Some(0) {
        join.write(10)?;
    }
    let copied_ms = join.cluster.now - 1_000;
    join.cluster.faults = Faults::isolating(NEW_NODE);
    join.write(4_000)?;
    join.cluster.faults = Faults::default();
    join.write(3_000)?;
    join.cluster.run(2_000)?;
    let longest_ms = join.cluster.longest_turn_ms;
    assert!(longest_ms < 70, "a turn took {longest_ms} ms");
    assert!(copied_ms < 1_000, "the copy took {copied_ms} ms");
    assert!(has_joined(&mut join.cluster));
    Ok(())
}

#[test]
fn a_copy_on_a_slow_disk_causes_no_election_despite_bursts_of_writes() -> Result<()> {
    let mut join = Join::begin(6_000, &recipe::options())?;
    DISK_BYTE_NS.set(40); // 25 MB/s
    let term = join.cluster.node(join.leader).replica.node().current_term();
    for _ in 0..4 {
        let replica = &mut join.cluster.node(join.leader).replica;
        for key in join.rows..join.rows + 250 {
            assert!(replica.propose(append(key, &[1; ROW_BYTES])).is_ok());
        }
        join.rows += 250;
        join.cluster.run(1_000)?;
    }
    join.cluster.run_until(has_joined)?;
    for server in join.cluster.nodes.values() {
        assert_eq!(server.replica.node().current_term(), term);
    }
    Ok(())
}

#[test]
fn a_snapshot_transfer_that_the_writes_outpace_is_abandoned() -> Result<()> {
    for (budget, max_log) in [(500_000, u64::MAX), (usize::MAX, 180)] {
        let mut options = recipe::options();
        options.snapshot_after = 20;
        options.keep_bytes = 0;
        options.max_uncommitted = 80;
        options.max_snapshot_bytes_in_flight = 64 << 10;
        options.catch_up_bytes = budget;
        options.max_log = max_log;
        let mut join = Join::begin(1_000, &options)?;
        join.write(1_000)?;
        assert!(join.peak_log_bytes < 700_000, "{}", join.peak_log_bytes);
        join.cluster.run_until(has_joined)?;
    }
    Ok(())
}
