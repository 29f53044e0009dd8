//! Reads under faults. The demo's server checks each answer against its query.

use std::collections::BTreeMap;

use raftbare::replica::Start;

use super::demo::{self, Message, Query, Server};
use crate::seeds;
use crate::simulation::Result;
use crate::simulation::cluster::{Cluster, Faults, VOTERS};

#[test]
fn the_demo_runs() -> Result<()> {
    demo::run()
}

#[test]
fn every_read_is_answered_and_none_is_stale() -> Result<()> {
    let mut answered = 0;
    for seed in seeds(40) {
        let mut cluster = Cluster::new(seed, |id| {
            Server::start(id, 0, BTreeMap::new(), Start::First)
        })?;
        // Each node stores its first start.
        cluster.step()?;
        let mut waiting = BTreeMap::from(VOTERS.map(|id| (id, 0)));
        let mut seen = 0;
        for boot in 1..=40 {
            cluster.randomize_faults();
            if cluster.random.bool() {
                let id = cluster.random_node();
                let table = cluster.crash(id).counter.table;
                cluster
                    .nodes
                    .insert(id, Server::start(id, boot, table, Start::Later)?);
                waiting.insert(id, 0);
            }
            let ms = cluster.random.u64(100..1_500);
            cluster.run_with(ms, |cluster| {
                for (&id, waiting) in &mut waiting {
                    let server = cluster.node(id);
                    *waiting -= server.answers.len();
                    answered += server.answers.len();
                    seen = seen.max(server.counter.acknowledged);
                    seen = server.answers.drain(..).fold(seen, u64::max);
                }
                let writer = cluster.random_node();
                let _ = cluster.node(writer).counter.replica.propose([]);
                let reader = cluster.random_node();
                let queued = cluster.node(reader).reads.read(Query { at_least: seen });
                assert!(queued.is_ok());
                *waiting.entry(reader).or_default() += 1;
            })?;
        }
        cluster.faults = Faults::default();
        cluster.run_until(|cluster| {
            VOTERS
                .iter()
                .all(|id| cluster.nodes[id].answers.len() == waiting[id])
        })?;
        assert!(seen > 100, "only {seen} writes");
    }
    println!("{answered} reads");
    Ok(())
}

#[test]
fn a_full_queue_refuses_reads_and_needs_one_request() -> Result<()> {
    let mut cluster = Cluster::new(0, |id| Server::start(id, 0, BTreeMap::new(), Start::First))?;
    cluster.run(200)?;
    let reads = &mut cluster.node(VOTERS[1]).reads;
    let queued = (0..5_000).filter(|_| reads.read(Query { at_least: 0 }).is_ok());
    assert_eq!(queued.count(), 4_096);
    let mut messages = 0;
    cluster.run_with(1_000, |cluster| {
        let sent = cluster.sent.iter();
        messages += sent
            .filter(|packet| matches!(packet.message, Message::Read(_)))
            .count();
    })?;
    assert_eq!(cluster.node(VOTERS[1]).answers.len(), 4_096);
    assert_eq!(messages, 2);
    Ok(())
}
