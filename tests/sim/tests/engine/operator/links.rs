//! A model of a server's network thread: handshakes, peer discovery, and the request to join.

use std::collections::BTreeMap;

use raftbare::replica::Problem;
use raftbare::{LogPosition, NodeId};
use raftbare_server::Stop;
use raftbare_server::simulated::Peer;
use raftbare_service::engine::{Change, Membership, membership_in_log};

use super::clients::Ticket;
use super::world::{BOARD, World, address, machine_at};

/// A peer is reported after it has been unreachable for this long.
const GRACE_MS: u64 = 3_000;

pub(super) struct Links {
    pub(super) peer: Peer,
    /// Until the node has applied `startup_index`, this is the membership in its log.
    pub(super) membership: Membership,
    startup_index: u64,
    expected_cluster: Option<u64>,
    /// The machines whose handshakes fail, each with the reason to stop if the refusal is final.
    refusals: BTreeMap<usize, Option<Stop>>,
    /// The peers that discovery misses, and since when.
    missed: BTreeMap<NodeId, (u64, Problem)>,
    /// The machine that works on this node's request to join.
    join: Option<(usize, Ticket, Change)>,
}

impl Links {
    pub(super) fn discovered(&self, now_ms: u64) -> Vec<Problem> {
        let lasting = self.missed.values().filter(|it| it.0 + GRACE_MS <= now_ms);
        lasting.map(|it| it.1).collect()
    }
}

impl World {
    pub(super) fn links(&self, machine: usize) -> &Links {
        self.machines[machine].links.as_ref().expect("it runs")
    }

    fn links_mut(&mut self, machine: usize) -> &mut Links {
        self.machines[machine].links.as_mut().expect("it runs")
    }

    pub(super) fn store(&self, machine: usize) -> u64 {
        self.machines[machine]
            .volume
            .expect("it has a volume")
            .store
    }

    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        self.is_up(to) && !self.cuts.contains(&(from, to)) && !self.cuts.contains(&(to, from))
    }

    pub(super) fn open_links(&mut self, machine: usize) {
        let (id, replica) = (
            self.id(machine),
            self.engine(machine).expect("it runs").replica(),
        );
        let membership = membership_in_log(replica, &self.cluster.hosts[&id].disk.snapshot);
        self.machines[machine].links = Some(Links {
            peer: Peer::new(id, self.store(machine), membership.clone(), None),
            membership,
            startup_index: replica.node().log().last_position().index.get(),
            expected_cluster: None,
            refusals: BTreeMap::new(),
            missed: BTreeMap::new(),
            join: None,
        });
        self.cluster.network.packets.retain(|it| it.to != id);
        self.reconnect();
    }

    pub(super) fn follow_membership(&mut self, machine: usize) {
        let (engine, links) = (self.engine(machine).expect("it runs"), self.links(machine));
        let membership = engine.replicated().membership();
        if engine.applied() >= links.startup_index
            && !engine.is_rebuilding()
            && *membership != links.membership
        {
            self.links_mut(machine).membership = membership.clone();
            self.renew_identity(machine);
        }
    }

    fn renew_identity(&mut self, machine: usize) {
        let (id, store, links) = (
            self.id(machine),
            self.store(machine),
            self.links_mut(machine),
        );
        links.peer = Peer::new(id, store, links.membership.clone(), links.expected_cluster);
        self.reconnect();
    }

    /// Repeats all handshakes. Packets need an intact cable and an accepted handshake.
    pub(super) fn reconnect(&mut self) {
        let running = self.servers_where(|it| self.machines[it].links.is_some());
        let mut cuts = self.cuts.clone();
        for &from in &running {
            let refusal = |&to: &usize| {
                Some((
                    to,
                    self.links(from).peer.connect(&self.links(to).peer).err()?,
                ))
            };
            let refusals =
                BTreeMap::from_iter(running.iter().filter(|it| **it != from).filter_map(refusal));
            cuts.extend(refusals.keys().map(|to| (from, *to)));
            self.links_mut(from).refusals = refusals;
        }
        self.cluster.network.cuts = cuts
            .iter()
            .map(|it| (self.id(it.0), self.id(it.1)))
            .collect();
    }

    /// Runs a round of peer discovery.
    pub(super) fn discover(&mut self, machine: usize) {
        let Some(engine) = self.engine(machine).filter(|_| self.is_up(machine)) else {
            return;
        };
        let (own, links, mut missed) = (
            engine.replica().node(),
            self.links(machine),
            BTreeMap::new(),
        );
        for node in Vec::from_iter(own.peers()) {
            let listed = || machine_at(&links.membership.get(node.get())?.address);
            let to = self.machine_of(node.get()).or_else(listed);
            let problem = match to.filter(|it| self.reaches(machine, *it)) {
                None => Problem::Unreachable { node },
                Some(BOARD) => continue,
                Some(to) if self.id(to) != node.get() => Problem::RefusedBy { node },
                Some(to) => match links.refusals.get(&to) {
                    Some(Some(stop)) => return self.stop_with(machine, stop.clone()),
                    Some(None) => Problem::RefusedBy { node },
                    None => continue,
                },
            };
            let since_ms = links
                .missed
                .get(&node)
                .map_or(self.cluster.now_ms, |it| it.0);
            missed.insert(node, (since_ms, problem));
        }
        let has_vote = own.config().voters.contains(&own.id());
        self.links_mut(machine).missed = missed;
        if self.machines[machine].joins && !has_vote {
            self.ask_to_join(machine);
        }
    }

    /// A real node gives up after a while. This one repeats its request, as under a supervisor.
    fn ask_to_join(&mut self, machine: usize) {
        if let Some((member, ticket, change)) = self.links(machine).join.clone()
            && self.clients.is_pending(ticket)
        {
            if !self.reaches(machine, member) {
                self.cluster.engine(self.id(member)).cancel_change(&change);
                self.links_mut(machine).join = None;
            }
            return;
        }
        // A node without data joins the cluster that the operator names.
        if !self.is_wanted(machine)
            && self.disk(machine).stored().last_position() == LogPosition::ZERO
        {
            self.links_mut(machine).expected_cluster = None;
            self.machines[machine]
                .volume
                .as_mut()
                .expect("it runs")
                .history = self.wanted;
        }
        let members = self.servers_where(|it| {
            it != machine
                && self.reaches(machine, it)
                && self.history(it) == self.history(machine)
                && !self.links(it).membership.members().is_empty()
        });
        let Some(&member) = self.cluster.random.pick(&members) else {
            return;
        };
        if let Some(Some(stop)) = self.links(machine).refusals.get(&member) {
            return self.stop_with(machine, stop.clone());
        }
        let change = Change::Add {
            id: self.id(machine),
            address: address(machine),
            store: self.store(machine),
        };
        let (ticket, cluster) = (
            self.begin_change(member, &change),
            self.links(member).membership.cluster(),
        );
        let links = self.links_mut(machine);
        (links.join, links.expected_cluster) = (
            Some((member, ticket, change)),
            links.expected_cluster.or(cluster),
        );
        self.renew_identity(machine);
    }
}
