//! Three hosts, of which one dies, misses writes and returns.

use std::collections::BTreeMap;

use raftbare::NodeId;

use super::group::Frame;
use super::journal::{GroupId, Journal};
use super::recipe::Host;
use crate::simulation::Result;
use crate::simulation::cluster::{Cluster, VOTERS};
use crate::simulation::disk::Disk;

pub(super) struct Hosts {
    pub(super) cluster: Cluster<Host>,
    pub(super) disks: BTreeMap<NodeId, Disk>,
    groups: usize,
}

impl Hosts {
    pub(super) fn start(seed: u64, groups: usize) -> Result<Self> {
        let mut disks = BTreeMap::<NodeId, Disk>::new();
        let cluster = Cluster::new(seed, |id| {
            let journal = Journal::open(disks.entry(id).or_default().boot()?)?;
            Host::open(id, &VOTERS, groups, journal, 0)
        })?;
        Ok(Self {
            cluster,
            disks,
            groups,
        })
    }

    /// Starts a host from what it has synced, whether or not it is running.
    pub(super) fn restart(&mut self, id: NodeId) -> Result<()> {
        let journal = Journal::open(self.disks.entry(id).or_default().boot()?)?;
        let host = Host::open(id, &VOTERS, self.groups, journal, self.groups)?;
        self.cluster.nodes.insert(id, host);
        Ok(())
    }

    /// Runs until all groups sleep. Checks that they then send nothing, and that each has one leader and one state.
    pub(super) fn settle(&mut self) -> Result<()> {
        let cluster = &mut self.cluster;
        cluster.run(2_000)?; // For the failure detectors, and for delayed messages.
        cluster.run_until(|cluster| cluster.nodes.values().all(|host| host.awake.is_empty()))?;
        for _ in 0..500 {
            cluster.step()?;
            assert!(
                cluster
                    .sent
                    .iter()
                    .all(|packet| matches!(packet.message, Frame::Ping))
            );
        }
        for group in 0..self.groups {
            assert_eq!(leaders(cluster, group), 1, "leaders of group {group}");
            let counts = || cluster.nodes.values().map(|host| host.groups[group].count);
            assert_eq!(counts().min(), counts().max(), "counts of group {group}");
        }
        Ok(())
    }

    /// Writes to each group, and waits long enough for all hosts to apply that. Returns the number of syncs.
    pub(super) fn write_to_all(&mut self) -> Result<u64> {
        let syncs = || self.disks.values().map(Disk::syncs).sum::<u64>();
        let before = syncs();
        for group in 0..self.groups {
            assert!(write(&mut self.cluster, group));
        }
        self.cluster.run(200)?;
        Ok(syncs() - before)
    }
}

/// Returns whether a host has accepted the write.
pub(super) fn write(cluster: &mut Cluster<Host>, group: GroupId) -> bool {
    let mut hosts = cluster.nodes.values_mut();
    hosts.any(|host| host.propose(group, vec![0; 100]).is_ok())
}

fn leaders(cluster: &Cluster<Host>, group: GroupId) -> usize {
    let replicas = cluster
        .nodes
        .values()
        .map(|host| &host.groups[group].replica);
    replicas
        .filter(|replica| replica.node().role().is_leader())
        .count()
}

pub(crate) fn run() -> Result<()> {
    run_with(100).map(drop)
}

pub(super) fn run_with(groups: usize) -> Result<Hosts> {
    let mut hosts = Hosts::start(1, groups)?;
    hosts.settle()?;
    println!("{groups} groups on three hosts have elected leaders. They sleep, and send nothing.");

    let syncs = hosts.write_to_all()?;
    println!("A write to each group takes {syncs} syncs in all.");
    hosts.settle()?;

    let id = VOTERS[0];
    hosts.disks[&id].cut_power();
    hosts.cluster.crash(id);
    let have_leaders = |cluster: &mut _| (0..groups).all(|group| leaders(cluster, group) == 1);
    let ms = hosts.cluster.run_until(have_leaders)?;
    println!("Host {id} dies. After {ms} ms, each group has a leader again.");
    hosts.write_to_all()?;
    hosts.settle()?;
    println!("Each group commits another write, and sleeps while host {id} is down.");

    hosts.restart(id)?;
    let has_both = |host: &Host| host.groups.iter().all(|group| group.count == 2);
    let ms = hosts
        .cluster
        .run_until(|cluster| has_both(cluster.node(id)))?;
    hosts.settle()?;
    println!("Host {id} replays its journal, and catches up in {ms} ms. All groups sleep again.");
    Ok(hosts)
}
