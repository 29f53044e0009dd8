//! The tests of the four recipes: `cargo test -p raftbare --test recipes`.
//!
//! `RAFTBARE_SEED=7` or `RAFTBARE_SEEDS=100..200` selects seeds. `RAFTBARE_LONG=1` runs ten times as many, and 10,000 groups.

use std::env;

use raftbare::replica::{Problem, Replica};

use simulation::cluster::{Cluster, VOTERS};
use simulation::io::Process;

#[path = "../simulation/mod.rs"]
mod simulation;

#[path = "../follower_reads"]
mod follower_reads {
    mod demo;
    mod recipe;
    mod tests;
}

#[path = "../many_groups"]
mod many_groups {
    mod demo;
    mod detector;
    mod group;
    mod journal;
    mod recipe;
    mod tests;
}

#[path = "../preferred_leader"]
mod preferred_leader {
    mod demo;
    mod recipe;
    mod tests;
}

#[path = "../state_on_disk"]
mod state_on_disk {
    mod delete;
    mod demo;
    mod load_tests;
    mod log;
    mod real_time;
    mod recipe;
    mod state;
    mod tests;
}

/// Moves node 1 of `own` into `other`, which has other writes in a later term, as after the rollback of two disks. Checks that
/// the node keeps its log.
fn assert_keeps_last_copy<P: Process>(
    [mut own, mut other]: [Cluster<P>; 2],
    replica: fn(&mut P) -> &mut Replica<Vec<u8>>,
    command: &[u8],
) -> simulation::Result<()> {
    let write = |cluster: &mut Cluster<P>| {
        for node in cluster.nodes.values_mut() {
            _ = replica(node).propose(command.to_vec());
        }
    };
    own.run_with(2_000, write)?;
    let term = replica(own.node(VOTERS[0])).node().current_term();
    other.crash(VOTERS[0]);
    other.run_until(|cluster| {
        let has_later_term = replica(cluster.node(VOTERS[1])).node().current_term() > term;
        for (from, to) in [(1, 2), (2, 1)].into_iter().filter(|_| !has_later_term) {
            _ = replica(cluster.node(VOTERS[from])).transfer_leadership(VOTERS[to]);
        }
        has_later_term
    })?;
    other.run_with(3_000, write)?;
    other.nodes.insert(VOTERS[0], own.crash(VOTERS[0]));
    other.run_with(4_000, write)?;
    let replica = replica(other.node(VOTERS[0]));
    assert_eq!(replica.problems().next(), Some(Problem::LeaderLacksCommits));
    assert_eq!(replica.node().log().last_position().term, term);
    Ok(())
}

fn is_long() -> bool {
    env::var_os("RAFTBARE_LONG").is_some()
}

/// Prints each seed before it is used, so the output of a failed test ends with its seed.
fn seeds(count: u64) -> impl Iterator<Item = u64> {
    let number = |text: &str| -> u64 { text.parse().expect("a seed is a number") };
    let seeds = match env::var("RAFTBARE_SEED").or_else(|_| env::var("RAFTBARE_SEEDS")) {
        Ok(text) => match text.split_once("..") {
            Some((start, end)) => number(start)..number(end),
            None => number(&text)..number(&text) + 1,
        },
        Err(_) if is_long() => 0..count * 10,
        Err(_) => 0..count,
    };
    seeds.inspect(|seed| println!("RAFTBARE_SEED={seed}"))
}
