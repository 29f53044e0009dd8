//! [`Diary`]: a state machine that records times, and a cluster of it without faults.

use raftbare_service::engine::{NodeInfo, RequestId};
use raftbare_service::{Context, StateMachine};
use raftbare_sim::service::cluster::{self, Config};
use serde::{Deserialize, Serialize};

/// Remembers when it was called, and wakes every second.
#[derive(Default, Debug, Serialize, Deserialize)]
pub(crate) struct Diary {
    pub(crate) commands: Vec<(u64, u64)>,
    pub(crate) wakes: Vec<(u64, u64)>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Command {
    Note,
    Long(String),
}

impl StateMachine for Diary {
    type Command = Command;
    type Answer = u64;

    fn apply(&mut self, _: Command, context: &Context) -> u64 {
        self.commands.push((context.index, context.time_ms));
        context.time_ms
    }

    fn wakes_at(&self) -> Option<u64> {
        Some((self.wakes.len() as u64 + 1) * 1_000)
    }

    fn wake(&mut self, context: &Context) {
        self.wakes.push((context.index, context.time_ms));
    }
}

pub(crate) type Cluster = cluster::Cluster<Diary>;

/// Nodes 1 to 3, led by node 1.
pub(crate) fn three_nodes() -> Cluster {
    three_nodes_with(|_, _| ())
}

/// The same, with settings that depend on the node ID.
pub(crate) fn three_nodes_with(tune: impl Fn(u64, &mut Config)) -> Cluster {
    let mut cluster = Cluster::new(1, Config::with_stable_leadership());
    cluster.config.options.set_max_command(1 << 15);
    for id in 1..=3 {
        let config = &mut cluster.host(id).config;
        config.options.about = Some(node_info(id));
        tune(id, config);
    }
    cluster.bootstrap(&[1, 2, 3]);
    cluster.pass(500);
    cluster
}

pub(crate) fn node_info(id: u64) -> NodeInfo {
    NodeInfo {
        address: format!("node-{id}"),
        store: 100 + id,
    }
}

pub(crate) fn note(cluster: &mut Cluster, id: u64) -> RequestId {
    let request = cluster.call(id, |it, now_ms| it.write_command(&Command::Note, now_ms));
    request.expect("there is room")
}
