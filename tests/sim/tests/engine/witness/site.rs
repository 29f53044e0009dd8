//! [`Site`]: servers and a witness under load. Every millisecond is checked.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

use raftbare::replica::{Problem, Replica, ReplicaOptions};
use raftbare::{NodeId, Term};
use raftbare_service::engine::RequestId;
use raftbare_service::witness::Frame;
use raftbare_sim::service::cluster::{Cluster, Config, Process, SEAT, WITNESS};

use super::clients::{Clients, Tally};

pub(super) struct Site {
    cluster: Cluster<Tally>,
    pub(super) clients: Clients,
    /// The server that was recovered, with its clients. Its history forks from that of the old cluster.
    pub(super) recovered: Option<(u64, Clients)>,
    pub(super) leaders: BTreeMap<Term, u64>,
    /// Whether each finished request of the test itself has succeeded, by node ID and request ID.
    pub(super) outcomes: BTreeMap<(u64, RequestId), bool>,
}

impl Site {
    /// Starts a cluster of these voters, and lets it work for a second. Node 1 leads.
    pub(super) fn new(seed: u64, voters: &[u64], tune: impl FnOnce(&mut Self)) -> Self {
        let mut config = Config::with_stable_leadership();
        (config.disk_ms, config.has_witness) = (2, true);
        config.options.retires_numbers = false;
        let mut site = Self {
            cluster: Cluster::new(seed, config),
            clients: Clients::default(),
            recovered: None,
            leaders: BTreeMap::new(),
            outcomes: BTreeMap::new(),
        };
        site.clients.every_ms = 20;
        tune(&mut site);
        site.bootstrap(voters);
        site.pass(1_000);
        site
    }

    /// Two servers and the witness, under a light load.
    pub(super) fn pair(seed: u64) -> Self {
        Self::new(seed, &[1, 2, WITNESS], |_| {})
    }

    /// Like [`pair`](Self::pair), with the timeouts and the witness policy of `raftbare-server`. It has run for a random time.
    pub(super) fn of_servers(seed: u64, tune: impl FnOnce(&mut Self)) -> Self {
        let mut site = Self::new(seed, &[1, 2, WITNESS], |it| {
            it.config.is_server = true;
            it.config.options.driver.election_ms = 400;
            tune(it);
        });
        let ms = site.random.below(600);
        site.pass(ms);
        site
    }

    /// Returns whether the leader commits with the witness.
    pub(super) fn is_witness_in_use(&mut self) -> bool {
        let problems = self.replica_problems(self.leader().expect("somebody leads"));
        problems
            .iter()
            .any(|it| matches!(it, Problem::WitnessInUse { .. }))
    }

    /// The options of servers that do not exist yet.
    pub(super) fn options(&mut self) -> &mut ReplicaOptions {
        &mut self.config.options.driver.replica
    }

    /// Cuts the power of a server or the witness.
    pub(super) fn stop(&mut self, id: u64) {
        self.crash(id);
        self.clients.disconnect(id);
    }

    /// Runs `recover` at one of two servers, which stay partitioned. Returns `false` if the witness was dismissed by the other.
    pub(super) fn recover(&mut self, id: u64) -> bool {
        self.stop(id);
        for _ in 0..100 {
            self.send(id, WITNESS, Frame::dismissal(SEAT.store, id));
            self.pass(50);
            if self.board.record().has_left {
                break;
            }
        }
        if self.board.record().dismissed_by().expect("it has left") != id {
            return false;
        }
        self.network.cuts.extend([(1, 2), (2, 1)]);
        let (disk, others) = (&mut self.host(id).disk, [3 - id, WITNESS].map(NodeId::new));
        let options = ReplicaOptions::default();
        let replica = Replica::recover(NodeId::new(id), options, disk.stored(), &others);
        let mut replica = replica.expect("these are the other members");
        while let Some(batch) = replica.next_batch() {
            disk.store(&batch);
            replica.persisted(batch).for_each(drop);
        }
        let mut clients = Clients::default();
        clients.every_ms = self.clients.every_ms;
        self.recovered = Some((id, clients));
        self.start(id);
        true
    }

    pub(super) fn replica_problems(&mut self, id: u64) -> Vec<Problem> {
        self.engine(id).replica().problems().collect()
    }

    /// Lets time pass. Returns the longest part of it in which no write was acknowledged.
    pub(super) fn pass(&mut self, ms: u64) -> u64 {
        let (began_ms, mut pause_ms) = (self.now_ms, 0);
        for _ in 0..ms {
            let servers = self.tick();
            if self.board.has_left {
                self.clients.fenced_ms.get_or_insert(self.cluster.now_ms);
            }
            servers.into_iter().for_each(|id| self.run(id));
            pause_ms = pause_ms.max(self.now_ms - self.clients.written_ms.max(began_ms));
        }
        pause_ms
    }

    fn run(&mut self, id: u64) {
        let (cluster, recovered) = (
            &mut self.cluster,
            self.recovered.as_mut().filter(|it| it.0 == id),
        );
        let is_recovered = recovered.is_some();
        let clients = recovered.map_or(&mut self.clients, |it| &mut it.1);
        clients.ask(cluster, id);
        while cluster.turn(id) {}
        let answers = std::mem::take(&mut cluster.answers);
        let Some(Process { engine, .. }) = cluster.running(id) else {
            return assert!(
                cluster.host(id).config.is_disk_full,
                "node {id} has stopped"
            );
        };
        let (node, state) = (engine.replica().node(), engine.machine());
        if node.role().is_leader() && !is_recovered {
            let first = *self.leaders.entry(node.current_term()).or_insert(id);
            assert_eq!(first, id, "two leaders of term {}", node.current_term());
        }
        clients.compare(state);
        for (request, answer) in answers {
            if !clients.end(request, answer.as_deref().ok(), state, cluster.now_ms) {
                self.outcomes.insert(request, answer.is_ok());
            }
        }
    }
}

impl Deref for Site {
    type Target = Cluster<Tally>;

    fn deref(&self) -> &Cluster<Tally> {
        &self.cluster
    }
}

impl DerefMut for Site {
    fn deref_mut(&mut self) -> &mut Cluster<Tally> {
        &mut self.cluster
    }
}
