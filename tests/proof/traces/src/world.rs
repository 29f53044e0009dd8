//! The cluster of a seed: the kind of its servers, its storage, its witnesses and its faults.
//!
//! No simulation here loses stored data, recovers a cluster by force, or bootstraps with different voters. The model excludes
//! those.

use std::cell::RefCell;
use std::rc::Rc;

use raftbare::NodeId;
use raftbare_sim::async_storage::AsyncStorageServer;
use raftbare_sim::options::Options;
use raftbare_sim::random::{Random, mix};
use raftbare_sim::replica::{Manner, ReplicaServer};
use raftbare_sim::simulation::Simulation;
use raftbare_sim::violation::Violation;

use crate::recorded::{Machine, Recorded, WitnessSettings};
use crate::recorder::Recorder;
use crate::server::{NodeServer, Server};
use crate::step::Trace;
use crate::witness::WitnessMachine;

/// A cluster can become idle for good, so a run ends after this many events of the simulator for each step that it should have.
const MAX_EVENTS_PER_STEP: usize = 100;

#[derive(Debug)]
struct World {
    seed: u64,
    options: Options,
    witnesses: WitnessSettings,
    takes_liberties: bool,
    /// The probability per mille that a write of a leader stalls.
    stalls: u64,
}

/// Simulates the cluster of this seed for about `steps` steps. Any eight successive seeds have each combination of `Node` or
/// `Replica`, with or without witnesses, and synchronous or asynchronous storage.
///
/// If `is_checked`, a violation that the simulator finds ends the run.
pub(crate) fn run(seed: u64, steps: usize, is_checked: bool) -> Result<Trace, Violation> {
    let [has_replicas, has_witnesses, is_asynchronous] = [1, 2, 4].map(|bit| seed & bit != 0);
    let random = &mut Random::new(mix(seed));
    let (mut options, mut node_options) = Options::with_random_faults_and_nodes(random);
    // The checker's time grows with the length of the logs, and elections matter more than commands.
    options.client_every_us = options.client_every_us.max(10_000);
    if !has_witnesses && random.chance(200) {
        options = Options::figure_8(random.between(3, 5));
    }
    let witnesses = witness_settings(has_witnesses, &mut options, random);
    let world = World {
        seed,
        options,
        witnesses,
        takes_liberties: random.chance(400),
        // Only with asynchronous storage can a leader commit and read ahead of its own disk.
        stalls: match is_asynchronous {
            true => random.below(2) * 200,
            false => 0,
        },
    };
    // In a quarter of the clusters, the servers have three election priorities.
    let has_priorities = random.chance(250);
    let campaign_delay = |id: NodeId| u8::from(has_priorities) * (id.get() % 3) as u8;
    if has_replicas {
        let mut manner = Manner::drawn(random);
        manner.options.node.asynchronous_storage = is_asynchronous;
        let start = |id| {
            let mut manner = manner.clone();
            manner.options.node.campaign_delay = campaign_delay(id);
            ReplicaServer::<Vec<u8>>::new(id, manner, seed, None)
        };
        world.run(start, steps, is_checked)
    } else {
        node_options.asynchronous_storage = is_asynchronous;
        let start = |id| {
            let mut options = node_options;
            options.campaign_delay = campaign_delay(id);
            NodeServer::new(AsyncStorageServer::new(id, seed, options, None))
        };
        world.run(start, steps, is_checked)
    }
}

/// Makes the last voters witnesses: mostly one beside two servers, and sometimes two beside three.
fn witness_settings(
    has_witnesses: bool,
    options: &mut Options,
    random: &mut Random,
) -> WitnessSettings {
    let mut ids = Vec::new();
    if has_witnesses {
        let count = if random.chance(800) { 1 } else { 2 };
        options.voters = 2 * count + 1;
        options.servers = options.voters + random.below(2);
        ids.extend((count + 2..=options.voters).map(NodeId::new));
        // A grant needs a leader that stays alone for several heartbeats.
        options.fault_every_us *= random.between(1, 4);
    }
    let mut settings = WitnessSettings {
        ids,
        patience: random.below(4) as u8,
        limits: random.below(2) * 100,
        probes: random.below(2) * 200,
        renewals: random.below(2) * 50,
    };
    // A leader needs a position again that it has sent before if that call is lost, and its limit falls and rises.
    if has_witnesses && random.chance(150) {
        options.loss = 300;
        settings.limits = 900;
    }
    settings
}

impl World {
    fn run<S: Server>(
        self,
        start: impl Fn(NodeId) -> S,
        steps: usize,
        is_checked: bool,
    ) -> Result<Trace, Violation> {
        let initial_voters = (1..=self.options.voters).map(NodeId::new).collect();
        let recorder = Rc::new(RefCell::new(Recorder::new(self.witnesses.ids.clone())));
        let mut simulation = Simulation::with_integration(self.seed, self.options, |id| {
            let machine = match self.witnesses.ids.contains(&id) {
                true => Machine::Witness(Box::new(WitnessMachine::new(id))),
                false => Machine::Server(start(id)),
            };
            let random = Random::new(mix(self.seed) ^ id.get());
            Recorded::new(
                id,
                machine,
                self.witnesses.clone(),
                self.stalls,
                random,
                recorder.clone(),
            )
        });
        if self.takes_liberties {
            simulation.take_liberties();
        }
        for _ in 0..steps.saturating_mul(MAX_EVENTS_PER_STEP) {
            if recorder.borrow().len() >= steps {
                break;
            }
            let verdict = simulation.step();
            if is_checked {
                verdict?;
            }
        }
        Ok(recorder.take().finish(initial_voters))
    }
}
