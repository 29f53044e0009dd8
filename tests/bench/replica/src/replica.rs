//! A cluster of `Replica`.

use std::mem::take;

use raftbare::replica::{Output, Replica, ReplicaOptions};

use crate::cluster::{Cluster, Commands, Counts, Machine, NODES};
use crate::io::{IDS, Io, LEADER, Payload, configure};
use crate::workload::Workload;

struct Replicas {
    nodes: [Replica<Payload>; NODES],
    machines: [Machine; NODES],
    io: Io,
}

pub(crate) fn start(workload: &Workload) -> Box<dyn Cluster> {
    let mut options = ReplicaOptions::default();
    if !workload.has_default_options {
        configure(&mut options);
    }
    let mut cluster = Replicas {
        nodes: IDS.map(|id| Replica::start(id, options.clone())),
        machines: Default::default(),
        io: Io::default(),
    };
    cluster.nodes[LEADER].create_cluster(&IDS);
    cluster.settle();
    Box::new(cluster)
}

impl Replicas {
    fn turn(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        if node.wants_snapshot() {
            let snapshot = node.begin_snapshot().expect("a snapshot is due");
            node.finish_snapshot(snapshot);
        }
        while let Some(batch) = node.next_batch() {
            self.io.store(&batch);
            for output in node.persisted(batch) {
                match output {
                    Output::Send(to, envelope) => self.io.send(index, to, |it| envelope.encode(it)),
                    Output::Apply {
                        payload, ticket, ..
                    } => {
                        self.machines[index].apply(payload);
                        self.io.counts.responses += u64::from(ticket.is_some());
                    }
                    Output::ReadReady(_) => self.io.counts.responses += 1,
                    Output::SetTimer(_) | Output::ConfigCommitted { .. } => {}
                    _ => panic!("an output that no steady state has"),
                }
            }
        }
    }

    fn settle(&mut self) {
        self.turn(LEADER);
        while self.io.deliver(|frame| {
            self.nodes[frame.to]
                .receive(&frame.bytes)
                .expect("a valid envelope");
        }) {
            for index in 0..NODES {
                if take(&mut self.io.has_input[index]) {
                    self.turn(index);
                }
            }
        }
    }
}

impl Cluster for Replicas {
    fn write(&mut self, commands: &mut Commands, count: u64) {
        for _ in 0..count {
            self.nodes[LEADER]
                .propose(commands.next().into())
                .expect("a leader");
        }
        self.settle();
    }

    fn read(&mut self, count: u64) {
        for _ in 0..count {
            self.nodes[LEADER].read().expect("a leader");
        }
        self.settle();
    }

    fn heartbeat(&mut self) {
        self.nodes[LEADER].handle_timeout();
        self.settle();
    }

    fn machine(&self, node: usize) -> &Machine {
        &self.machines[node]
    }

    fn counts(&self) -> Counts {
        self.io.counts
    }
}
