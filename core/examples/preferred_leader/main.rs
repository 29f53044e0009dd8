//! Leadership that returns to a node of your choice.
//!
//! `cargo run -p raftbare --example preferred_leader`
//!
//! Start with `recipe.rs`. `demo.rs` runs it on a simulated network.

mod demo;
mod recipe;
#[path = "../simulation/mod.rs"]
mod simulation;

fn main() -> simulation::Result<()> {
    demo::run()
}
