//! The settings of replicas and their disks in a simulation.

use raftbare::replica::ReplicaOptions;

use crate::random::{Random, mix};

/// The settings of a cluster's replicas: their limits, and the fault model of their disks and runtimes. Probabilities are
/// per mille, and times in microseconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manner {
    /// The limits. They are small, so that a simulation reaches them.
    pub options: ReplicaOptions,
    /// Whether a batch is stored in one transaction. Otherwise it is stored step by step, as the documentation of
    /// [`Batch`](raftbare::replica::Batch) requires.
    pub transactions: bool,
    /// Whether the store is a table, which takes a batch as [`changes`](raftbare::replica::Batch::changes).
    pub is_table: bool,
    /// The probability that a step of the disk takes time.
    pub slow: u64,
    /// The maximum duration of a slow step.
    pub disk_us: u64,
    /// The probability that a batch fails, with an unknown part of it stored.
    pub failure: u64,
    /// Whether the state machine is stored, with its applied index. Otherwise each restart begins from the snapshot.
    pub keeps_state: bool,
    /// The probability that only some outputs are taken.
    pub partial_outputs: u64,
    /// The probability that a snapshot in progress is finished at the next opportunity.
    pub finish: u64,
    /// The probability that a chunk of a snapshot arrives corrupted.
    pub damage: u64,
    /// Frequency of faults that start or abort a leadership transfer.
    pub transfers: u64,
}

impl Manner {
    /// Ends all faults. Slow disks stay slow.
    pub(super) fn disable_faults(&mut self) {
        self.failure = 0;
        self.partial_outputs = 0;
        self.damage = 0;
    }

    /// The settings for this seed.
    #[must_use]
    pub fn of_seed(seed: u64) -> Self {
        Self::drawn(&mut Random::new(mix(!seed)))
    }

    /// Random values, different for each cluster.
    #[must_use]
    pub fn drawn(random: &mut Random) -> Self {
        let mut options = ReplicaOptions::default();
        if random.chance(800) {
            options.max_call_entries = random.between(2, 6) as usize;
            options.max_call_bytes = random.between(22, 80) as usize;
            options.max_calls_in_flight = random.between(1, 4) as usize;
            options.max_uncommitted = random.between(3, 20);
            options.max_waiting = random.between(2, 8) as usize;
        }
        options.chunk_bytes = random.between(5, 30) as usize;
        options.transfer_timeouts = random.between(2, 20) as u32;
        options.snapshot_after = match random.below(4) {
            0 => random.between(1, 5),
            1 => random.between(6, 60),
            _ => u64::MAX,
        };
        let mut this = Self {
            options,
            transactions: random.chance(400),
            is_table: random.chance(500),
            slow: random.pick(&[0, 100, 500, 900]).copied().unwrap_or(0),
            disk_us: random.between(100, 8_000),
            failure: random.pick(&[0, 0, 1]).copied().unwrap_or(0),
            keeps_state: random.chance(500),
            partial_outputs: random.pick(&[0, 0, 30]).copied().unwrap_or(0),
            finish: random.pick(&[1_000, 100]).copied().unwrap_or(1_000),
            damage: random.pick(&[0, 10]).copied().unwrap_or(0),
            transfers: random.pick(&[0, 200]).copied().unwrap_or(0),
        };
        if random.chance(500) {
            this.options.node.stable_leadership = None;
        }
        if random.chance(400) {
            this.options.node.asynchronous_storage = true;
        }
        if random.chance(300) {
            this.options.max_log = this
                .options
                .max_uncommitted
                .saturating_add(random.between(1, 40));
        }
        // Lagging followers need a snapshot in some simulations, and only entries in others.
        this.options.keep_bytes = match random.below(4) {
            0 => this.options.keep_bytes,
            1 => random.between(50, 2_000) as usize,
            _ => 0,
        };
        this
    }
}
