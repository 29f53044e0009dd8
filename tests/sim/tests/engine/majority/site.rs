//! [`Site`]: a cluster of engines, each with an application that keeps writing.

use std::collections::BTreeMap;

use raftbare::replica::ReplicaOptions;
use raftbare::{LogIndex, Node};
use raftbare_service::control_plane::Timing;
use raftbare_service::engine::{NodeInfo, Options, RequestId};
use raftbare_sim::random::Random;
use raftbare_sim::service::cluster::{Cluster, Config, WITNESS};

use crate::ballast::Ballast;

pub(crate) const MAX_HEALTHY_DISK_MS: u64 = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Server,
    Board,
}

impl Kind {
    /// Returns the options of one node. Each node compacts at other indexes.
    pub(crate) fn options(self, random: &mut Random) -> Options {
        let mut options = Options::new(0);
        match self {
            Self::Server => {
                Timing::DEFAULT.configure(&mut options);
                // Megabytes on a real server. A run has few and short commands.
                options.driver.replica.snapshot_after = random.between(50, 300);
                options.driver.replica.keep_bytes = 2_000;
                options.driver.replica.chunk_bytes = 200;
            }
            Self::Board => {
                options.driver.replica = ReplicaOptions::small();
                // The firmware chooses by its free heap.
                options.driver.replica.snapshot_after = if random.chance(500) { 48 } else { 80 };
                options.driver.heartbeat_ms = 100;
                options.driver.election_ms = 500;
                options.max_requests = 17;
                options.max_sessions = Some(32);
            }
        }
        options.driver.replica.node.asynchronous_storage = true;
        options.driver.has_copy = true;
        options
    }
}

pub(crate) struct Site {
    pub(crate) cluster: Cluster<Ballast>,
    /// The interval between two writes at a node. A write does not wait for the previous one.
    pub(crate) write_every_ms: u64,
    /// When each pending write began, by node.
    pending: BTreeMap<(u64, RequestId), u64>,
    /// When the latest successful write of each node began.
    successes: BTreeMap<u64, u64>,
    /// The highest commit index that any node has had.
    pub(crate) commit_index: LogIndex,
}

impl Site {
    /// Starts these voters and a spare node, and lets them work for a second.
    pub(crate) fn new(seed: u64, kind: Kind, voters: &[u64]) -> Self {
        let config = Config {
            is_server: kind == Kind::Server,
            has_witness: voters.contains(&WITNESS),
            ..Config::default()
        };
        let mut cluster = Cluster::new(seed, config);
        let delay_ms = cluster.random.between(1, 10);
        cluster.network.delay_ms = (delay_ms, delay_ms + cluster.random.below(2));
        let spare = voters.iter().filter(|&&id| id != WITNESS).count() as u64 + 1;
        for id in 1..=spare {
            let mut config = cluster.config.clone();
            config.options = kind.options(&mut cluster.random);
            config.options.about = Some(node_info(id));
            config.disk_ms = cluster.random.between(1, MAX_HEALTHY_DISK_MS);
            config.load_ms = cluster.random.below(100);
            cluster.host(id).config = config;
        }
        cluster.bootstrap(voters);
        cluster.start(spare);
        let mut site = Self {
            write_every_ms: 10 << cluster.random.below(4),
            cluster,
            pending: BTreeMap::new(),
            successes: BTreeMap::new(),
            commit_index: LogIndex::ZERO,
        };
        site.pass(1_000);
        site
    }

    /// Returns the IDs of all nodes, members or not.
    pub(crate) fn ids(&self) -> Vec<u64> {
        let witness = self.cluster.config.has_witness.then_some(WITNESS);
        self.cluster.hosts.keys().copied().chain(witness).collect()
    }

    pub(crate) fn node(&self, id: u64) -> Option<&Node> {
        Some(self.cluster.running(id)?.engine.replica().node())
    }

    /// Cuts all links of a node.
    pub(crate) fn isolate(&mut self, id: u64) {
        let links = self
            .ids()
            .into_iter()
            .flat_map(|other| [(id, other), (other, id)]);
        self.cluster.network.cuts.extend(links);
    }

    pub(crate) fn has_written_since(&self, id: u64, ms: u64) -> bool {
        self.successes
            .get(&id)
            .is_some_and(|&began_ms| began_ms > ms)
    }

    pub(crate) fn pass(&mut self, ms: u64) {
        self.pass_until(ms, |_| false);
    }

    /// Lets time pass until the condition holds. Returns `false` if that takes too long.
    pub(crate) fn pass_until(
        &mut self,
        limit_ms: u64,
        mut holds: impl FnMut(&Self) -> bool,
    ) -> bool {
        (0..limit_ms).any(|_| {
            self.cluster.tick().into_iter().for_each(|id| self.run(id));
            holds(self)
        })
    }

    fn run(&mut self, id: u64) {
        let now_ms = self.cluster.now_ms;
        let is_member = |node: &Node| node.config().contains(node.id());
        if (now_ms + id).is_multiple_of(self.write_every_ms)
            && self.node(id).is_some_and(is_member)
            && let Ok(request) = self
                .cluster
                .call(id, |engine, now_ms| engine.write_command(&(), now_ms))
        {
            self.pending.insert((id, request), now_ms);
        }
        while self.cluster.turn(id) {
            let node = self.node(id).expect("no node stops");
            self.commit_index = self.commit_index.max(node.commit_index());
        }
        while let Some((request, answer)) = self.cluster.answers.pop_first() {
            if let (Some(began_ms), Ok(_)) = (self.pending.remove(&request), answer) {
                self.successes.insert(id, began_ms);
            }
        }
    }
}

pub(crate) fn node_info(id: u64) -> NodeInfo {
    NodeInfo {
        address: format!("node-{id}"),
        store: 100 + id,
    }
}
