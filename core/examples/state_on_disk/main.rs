//! A database with its log and its state in redb. It begins with data, and gains a node under writes.
//!
//! `cargo run -p raftbare --example state_on_disk`
//!
//! Start with `recipe.rs`. `demo.rs` runs it on a simulated network.

mod delete;
mod demo;
mod log;
mod recipe;
#[path = "../simulation/mod.rs"]
mod simulation;
mod state;

fn main() -> simulation::Result<()> {
    demo::run()
}
