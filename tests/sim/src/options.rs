//! The faults of a simulation, and how often they occur.

use raftbare::{NodeOptions, StableLeadership};

use crate::random::Random;

/// The probabilities (per mille), counts and times (microseconds) of a simulation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// The number of servers, including those that are not members.
    pub servers: u64,
    /// The number of voters in the initial cluster.
    pub voters: u64,
    /// The probability that a message is lost.
    pub loss: u64,
    /// The probability that a message is duplicated.
    pub duplication: u64,
    /// The probability that the entries of a call are truncated.
    pub truncation: u64,
    /// The maximum latency of a message.
    pub delay_us: u64,
    /// The probability that a message takes up to a hundred times as long, which reorders messages.
    pub straggling: u64,
    /// The probability that a node gets further inputs before all its actions are executed.
    pub partial_drain: u64,
    /// The probability that a server crashes before an action.
    pub crash_in_drain: u64,
    /// The mean time between two faults; 0 for none.
    pub fault_every_us: u64,
    /// The mean time between two inputs of clients; 0 for none.
    pub client_every_us: u64,
    /// The maximum number of commands in a burst of a client.
    pub burst: u64,
    /// Whether faults include membership changes.
    pub membership: bool,
    /// Whether faults include snapshots.
    pub snapshots: bool,
    /// The probability that a fault starts or aborts a leadership transfer.
    pub transfers: u64,
}

impl Options {
    /// The interval of a leader's heartbeats.
    pub const HEARTBEAT_US: u64 = 50_000;
    /// The shortest election timeout of a follower; the longest is twice that.
    pub const ELECTION_TIMEOUT_US: u64 = 300_000;
    /// How long a healed cluster may take to converge: ten of the longest election timeouts.
    pub const LIVE_WITHIN_US: u64 = 10 * 2 * Self::ELECTION_TIMEOUT_US;

    /// The names of the faults that can be switched off.
    pub const TROUBLES: &[&str] = &[
        "loss",
        "duplication",
        "truncation",
        "straggling",
        "partial-drain",
        "crash-in-drain",
        "faults",
        "membership",
        "snapshots",
        "transfers",
    ];

    /// Switches off one of the [`TROUBLES`](Self::TROUBLES). Returns whether there is one with this name.
    pub fn switch_off(&mut self, fault: &str) -> bool {
        match fault {
            "loss" => self.loss = 0,
            "duplication" => self.duplication = 0,
            "truncation" => self.truncation = 0,
            "straggling" => self.straggling = 0,
            "partial-drain" => self.partial_drain = 0,
            "crash-in-drain" => self.crash_in_drain = 0,
            "faults" => self.fault_every_us = 0,
            "membership" => self.membership = false,
            "snapshots" => self.snapshots = false,
            "transfers" => self.transfers = 0,
            _ => return false,
        }
        true
    }

    /// Options for a fault-free run.
    #[must_use]
    pub const fn calm(servers: u64, voters: u64) -> Self {
        Self {
            servers,
            voters,
            loss: 0,
            duplication: 0,
            truncation: 0,
            delay_us: 2_000,
            straggling: 0,
            partial_drain: 0,
            crash_in_drain: 0,
            fault_every_us: 0,
            client_every_us: 10_000,
            burst: 3,
            membership: false,
            snapshots: false,
            transfers: 0,
        }
    }

    /// Faults that lead to figure 8: leaders of five voters send only some of their entries before they crash. Random
    /// faults hardly ever cause this.
    #[must_use]
    pub const fn figure_8(servers: u64) -> Self {
        let mut options = Self::calm(servers, servers);
        options.truncation = 700;
        options.loss = 500;
        options.crash_in_drain = 30;
        options.fault_every_us = 100_000;
        options.client_every_us = 300_000;
        options.burst = 1;
        options
    }

    /// Options for a random mixture of faults.
    #[must_use]
    pub fn with_random_faults(random: &mut Random) -> Self {
        // Swarm testing: each run omits some kinds of faults, so that they do not mask the other kinds.
        let mut rate_or_zero = |per_mille: u64, max: u64| {
            if random.chance(per_mille) {
                random.between(1, max)
            } else {
                0
            }
        };
        let loss = rate_or_zero(600, 200);
        let duplication = rate_or_zero(500, 200);
        let truncation = rate_or_zero(300, 200);
        let straggling = rate_or_zero(500, 150);
        let partial_drain = rate_or_zero(600, 400);
        let crash_in_drain = rate_or_zero(500, 10);
        let is_fast_network = rate_or_zero(500, 1) == 1;
        let voters = random.between(1, 5);
        Self {
            servers: voters + random.below(3),
            voters,
            loss,
            duplication,
            truncation,
            delay_us: if is_fast_network {
                2_000
            } else {
                random.between(5_000, 100_000)
            },
            straggling,
            partial_drain,
            crash_in_drain,
            fault_every_us: random.between(20_000, 400_000),
            client_every_us: random.between(2_000, 60_000),
            burst: random.between(1, 6),
            membership: random.chance(600),
            snapshots: random.chance(600),
            transfers: 0,
        }
    }

    /// The same with leadership transfers, and with random node options.
    #[must_use]
    pub fn with_random_faults_and_nodes(random: &mut Random) -> (Self, NodeOptions) {
        let mut options = Self::with_random_faults(random);
        options.transfers = random.between(0, 400);
        let mut nodes = NodeOptions::default();
        let silent_timeouts = random.between(2, 8) as u8;
        nodes.stable_leadership = random
            .chance(500)
            .then_some(StableLeadership { silent_timeouts });
        nodes.transfer_timeouts = random.between(1, 8) as u8;
        nodes.refuses_lost_tail = random.chance(700);
        nodes.events = random.chance(700);
        (options, nodes)
    }
}
