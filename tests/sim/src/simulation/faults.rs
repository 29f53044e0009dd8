//! Random faults and operations: crashes, partitions, pauses, snapshots, membership changes.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use raftbare::{ClusterConfig, Node, NodeId};

use super::{Event, Simulation};
use crate::checker::Verdict;
use crate::integration::Integration;

impl<I: Integration> Simulation<I> {
    pub(super) fn schedule_next_fault(&mut self) {
        if self.options.fault_every_us > 0 {
            let delay = self.random.between(1, 2 * self.options.fault_every_us);
            self.schedule(delay, Event::Fault);
        }
    }

    /// Injects a random fault or operation.
    pub(super) fn inject_fault(&mut self) -> Verdict {
        if self.options.fault_every_us == 0 {
            return Ok(());
        }
        self.schedule_next_fault();
        self.counts.faults += 1;
        let ids = self.ids();
        let Some(&id) = self.random.pick(&ids) else {
            return Ok(());
        };
        // A kind of fault that is off draws no random number, so that saved seeds keep their runs.
        if self.options.transfers > 0 && self.random.chance(self.options.transfers) {
            return self.transfer_leadership();
        }
        let lasting = self.hardware.lasting_faults;
        if lasting > 0 && self.random.chance(lasting) {
            return self.begin_long_fault(id);
        }
        match self.random.below(20) {
            0..=3 => self.crash(id),
            4 => ids.iter().for_each(|&id| self.crash(id)),
            5..=7 => self.network.cut_by_chance(&ids, &mut self.random),
            8..=10 => self.network.heal(),
            // Clock drift, from half to twice the nominal rate.
            11 => self.machines[Self::index_of(id)].clock_rate = self.random.between(500, 2_000),
            // A pause that can outlast several election timeouts.
            12 => {
                self.machines[Self::index_of(id)].paused_until =
                    self.now + self.random.below(2_000_000);
            }
            13..=15 if self.options.snapshots => return self.compact(id),
            16..=18 if self.options.membership => return self.change_membership(),
            _ => {
                // A spurious timeout.
                self.server_mut(id).handle_timeout();
                return self.after_input(id);
            }
        }
        self.check(id)
    }

    /// A server takes a snapshot.
    pub(super) fn compact(&mut self, id: NodeId) -> Verdict {
        self.counts.snapshots += 1;
        let server = self.server_mut(id);
        if server.node().is_some() {
            server.take_snapshot();
        }
        self.after_input(id)
    }

    /// Asks a leader to transfer leadership to a random server, suitable or not, or aborts a transfer.
    pub(super) fn transfer_leadership(&mut self) -> Verdict {
        let leaders = self.nodes().filter(|node| node.role().is_leader());
        let leaders: Vec<NodeId> = leaders.map(Node::id).collect();
        let Some(&id) = self.random.pick(&leaders) else {
            return Ok(());
        };
        let ids = self.ids();
        let target = self.random.pick(&ids).copied();
        let target = target.filter(|_| self.random.chance(800));
        let is_accepted = self.server_mut(id).transfer_leadership(target);
        if is_accepted && target.is_some() {
            self.counts.transfers += 1;
        }
        self.after_input(id)
    }

    /// Proposes a new configuration at a leader.
    fn change_membership(&mut self) -> Verdict {
        let leaders = self.nodes().filter(|node| node.role().is_leader());
        let leaders: Vec<NodeId> = leaders.map(Node::id).collect();
        let Some(&id) = self.random.pick(&leaders) else {
            return Ok(());
        };
        let Some(config) = self.server_mut(id).node().map(|node| node.config().clone()) else {
            return Ok(());
        };
        let next = self.next_config(&config);
        if !self.server_mut(id).propose_config(next).is_invalid() {
            self.counts.config_changes += 1;
        }
        self.after_input(id)
    }

    fn next_config(&mut self, config: &ClusterConfig) -> ClusterConfig {
        let mut next = config.clone();
        let servers = self.options.servers;
        let mut random_subset = |per_mille: u64| -> BTreeSet<NodeId> {
            (1..=servers)
                .map(NodeId::new)
                .filter(|_| self.random.chance(per_mille))
                .collect()
        };
        let voters = random_subset(600);
        let non_voters = random_subset(300);
        if self.random.chance(700) {
            next.new_voters = voters;
        }
        next.non_voters = non_voters
            .into_iter()
            .filter(|id| !next.voters.contains(id) && !next.new_voters.contains(id))
            .collect();
        next
    }
}
