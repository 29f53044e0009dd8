//! Linearizable reads at every node, not only at the leader.
//!
//! `cargo run -p raftbare --example follower_reads`
//!
//! Start with `recipe.rs`. `demo.rs` runs it on a simulated network.

mod demo;
mod recipe;
#[path = "../simulation/mod.rs"]
mod simulation;

fn main() -> simulation::Result<()> {
    demo::run()
}
