//! Preferred nodes that are down, behind, or unable to lead.

use std::collections::BTreeMap;

use raftbare::replica::{ReplicaOptions, Start};

use super::demo::{self, PREFERRED, Server, transfers, write};
use crate::seeds;
use crate::simulation::Result;
use crate::simulation::cluster::{Cluster, Faults, VOTERS};
use crate::simulation::counter::Counter;

/// Starts a cluster. `configure` changes the options of the preferred node.
fn start(seed: u64, configure: fn(&mut ReplicaOptions)) -> Result<Cluster<Server>> {
    let mut cluster = Cluster::new(seed, |id| Server::start(id, BTreeMap::new(), Start::First))?;
    let mut options = ReplicaOptions::default();
    configure(&mut options);
    cluster.node(PREFERRED).counter =
        Counter::start(PREFERRED, options, BTreeMap::new(), Start::First)?;
    Ok(cluster)
}

#[test]
fn the_demo_runs() -> Result<()> {
    demo::run()
}

#[test]
fn the_preferred_node_leads_after_faults_and_stays() -> Result<()> {
    for seed in seeds(10) {
        let mut cluster = start(seed, |_| {})?;
        // Each node stores its first start.
        cluster.step()?;
        for _ in 0..10 {
            cluster.randomize_faults();
            let ms = cluster.random.u64(100..4_000);
            cluster.run_with(ms, |cluster| _ = write(cluster))?;
            let id = cluster.random_node();
            let table = cluster.crash(id).counter.table;
            cluster
                .nodes
                .insert(id, Server::start(id, table, Start::Later)?);
        }
        cluster.faults = Faults::default();
        cluster.run(2_000)?;
        cluster.run_until(|cluster| write(cluster) == Some(PREFERRED))?;
        cluster.run_with(5_000, |cluster| assert_eq!(write(cluster), Some(PREFERRED)))?;
    }
    Ok(())
}

#[test]
fn no_transfer_goes_to_a_node_that_does_not_answer() -> Result<()> {
    // The last of these crashes comes just before the first transfer is due.
    for crash_at in (200..=2_000).step_by(100) {
        let mut cluster = start(0, |_| {})?;
        cluster.run(crash_at)?;
        let server = cluster.crash(PREFERRED);
        cluster.run(5_000)?;
        // The node returns and sends pre-votes, but receives nothing.
        cluster.faults.drop_to = Some(PREFERRED);
        cluster.nodes.insert(PREFERRED, server);
        cluster.run(5_000)?;
        assert_eq!(transfers(&cluster), 0, "after a crash at {crash_at} ms");
    }
    Ok(())
}

#[test]
fn no_transfer_goes_to_a_node_that_answers_but_is_behind() -> Result<()> {
    let mut cluster = start(0, |options| options.max_log = 20)?;
    cluster.run_with(10_000, |cluster| _ = write(cluster))?;
    assert_eq!(transfers(&cluster), 0);
    Ok(())
}

#[test]
fn failed_transfers_back_off_until_the_node_has_led_for_a_while() -> Result<()> {
    let mut cluster = start(0, |options| options.node.never_leads = true)?;
    cluster.run(600_000)?;
    // After 2, 4, 8, 16 and 32 seconds, and then every 64.
    assert_eq!(transfers(&cluster), 13);

    let table = cluster.crash(PREFERRED).counter.table;
    cluster
        .nodes
        .insert(PREFERRED, Server::start(PREFERRED, table, Start::Later)?);
    cluster.run(140_000)?;
    let replica = &mut cluster.node(PREFERRED).counter.replica;
    replica.transfer_leadership(VOTERS[0])?;
    let ms = cluster.run_until(|cluster| write(cluster) == Some(PREFERRED))?;
    assert!((1_500..2_500).contains(&ms), "{ms} ms");
    Ok(())
}
