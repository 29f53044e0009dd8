//! The tests of the four recipes: `cargo test -p raftbare --test recipes`.
//!
//! `RAFTBARE_SEED=7` or `RAFTBARE_SEEDS=100..200` selects seeds. `RAFTBARE_LONG=1` runs ten times as many, and 10,000 groups.

use std::env;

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
