//! Simulations that stress replicas: [`HeavyWorld`].

use raftbare::replica::ReplicaOptions;

use super::flaw::ReplicaFlaw;
use super::{Command, Manner, ReplicaServer};
use crate::hardware::Hardware;
use crate::options::Options;
use crate::random::{Random, mix};
use crate::simulation::Simulation;

/// A stress test: a simulation with large snapshots on slow links, disks that are temporarily slow, and servers in a reset loop.
///
/// ```
/// use raftbare_sim::replica::HeavyWorld;
///
/// let mut world = HeavyWorld::of_seed(42).start::<Vec<u8>>(42, None);
/// world.run(1_000).expect("no guarantee is broken");
/// ```
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct HeavyWorld {
    /// The faults, and how often they occur.
    pub options: Options,
    /// The bandwidth of the links, and the long-lasting faults.
    pub hardware: Hardware,
    /// The settings of its replicas and their disks.
    pub manner: Manner,
    /// The minimum length of a snapshot.
    pub state_bytes: usize,
}

impl HeavyWorld {
    /// Returns the configuration for this seed. Links carry 100 kB/s to 100 MB/s. A snapshot needs up to 5 seconds on
    /// them, and with a few seeds up to 30 seconds for up to 30 MB.
    #[must_use]
    pub fn of_seed(seed: u64) -> Self {
        let random = &mut Random::new(mix(seed));
        let bandwidths = [100_000, 300_000, 1_000_000, 10_000_000, 100_000_000];
        let hardware = Hardware {
            bytes_per_s: random.pick(&bandwidths).copied().unwrap_or(0),
            lasting_faults: 300,
        };
        let (transfer_ms, max_state_bytes) = if random.chance(50) {
            (30_000, 30_000_000)
        } else {
            (random.between(100, 5_000), 600_000)
        };
        let state_bytes = hardware.bytes_per_s / 1_000 * transfer_ms;
        Self {
            options: options(random),
            hardware,
            manner: settings(seed, hardware.bytes_per_s, random),
            state_bytes: state_bytes.min(max_state_bytes) as usize,
        }
    }

    /// Starts the simulation. The same seed gives the same run.
    #[must_use]
    pub fn start<P: Command>(
        &self,
        seed: u64,
        flaw: Option<ReplicaFlaw>,
    ) -> Simulation<ReplicaServer<P>> {
        let options = self.options.clone();
        let settings = self.manner.clone();
        let mut world =
            super::world_with_state_bytes(seed, options, settings, self.state_bytes, flaw);
        world.set_hardware(self.hardware);
        world
    }

    /// Returns the time in which the cluster must converge after all faults have ended. It is longer than in other
    /// simulations, because a snapshot transfer can come first.
    #[must_use]
    pub fn live_within_us(&self) -> u64 {
        let transfer_us = self.state_bytes as u64 * 1_000_000 / self.hardware.bytes_per_s.max(1);
        Options::LIVE_WITHIN_US + 3 * transfer_us
    }
}

fn options(random: &mut Random) -> Options {
    let mut one_of = |values: &[u64]| random.pick(values).copied().unwrap_or(0);
    let voters = one_of(&[3, 3, 3, 5]);
    let mut options = Options::calm(voters + one_of(&[0, 1, 2]), voters);
    options.loss = one_of(&[0, 0, 10, 100]);
    options.duplication = one_of(&[0, 0, 10]);
    options.straggling = one_of(&[0, 0, 5]);
    options.delay_us = one_of(&[2_000, 20_000, 100_000]);
    options.fault_every_us = random.between(300_000, 3_000_000);
    options.client_every_us = random.between(20_000, 100_000);
    options.burst = random.between(1, 4);
    options.membership = random.chance(300);
    options.snapshots = random.chance(300);
    options
}

/// The limits that a user would choose for such links, and a disk that needs some time for each step.
fn settings(seed: u64, bytes_per_s: u64, random: &mut Random) -> Manner {
    // A link carries the longest packets in 10 to 50 ms.
    let packet_bytes = (bytes_per_s / random.between(20, 100)) as usize;
    let mut options = ReplicaOptions::default();
    options.chunk_bytes = packet_bytes.clamp(1_000, 1 << 18);
    options.max_call_bytes = packet_bytes.clamp(1_000, 1 << 15);
    options.limits.bytes = options.limits.bytes.max(options.chunk_bytes + 1_000);
    options.snapshot_after = random.between(10, 200);
    if random.chance(500) {
        // The leader must repeat a lost chunk, because the transfer never times out and restarts.
        options.transfer_timeouts = u32::MAX;
    }
    if random.chance(300) {
        options.max_uncommitted = random.between(50, 200);
        let rest = random.between(1, options.snapshot_after);
        options.max_log = options.snapshot_after + options.max_uncommitted + rest;
    }
    options.keep_bytes = match random.below(5) {
        0 => options.keep_bytes,
        1 => random.between(1_000, 20_000) as usize,
        _ => 0,
    };
    let mut settings = Manner::of_seed(seed);
    options.node = settings.options.node;
    // Otherwise, removed nodes can force elections until a follower has its snapshot.
    options.node.stable_leadership.get_or_insert_default();
    settings.options = options;
    settings.slow = 1_000;
    settings.damage = 0;
    settings
}
