//! Incidents in simulated clusters: the nodes must name the cause of each change of the leader, and each lasting trouble.
//!
//! `cargo test -p raftbare-sim --test engine incidents:: -- --nocapture` prints the table of causes and hits.

mod causes;
mod cluster;
mod control_plane;
mod regions;
mod stores;
mod troubles;
