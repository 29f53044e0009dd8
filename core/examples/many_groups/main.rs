//! Many Raft groups on each host. They share their syncs, and sleep when they are idle.
//!
//! `cargo run -p raftbare --example many_groups`
//!
//! Start with `recipe.rs`. `demo.rs` runs it on a simulated network.

mod demo;
mod detector;
mod group;
mod journal;
mod recipe;
#[path = "../simulation/mod.rs"]
mod simulation;

fn main() -> simulation::Result<()> {
    demo::run()
}
