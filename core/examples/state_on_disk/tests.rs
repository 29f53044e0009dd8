//! A node joins while disks lose their unsynced writes.

use std::collections::{BTreeMap, BTreeSet};
use std::io::BufRead;

use raftbare::NodeId;
use raftbare::replica::ReplicaOptions;

use super::demo::{self, NEW_NODE, ROW_BYTES, ROWS, has_joined, leader};
use super::recipe::Server;
use super::state::append;
use crate::simulation::Result;
use crate::simulation::cluster::{Cluster, Faults, VOTERS};
use crate::simulation::disk::{Disk, ignore_power_failure};
use crate::{assert_keeps_last_copy, seeds};

#[derive(Default)]
struct Disks {
    log: Disk,
    state: Disk,
}

impl Disks {
    fn boot(&mut self, id: NodeId, rows: u64) -> Result<Server> {
        demo::start(id, self.log.boot()?, self.state.boot()?, rows)
    }

    fn reboot(&mut self, id: NodeId) -> Result<Server> {
        demo::restart(id, self.log.boot()?, self.state.boot()?)
    }
}

#[test]
fn a_voter_that_has_lost_its_log_does_not_bootstrap_again() -> Result<()> {
    let mut disks = Disks::default();
    disks.boot(VOTERS[0], 1)?;
    disks.log = Disk::default();
    let error = disks.reboot(VOTERS[0]).err().ok_or("it has started")?;
    assert!(error.to_string().contains("the store is empty"));
    Ok(())
}

#[test]
fn a_node_with_the_last_copy_keeps_it() -> Result<()> {
    let start = |seed| Cluster::new(seed, |id| Disks::default().boot(id, 1));
    let command = append(0, b"x");
    assert_keeps_last_copy(
        [start(0)?, start(1)?],
        |server| &mut server.replica,
        &command,
    )
}

#[test]
fn the_four_nodes_of_the_demo_need_less_memory_than_one_state() {
    let peak = allocation_counter::measure(|| demo::run().unwrap()).bytes_max;
    println!("at most {peak} bytes on the heap");
    assert!(peak < ROWS * ROW_BYTES as u64);
}

#[test]
fn each_acknowledged_write_is_applied_once_despite_power_failures() -> Result<()> {
    // Enough for a copy of several steps. The writes go to the row after these, which is copied last.
    let rows = 50;
    for seed in seeds(3) {
        let mut disks = BTreeMap::<NodeId, Disks>::new();
        let mut boot = |id| disks.entry(id).or_default().boot(id, rows);
        let mut cluster = Cluster::new(seed, &mut boot)?;
        cluster.nodes.insert(NEW_NODE, boot(NEW_NODE)?);
        // Each node stores its first start.
        cluster.step()?;
        let mut proposed = BTreeMap::new();
        let mut acknowledged = BTreeSet::new();
        let mut client = |cluster: &mut Cluster<Server>| {
            let tickets = cluster
                .nodes
                .values()
                .flat_map(|server| &server.acknowledged);
            acknowledged.extend(tickets.map(|ticket| proposed[ticket]));
            let write = cluster.now.to_le_bytes();
            if cluster.random.u8(0..4) == 0
                && let Some(replica) = leader(cluster)
            {
                if !replica.node().config().voters.contains(&NEW_NODE) {
                    let _ = replica.add_member(NEW_NODE);
                }
                if let Ok(ticket) = replica.propose(append(rows, &write)) {
                    proposed.insert(ticket, write);
                }
            }
        };
        for _ in 0..15 {
            cluster.randomize_faults();
            let ms = cluster.random.u64(0..1_500);
            cluster.run_with(ms, &mut client)?;
            let id = cluster.random_node();
            let disks = disks.entry(id).or_default();
            // With a working log, the node runs on until it syncs its state.
            disks.state.cut_power();
            if cluster.random.bool() {
                disks.log.cut_power();
            }
            ignore_power_failure(cluster.run_with(200, &mut client))?;
            cluster.nodes.insert(id, disks.reboot(id)?);
        }
        cluster.faults = Faults::default();
        cluster.run_with(2_000, &mut client)?;
        cluster.run_until(|cluster| {
            client(cluster);
            has_joined(cluster)
        })?;
        cluster.run_until(|cluster| {
            let last = leader(cluster).map(|replica| replica.node().log().last_position().index);
            cluster
                .nodes
                .values()
                .all(|server| Some(server.replica.applied()) == last)
        })?;

        let row = cluster.node(NEW_NODE).state.get(rows)?;
        let (writes, _) = row.as_chunks::<8>();
        let distinct = BTreeSet::from_iter(writes.iter().copied());
        assert_eq!(distinct.len(), writes.len(), "a write was applied twice");
        assert!(acknowledged.is_subset(&distinct), "a write was lost");
        assert!(acknowledged.len() > 20);
        for server in cluster.nodes.values() {
            assert_eq!(server.state.get(rows)?, row);
            for key in 0..rows {
                assert_eq!(server.state.get(key)?, [key as u8; ROW_BYTES]);
            }
        }
    }
    Ok(())
}

