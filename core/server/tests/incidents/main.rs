//! Incidents in real processes: the nodes must name the cause of each change of the leader.
//!
//! This program starts itself as the nodes. It causes one incident of each kind, or 100 if `RAFTBARE_LONG` is set, and prints
//! the table of causes and hits. It needs signals, so it runs on Unix only.

#[cfg(unix)]
mod cluster;
#[cfg(unix)]
#[path = "../common/mod.rs"]
mod common;
#[cfg(unix)]
mod incident;
#[cfg(unix)]
mod node;
#[cfg(unix)]
mod trial;

fn main() {
    #[cfg(unix)]
    match &std::env::args().skip(1).collect::<Vec<_>>()[..] {
        [mode, id, folder, routes @ ..] if mode == "node" => {
            node::run(id.parse().unwrap(), folder.as_ref(), routes).unwrap();
        }
        // A busy loop, which ends even if the test is killed.
        [mode] if mode == "spin" => {
            let begun = std::time::Instant::now();
            while begun.elapsed().as_secs() < 20 {}
        }
        _ => trial::run(),
    }
}
