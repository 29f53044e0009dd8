//! A cluster of `Engine`, which also deduplicates writes, keeps their responses and runs the timers.

use std::mem::take;

use raftbare::NodeId;
use raftbare::replica::Stored;
use raftbare_service::engine::{Done, Engine, Job, Options, Output};
use raftbare_service::{Context, FormatError, RawMachine};

use crate::cluster::{Cluster, Commands, Counts, Machine, NODES};
use crate::io::{IDS, Io, LEADER, Payload, configure};

/// The default heartbeat interval.
const HEARTBEAT_MS: u64 = 50;

impl RawMachine for Machine {
    fn apply_raw(
        &mut self,
        command: &[u8],
        _: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        self.apply(command);
        answer.push(1);
        Ok(())
    }

    /// No contender stores its state when it compacts its log.
    fn save(&self, _: &mut Vec<u8>) -> Result<(), FormatError> {
        Ok(())
    }

    fn load(&mut self, _: &[u8]) -> Result<(), FormatError> {
        panic!("a follower has fallen behind")
    }
}

struct Engines {
    nodes: [Engine<Machine, Payload>; NODES],
    io: Io,
    now_ms: u64,
}

pub(crate) fn start() -> Box<dyn Cluster> {
    let node = |id: NodeId| {
        let mut options = Options::new(id.get());
        configure(&mut options.driver.replica);
        // Only the number of entries triggers a compaction, as for the other contenders.
        options.driver.snapshot_bytes = Some(1 << 30);
        Engine::restart(id, Machine::default(), options, Stored::default(), 0)
            .expect("an empty store")
    };
    let mut cluster = Engines {
        nodes: IDS.map(node),
        io: Io::default(),
        now_ms: 0,
    };
    cluster.nodes[LEADER].bootstrap(&IDS);
    cluster.settle();
    Box::new(cluster)
}

impl Engines {
    fn turn(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        loop {
            let outcome = node.outputs(self.now_ms, |output| match output {
                Output::Send(to, packet) => self.io.send(index, to, |it| packet.encode(it)),
                Output::Answer(_, answer) => self.io.counts.responses += u64::from(answer.is_ok()),
            });
            outcome.expect("a running node");
            while let Some(job) = node.next_job() {
                node.finish(match job {
                    Job::Store(batch) => {
                        self.io.store(&batch);
                        Done::Stored(batch)
                    }
                    Job::Save(mut snapshot, bytes) => {
                        snapshot.set_checksum(bytes.len() as u64, 0);
                        Done::Saved(snapshot)
                    }
                    _ => panic!("a job that no steady state has"),
                });
            }
            if node.deadline(self.now_ms) > self.now_ms {
                return;
            }
        }
    }

    fn settle(&mut self) {
        self.turn(LEADER);
        while self.io.deliver(|frame| {
            self.nodes[frame.to].receive(IDS[frame.from], &frame.bytes, self.now_ms);
        }) {
            for index in 0..NODES {
                if take(&mut self.io.has_input[index]) {
                    self.turn(index);
                }
            }
        }
    }
}

impl Cluster for Engines {
    fn write(&mut self, commands: &mut Commands, count: u64) {
        for _ in 0..count {
            self.nodes[LEADER]
                .write(commands.next().into(), self.now_ms)
                .expect("room in the queue");
        }
        self.settle();
    }

    fn read(&mut self, count: u64) {
        for _ in 0..count {
            self.nodes[LEADER]
                .read(self.now_ms)
                .expect("room in the queue");
        }
        self.settle();
    }

    fn heartbeat(&mut self) {
        self.now_ms += HEARTBEAT_MS;
        self.settle();
    }

    fn machine(&self, node: usize) -> &Machine {
        self.nodes[node].machine()
    }

    fn counts(&self) -> Counts {
        self.io.counts
    }
}
