//! The random faults of a cluster of engines.

use raftbare::NodeId;
use raftbare_service::engine::{Change, NodeInfo};
use raftbare_sim::service::cluster::{Thread, WITNESS};

use super::site::{MAX_HEALTHY_DISK_MS, Site, node_info};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

impl Site {
    /// Begins or ends a fault, or begins some work and interrupts it.
    pub(crate) fn disturb(&mut self) {
        let (id, other) = (self.random_id(), self.random_id());
        match self.cluster.random.below(16) {
            0 => self.cluster.crash(id),
            1 => self.isolate(id),
            2 => self.cluster.network.cuts.extend([(id, other)]),
            3 => self.cluster.network.loss_per_mille = self.cluster.random.below(200),
            4 if id != WITNESS => self.cluster.host(id).config.disk_ms = 300,
            5 if self.cluster.running(id).is_some() => {
                self.cluster.process(id).thread = Thread::Stopped;
            }
            6 => self.outlive_session(id, other),
            7 => {
                self.cluster.restart(id);
                self.interrupt_within(200, id);
            }
            8 | 9 => {
                self.change_members(id);
                self.interrupt_within(400, id);
            }
            10..=12 => {
                self.begin_snapshot_transfer(id);
                self.interrupt_within(50, id);
            }
            _ => self.heal(&self.ids()),
        }
    }

    /// Lets each node take a snapshot at another time, or nodes with equal options would compact in step.
    pub(crate) fn stagger_compactions(&mut self) {
        for id in self.ids().into_iter().filter(|&id| id != WITNESS) {
            self.pass_up_to(20 * self.write_every_ms);
            self.cluster.engine(id).save_soon();
        }
    }

    /// Ends the faults of these nodes, and of the links between them.
    pub(crate) fn heal(&mut self, ids: &[u64]) {
        let network = &mut self.cluster.network;
        network
            .cuts
            .retain(|(from, to)| !(ids.contains(from) && ids.contains(to)));
        network.loss_per_mille = 0;
        for &id in ids {
            self.cluster.start(id);
            if id != WITNESS {
                self.cluster.process(id).thread = Thread::Runs;
                let disk_ms = &mut self.cluster.host(id).config.disk_ms;
                *disk_ms = (*disk_ms).min(MAX_HEALTHY_DISK_MS);
            }
        }
    }

    fn random_id(&mut self) -> u64 {
        let ids = self.ids();
        *self.cluster.random.pick(&ids).expect("there are nodes")
    }

    pub(crate) fn pass_up_to(&mut self, most_ms: u64) {
        let ms = self.cluster.random.between(1, most_ms);
        self.pass(ms);
    }

    /// Hits a node, its leader or all nodes.
    fn interrupt_within(&mut self, most_ms: u64, id: u64) {
        self.pass_up_to(most_ms);
        let Some(leader) = self.cluster.leader() else {
            return;
        };
        match self.cluster.random.below(6) {
            0 => self.cluster.restart(id),
            1 => self.cluster.restart(leader),
            2 => self
                .ids()
                .into_iter()
                .for_each(|id| self.cluster.restart(id)),
            _ => {
                // As in a shutdown. A refusal is one of the cases.
                let replica = self.cluster.engine(leader).replica_mut();
                let node = replica.node();
                if let Some(target) = node.peers().max_by_key(|&peer| node.match_index(peer)) {
                    let _ = replica.transfer_leadership(target);
                }
                self.pass_up_to(100);
                self.cluster.crash(leader);
            }
        }
    }

    /// Adds or removes a node. Refusals are among the cases.
    fn change_members(&mut self, id: u64) {
        let Some(leader) = self.cluster.leader() else {
            return;
        };
        let voters = &self.node(leader).expect("it runs").config().voters;
        let change = if voters.contains(&NodeId::new(id)) && voters.len() > 2 && id != WITNESS {
            Change::Remove(id)
        } else {
            let id = self.cluster.hosts.len() as u64;
            let NodeInfo { address, store } = node_info(id);
            Change::Add { id, address, store }
        };
        let _ = self.cluster.call(leader, |engine, now_ms| {
            engine.change_members(change, now_ms)
        });
    }

    /// Cuts a node off until the leader has compacted the entries that it lacks, and waits for the first chunk.
    fn begin_snapshot_transfer(&mut self, id: u64) {
        self.heal(&self.ids());
        self.isolate(id);
        self.pass_until(3_000, |site| {
            let leader = site.cluster.leader().and_then(|leader| site.node(leader));
            let mut both = leader.zip(site.node(id)).into_iter();
            both.any(|(leader, node)| leader.log_start() > node.log().last_position())
        });
        self.heal(&self.ids());
        self.pass_until(500, |site| {
            let mut replicas = site
                .cluster
                .processes()
                .map(|(_, process)| process.engine.replica());
            replicas.any(|replica| replica.snapshot_progress(NodeId::new(id)).is_some())
        });
    }

    /// Cuts a node off for over a day, in which another node restarts and opens a session.
    pub(crate) fn outlive_session(&mut self, id: u64, other: u64) {
        self.isolate(id);
        self.pass(1_000);
        // The clock of that node does not jump, because its application is busy all day.
        let others = self
            .cluster
            .hosts
            .iter_mut()
            .filter(|(host, _)| **host != id);
        for process in others.filter_map(|(_, host)| host.process.as_mut()) {
            process.skew_ms += DAY_MS + 1;
        }
        self.pass(500);
        self.cluster.restart(other);
        self.pass(1_000);
    }
}
