//! Runs equal work on `Replica`, `Engine` and other consensus libraries, for callgrind: see `cargo xtask bench`.
//!
//! Each case calls [`workload::measured`] once, and prints its library, its workload and its number of requests. An argument
//! selects the cases whose line contains it.

mod cluster;
mod engine;
mod io;
#[cfg(feature = "peers")]
mod omni_paxos;
#[cfg(feature = "peers")]
mod raft_rs;
mod replica;
mod workload;

use cluster::Cluster;
use workload::{Request, WORKLOADS, Workload};

/// One way to use a library. If a library has several, its cheapest one counts for each workload.
struct Contender {
    library: &'static str,
    /// Whether the library can track many reads that share one round of messages.
    tracks_reads: bool,
    start: fn(&Workload) -> Box<dyn Cluster>,
}

const CONTENDERS: &[Contender] = &[
    Contender {
        library: "Replica",
        tracks_reads: true,
        start: replica::start,
    },
    Contender {
        library: "Engine",
        tracks_reads: true,
        start: |_| engine::start(),
    },
    #[cfg(feature = "peers")]
    Contender {
        library: "raft-rs 0.7.0",
        tracks_reads: false,
        start: |_| raft_rs::start(raft_rs::Decoding::Copy),
    },
    #[cfg(feature = "peers")]
    Contender {
        library: "raft-rs 0.7.0",
        tracks_reads: false,
        start: |_| raft_rs::start(raft_rs::Decoding::ZeroCopy),
    },
    #[cfg(feature = "peers")]
    Contender {
        library: "OmniPaxos 0.2.4",
        tracks_reads: false,
        start: omni_paxos::start,
    },
];

fn main() {
    let filter = std::env::args().nth(1).unwrap_or_default();
    for workload in &WORKLOADS {
        for contender in CONTENDERS {
            let requests = workload.measured_requests();
            let line = format!("{}\t{}\t{requests}", contender.library, workload.name);
            let is_supported = (contender.tracks_reads || workload.request != Request::TrackedRead)
                && (contender.library == "Replica" || !workload.has_default_options);
            if is_supported && line.contains(&filter) {
                println!("{line}");
                workload.run((contender.start)(workload).as_mut());
            }
        }
    }
}
