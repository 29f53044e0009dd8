//! Sleeping groups under faults. `Hosts::settle` checks their leaders, their states and their silence.

use super::demo::{self, Hosts, write};
use super::group::Group;
use super::journal::Journal;
use super::recipe::Host;
use crate::simulation::Result;
use crate::simulation::cluster::{Cluster, Faults, VOTERS};
use crate::simulation::disk::ignore_power_failure;
use crate::{assert_keeps_last_copy, is_long, seeds};

/// The size of the largest replica, with its heap.
fn largest_replica(hosts: Hosts) -> usize {
    let groups = hosts
        .cluster
        .nodes
        .into_values()
        .flat_map(|host| host.groups);
    let freed = groups.map(|group| -allocation_counter::measure(|| drop(group)).bytes_current);
    size_of::<Group>() + freed.max().expect("a group") as usize
}

#[test]
fn a_host_with_the_last_copy_of_a_group_keeps_it() -> Result<()> {
    let clusters = [Hosts::start(0, 1)?.cluster, Hosts::start(1, 1)?.cluster];
    assert_keeps_last_copy(clusters, |host| &mut host.groups[0].replica, b"x")
}

#[test]
fn the_demo_runs() -> Result<()> {
    demo::run()
}

#[test]
fn groups_share_their_syncs_and_shrink_after_they_were_busy() -> Result<()> {
    let mut hosts = demo::run_with(if is_long() { 10_000 } else { 30 })?;
    // Each host syncs once for the groups that it leads, and once for those that it follows.
    assert!(hosts.write_to_all()? <= 6);
    hosts.cluster.run_with(150, |cluster| {
        for number in 0..300 {
            assert!(write(cluster, number % 3));
        }
    })?;
    hosts.settle()?;
    let bytes = largest_replica(hosts);
    println!("the largest idle replica has {bytes} bytes");
    assert!(
        bytes <= 5_000,
        "{bytes} bytes. This limit only catches accidents, so a fix may raise it"
    );
    Ok(())
}

#[test]
fn groups_recover_from_a_restart_that_no_failure_detector_sees() -> Result<()> {
    let mut hosts = Hosts::start(0, 20)?;
    hosts.settle()?;
    for id in VOTERS {
        hosts.restart(id)?;
        hosts.settle()?;
    }
    Ok(())
}

#[test]
fn a_host_restarts_with_more_groups_only_if_it_is_told_that_they_are_new() -> Result<()> {
    let mut hosts = Hosts::start(0, 2)?;
    hosts.settle()?;
    let mut open = |started| {
        let journal = Journal::open(hosts.disks.entry(VOTERS[0]).or_default().boot()?)?;
        Host::open(VOTERS[0], &VOTERS, 3, journal, started)
    };
    assert!(open(3).is_err());
    assert!(open(1).is_err());
    assert_eq!(open(2)?.groups.len(), 3);
    Ok(())
}

#[test]
fn a_partitioned_host_gets_the_writes_that_it_has_slept_through() -> Result<()> {
    let mut hosts = Hosts::start(0, 20)?;
    hosts.settle()?;
    // Its sleeping leaders do not notice that they are replaced. Writes try this host last.
    hosts.cluster.faults = Faults::isolating(VOTERS[2]);
    hosts.cluster.run(5_000)?;
    hosts.write_to_all()?;
    hosts
        .cluster
        .run_until(|cluster| cluster.node(VOTERS[0]).awake.is_empty())?;
    hosts.cluster.faults = Faults::default();
    hosts.settle()?;
    let groups = &hosts.cluster.node(VOTERS[2]).groups;
    assert!(groups.iter().all(|group| group.count == 1));
    Ok(())
}

#[test]
fn the_journals_restore_all_writes_after_every_host_has_crashed() -> Result<()> {
    let mut hosts = Hosts::start(0, 20)?;
    // The first write ends up in the snapshots, and the second only in the logs.
    for _ in 0..2 {
        hosts.settle()?;
        hosts.write_to_all()?;
    }
    for id in VOTERS {
        hosts.restart(id)?;
    }
    hosts.settle()?;
    let groups = &hosts.cluster.node(VOTERS[0]).groups;
    assert!(groups.iter().all(|group| group.count == 2));
    Ok(())
}

#[test]
fn groups_keep_their_writes_and_sleep_again_after_random_faults() -> Result<()> {
    const GROUPS: usize = 6;
    for seed in seeds(5) {
        let mut hosts = Hosts::start(seed, GROUPS)?;
        // Each node stores its first start.
        hosts.cluster.step()?;
        let mut accepted = [0; GROUPS];
        let mut applied = [0; GROUPS];
        for _ in 0..5 {
            // Writes are so rare that faults find groups awake, asleep and in between.
            let mut client = |cluster: &mut Cluster<_>| {
                let group = cluster.random.u8(..) as usize;
                if group < GROUPS && write(cluster, group) {
                    accepted[group] += 1;
                }
                for host in cluster.nodes.values() {
                    for (applied, group) in applied.iter_mut().zip(&host.groups) {
                        *applied = group.count.max(*applied);
                    }
                }
            };
            for _ in 0..3 {
                hosts.cluster.randomize_faults();
                let ms = hosts.cluster.random.u64(0..3_000);
                if hosts.cluster.random.bool() {
                    hosts.cluster.run_with(ms, &mut client)?;
                    continue;
                }
                let id = hosts.cluster.random_node();
                hosts.disks[&id].cut_power();
                ignore_power_failure(hosts.cluster.run_with(500, &mut client))?;
                hosts.cluster.nodes.remove(&id);
                hosts.cluster.run_with(ms, &mut client)?;
                hosts.restart(id)?;
            }
            hosts.cluster.faults = Faults::default();
            hosts.settle()?;
            for (id, group) in hosts.cluster.node(VOTERS[0]).groups.iter().enumerate() {
                assert!((applied[id]..=accepted[id]).contains(&group.count));
            }
        }
        assert!(applied.iter().sum::<u64>() > 0);
        let bytes = largest_replica(hosts);
        assert!(bytes <= 5_000, "{bytes} bytes");
    }
    Ok(())
}

#[test]
fn a_host_that_has_lost_its_journal_does_not_start() -> Result<()> {
    let mut hosts = Hosts::start(0, 1)?;
    hosts.disks.remove(&VOTERS[0]);
    let error = hosts.restart(VOTERS[0]).unwrap_err();
    assert!(error.to_string().contains("the store is empty"));
    Ok(())
}