#[test]
fn a_copy_takes_several_turns_and_is_deleted_after_the_next_compaction() -> Result<()> {
    let mut cluster = joining(200)?;
    let id = leader(&mut cluster).ok_or("no leader")?.node().id();
    cluster.run_until(|cluster| {
        cluster
            .node(id)
            .replica
            .snapshot_progress(NEW_NODE)
            .is_some()
    })?;
    let snapshot =
        |cluster: &mut Cluster<Server>| cluster.node(id).replica.snapshot().cloned().unwrap();
    let ms = cluster.run_until(|cluster| !snapshot(cluster).is_marker())?;
    assert!(ms >= 50, "{ms} ms");
    let copy = snapshot(&mut cluster);
    cluster.run_until(has_joined)?;
    cluster.run_with(300, |cluster| {
        _ = cluster.node(id).replica.propose(append(0, b"x"));
    })?;
    for server in cluster.nodes.values() {
        assert!(server.log.read_snapshot(&copy, 0)?.fill_buf().is_err());
    }
    Ok(())
}

#[test]
fn a_leader_that_is_replaced_during_its_copy_can_receive_a_snapshot() -> Result<()> {
    let mut cluster = joining(200)?;
    let old = leader(&mut cluster).ok_or("no leader")?.node().id();
    cluster.run_until(|cluster| {
        cluster
            .node(old)
            .replica
            .snapshot_progress(NEW_NODE)
            .is_some()
    })?;
    let new = VOTERS.into_iter().find(|&id| id != old).unwrap();
    cluster.node(old).replica.transfer_leadership(new)?;
    cluster.run_until(|cluster| cluster.node(new).replica.add_member(NEW_NODE).is_ok())?;
    assert!(cluster.node(old).replica.snapshot().unwrap().is_marker());

    // The writes exceed the budget, so the new leader keeps no entries for the old one.
    cluster.faults = Faults::isolating(old);
    cluster.run_with(300, |cluster| {
        _ = cluster.node(new).replica.propose(append(200, b"x"));
        let key = cluster.now;
        _ = cluster.node(new).replica.propose(append(key, &[0; 10_000]));
    })?;
    cluster.faults = Faults::default();
    cluster.run_until(|cluster| cluster.node(old).state.get(200).unwrap().len() == 30)?;
    Ok(())
}

#[test]
fn a_new_node_is_idle_and_fits_into_a_cluster_with_default_options() -> Result<()> {
    let server = Disks::default().boot(NEW_NODE, 0)?;
    assert!(!server.is_busy());
    let default_bytes = ReplicaOptions::default().max_envelope_bytes();
    assert_eq!(server.replica.options().max_envelope_bytes(), default_bytes);
    Ok(())
}

#[test]
fn an_empty_state_is_copied_too() -> Result<()> {
    let mut cluster = joining(0)?;
    cluster.run_until(has_joined)?;
    assert!(cluster.node(NEW_NODE).state.get(0)?.is_empty());
    Ok(())
}

/// Starts a cluster with so many rows, and begins to add a node.
fn joining(rows: u64) -> Result<Cluster<Server>> {
    let boot = |id| Disks::default().boot(id, rows);
    let mut cluster = Cluster::new(0, boot)?;
    cluster.nodes.insert(NEW_NODE, boot(NEW_NODE)?);
    cluster.run_until(|cluster| {
        leader(cluster).is_some_and(|replica| replica.add_member(NEW_NODE).is_ok())
    })?;
    Ok(cluster)
}
