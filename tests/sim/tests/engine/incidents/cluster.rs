//! A cluster with the control plane and the timeouts of `raftbare-server`, under a light load.

use raftbare_service::control_plane::{ControlPlane, Timing};
use raftbare_sim::service::cluster::{self, Config, Thread};

use crate::ballast::Ballast;

pub(crate) type Cluster = cluster::Cluster<Ballast>;

/// Returns the settings of a server with this election timeout.
pub(crate) fn config(election_ms: u64) -> Config {
    let mut config = Config {
        is_server: true,
        ..Config::default()
    };
    let timing = Timing::new(election_ms).expect("it is in range");
    timing.configure(&mut config.options);
    config
}

pub(crate) fn control(cluster: &Cluster, id: u64) -> &ControlPlane {
    let process = cluster.running(id).expect("it runs");
    process.control.as_ref().expect("it is a server")
}

/// Returns a cluster that node 1 leads.
pub(crate) fn servers(seed: u64, nodes: u64) -> Cluster {
    let mut cluster = Cluster::new(seed, config(400));
    cluster.network.delay_ms = (1, 3);
    for id in 1..=nodes {
        cluster.host(id).config.disk_ms = cluster.random.between(1, 20);
    }
    cluster.bootstrap(&Vec::from_iter(1..=nodes));
    work(&mut cluster, 1_000);
    cluster
}

/// Lets time pass, in which each leader whose thread runs gets 20 writes a second.
pub(crate) fn work(cluster: &mut Cluster, ms: u64) {
    for _ in 0..ms {
        for id in cluster.tick() {
            let node = cluster.running(id).expect("it runs");
            let leads = node.engine.replica().node().role().is_leader();
            if leads && node.thread == Thread::Runs && cluster.random.chance(20) {
                let _ = cluster.call(id, |it, now_ms| it.write_command(&(), now_ms));
            }
            while cluster.turn(id) {}
        }
    }
    assert!(cluster.stops.is_empty(), "{:?}", cluster.stops);
}
