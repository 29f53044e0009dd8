//! Chaos tests: a cluster of real processes stays consistent under random faults, and any connected majority makes progress.
//!
//! While clients write and the membership changes, a run kills processes, suspends them, partitions the network and changes
//! addresses. Then it connects only a bare majority, which must commit. At last, the clients check the responses that they have got,
//! and all voters must agree.
//!
//! `cargo xtask chaos` runs longer, and with other seeds. A seed selects the faults, but not the scheduling of the processes.
#![cfg(unix)]

mod jobs;
mod nodes;
mod pairs;
mod program;
#[path = "../../../server/examples/jobs/queue.rs"]
mod queue;
mod service;
mod sightings;
#[path = "../../../server/examples/jobs/tables.rs"]
mod tables;
mod witness;

use std::collections::BTreeMap;
use std::iter::repeat_n;
use std::ops::Range;
use std::time::{Duration, Instant};

use raftbare_kit::Link;
use raftbare_kit::process::{Signal, child_settings};
use raftbare_kit::wait::{self, TIMEOUT};
use raftbare_kv::pairs::Pairs;
use raftbare_server::sqlite::Sqlite;
use raftbare_sim::random::Random;
use tokio::time::sleep;

use nodes::Nodes;
use program::{Load, Program};
use service::Plain;
use tables::JobTables;

/// What a run must cover. It injects faults until it has reached both the duration and all counts.
#[derive(Clone, Copy)]
struct Coverage {
    seconds: u64,
    /// The minimum count of each event. A node has "loaded states" when it installs a snapshot or fetches a database.
    events: &'static [(&'static str, usize)],
}

const FULL: Coverage = Coverage {
    seconds: 45,
    events: &[
        ("kills", 50),
        ("stops", 2),
        ("cuts in both directions", 1),
        ("cuts in one direction", 2),
        ("moves", 2),
        ("additions", 2),
        ("removals", 1),
        ("loaded states", 3),
    ],
};
/// This needs no cuts in both directions, because every run ends with some.
const EACH_FAULT: Coverage = Coverage {
    seconds: 0,
    events: &[
        ("kills", 15),
        ("stops", 1),
        ("cuts in one direction", 1),
        ("moves", 1),
        ("additions", 1),
        ("removals", 1),
        ("loaded states", 1),
    ],
};
const BRIEF: Coverage = Coverage {
    seconds: 0,
    events: &[("kills", 6), ("additions", 1), ("loaded states", 1)],
};

#[derive(Clone, Copy)]
enum Fault {
    KillOne,
    KillTwo,
    KillAll,
    /// Suspends a process with `SIGSTOP`. It resumes with a stale view of the cluster, perhaps as a deposed leader.
    Stop,
    /// Restarts a node at another address.
    Move,
    Partition,
}

/// The relative frequency of each fault.
const FAULT_WEIGHTS: [(Fault, usize); 6] = [
    (Fault::KillOne, 4),
    (Fault::KillTwo, 2),
    (Fault::KillAll, 1),
    (Fault::Stop, 2),
    (Fault::Move, 1),
    (Fault::Partition, 3),
];

/// The links that a partition cuts.
#[derive(Clone, Copy)]
enum Partition {
    FromNode,
    ToNode,
    AroundNode,
    AroundPair,
}

const PARTITIONS: [Partition; 4] = [
    Partition::FromNode,
    Partition::ToNode,
    Partition::AroundNode,
    Partition::AroundPair,
];

/// How long killed nodes stay down.
const DOWN_MS: Range<u64> = 0..500;
/// How long a process stays suspended.
const STOP_MS: Range<u64> = 200..2_000;
/// How long a partition lasts at least.
const PARTITION_MS: Range<u64> = 500..2_000;
const BETWEEN_FAULTS_MS: Range<u64> = 200..1_000;
/// How long a node is isolated before the final power failure.
const LAG_MS: Range<u64> = 1_000..8_000;

/// After one in this many faults, all partitions end.
const HEAL_ONE_IN: u64 = 2;
/// One in this many partitions stalls its connections instead of closing them.
const STALL_ONE_IN: u64 = 3;
/// The chance that the final power failure hits a node.
const POWER_FAILURE_PER_MILLE: u64 = 750;
/// The bound of the random number with which a [`Program`] selects a membership change.
const CHANGE_CHOICES: u64 = 1 << 20;
/// After this many faults, a membership change may finish without further faults. The transfer of a large state needs that.
const MAX_FAULTS_PER_CHANGE: usize = 15;
/// Each poll of a membership change can send a request, so this limits their rate.
const CHANGE_POLL_INTERVAL: Duration = Duration::from_millis(300);
/// How long a run may exceed its duration to reach the counts of its [`Coverage`].
const MAX_OVERTIME: Duration = TIMEOUT.saturating_mul(5);
const DEFAULT_SEED: u64 = 1;
const SECONDS_PER_MINUTE: u64 = 60;

#[tokio::test]
async fn a_service_survives_random_faults() {
    match child_settings() {
        Some(settings) => service::run_node::<Pairs>(settings).await,
        None => run(Plain::<Pairs>::new(None), full_or(EACH_FAULT)).await,
    }
}

#[tokio::test]
async fn the_job_queue_on_sqlite_survives_random_faults() {
    if let Some(settings) = child_settings() {
        return service::run_node::<Sqlite<JobTables>>(settings).await;
    }
    let backup = std::env::var_os(jobs::BACKUP).map(Into::into);
    let program = Plain::<Sqlite<JobTables>>::new(backup);
    run(program, full_or(BRIEF)).await;
}

#[tokio::test]
async fn a_cluster_with_a_witness_survives_random_faults() {
    let seed = env_number("RAFTBARE_SEED", DEFAULT_SEED);
    let length = Duration::from_secs(env_number("RAFTBARE_CHAOS_SECONDS", 0));
    tokio::join!(
        witness::run(witness::Fault::Kill, seed, length),
        witness::run(witness::Fault::Pause, seed.wrapping_add(1), length)
    );
}

/// Returns [`FULL`] in a long run.
fn full_or(short: Coverage) -> Coverage {
    let is_set = |variable| std::env::var_os(variable).is_some();
    let is_long = is_set("RAFTBARE_LONG") || is_set("RAFTBARE_CHAOS_SECONDS");
    if is_long { FULL } else { short }
}

fn env_number(variable: &str, default: u64) -> u64 {
    std::env::var(variable).map_or(default, |value| value.parse().expect("a number"))
}

async fn run<P: Program>(program: P, coverage: Coverage) {
    let seed = env_number("RAFTBARE_SEED", DEFAULT_SEED);
    let seconds = env_number("RAFTBARE_CHAOS_SECONDS", coverage.seconds);
    println!("{}: seed {seed}", P::NAME);
    let chaos = Chaos {
        program,
        nodes: Nodes::new(P::NODES),
        random: Random::new(seed),
        counts: BTreeMap::new(),
        faults_during_change: 0,
    };
    chaos
        .run(Duration::from_secs(seconds), coverage.events)
        .await;
}

struct Chaos<P> {
    program: P,
    nodes: Nodes,
    random: Random,
    /// How often each event of a [`Coverage`] has happened.
    counts: BTreeMap<&'static str, usize>,
    /// The number of faults since the current membership change began.
    faults_during_change: usize,
}

impl<P: Program> Chaos<P> {
    async fn run(mut self, length: Duration, required: &[(&str, usize)]) {
        self.start(&self.nodes.ids());
        let mut clients = P::Load::prepare(self.nodes.addresses()).await;
        self.program.expect_agreement(&mut self.nodes).await;
        clients.start(&mut self.random);
        let begun = Instant::now();
        let mut minutes = 0;
        while begun.elapsed() < length || !self.has_covered(required) {
            assert!(
                begun.elapsed() < length + MAX_OVERTIME,
                "the run has not reached the counts {required:?}: {:?}",
                self.counts
            );
            self.inject_fault().await;
            if begun.elapsed().as_secs() / SECONDS_PER_MINUTE > minutes {
                minutes += 1;
                println!(
                    "{}, {minutes} min: {:?}; {}",
                    P::NAME,
                    self.counts,
                    clients.counts()
                );
            }
        }
        for _ in 0..=length.as_secs() / SECONDS_PER_MINUTE {
            self.expect_majority_to_commit().await;
        }
        let seen = clients.end().await;
        self.program.expect_agreement(&mut self.nodes).await;
        println!(
            "{}, {} s: {:?}; {seen}",
            P::NAME,
            begun.elapsed().as_secs(),
            self.counts
        );
    }

    fn has_covered(&mut self, required: &[(&str, usize)]) -> bool {
        self.counts
            .insert("loaded states", self.nodes.count_in_logs(P::LOADED));
        required
            .iter()
            .all(|(event, minimum)| self.counts.get(event) >= Some(minimum))
    }

    fn count(&mut self, event: &'static str) {
        *self.counts.entry(event).or_default() += 1;
    }

    /// Injects one random fault during a membership change. All processes run again afterwards, but partitions can remain.
    async fn inject_fault(&mut self) {
        let choice = self.random.below(CHANGE_CHOICES);
        self.faults_during_change += 1;
        if self.faults_during_change > MAX_FAULTS_PER_CHANGE {
            self.heal().await;
        }
        if !self.is_changing().await {
            self.faults_during_change = 0;
            self.program.begin_change(&mut self.nodes, choice);
        }
        let ids = self.nodes.ids();
        let index = usize::try_from(self.random.below(ids.len() as u64)).unwrap();
        let victim = ids[index];
        let next = ids[(index + 1) % ids.len()];
        match self.pick_fault() {
            Fault::KillOne => self.restart(&[victim], None).await,
            Fault::KillTwo => self.restart(&[victim, next], None).await,
            Fault::KillAll => self.restart(&ids, None).await,
            Fault::Stop => {
                self.nodes.processes[victim].signal(Signal::STOP);
                self.pause(STOP_MS).await;
                self.nodes.processes[victim].signal(Signal::CONT);
                self.count("stops");
            }
            Fault::Move => {
                // The oldest node never moves, so that the others always know one address.
                let moved = victim.max(ids[1]);
                self.restart(&[moved], Some(moved)).await;
            }
            Fault::Partition => self.partition(victim, next).await,
        }
        self.pause(BETWEEN_FAULTS_MS).await;
        if self.one_in(HEAL_ONE_IN) {
            self.nodes.set_links(Link::Open, |_, _| true);
        }
    }

    fn pick_fault(&mut self) -> Fault {
        let weights = FAULT_WEIGHTS.into_iter();
        let faults: Vec<_> = weights
            .flat_map(|(fault, weight)| repeat_n(fault, weight))
            .collect();
        *self.random.pick(&faults).unwrap()
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.random.below(count) == 0
    }

    /// Continues the membership change. Returns whether it is still in progress.
    async fn is_changing(&mut self) -> bool {
        if let Some(made) = self.program.continue_change(&mut self.nodes).await {
            self.count(made);
        }
        self.program.is_changing()
    }

    /// Kills nodes, all at the same time, and starts them again. The node `moved` gets a new address.
    async fn restart(&mut self, ids: &[u64], moved: Option<u64>) {
        let killed = self.nodes.kill(ids).await;
        killed.iter().for_each(|_| self.count("kills"));
        if let Some(id) = moved {
            self.nodes.give_address(id);
            self.count("moves");
        }
        self.pause(DOWN_MS).await;
        self.start(&killed);
    }

    fn start(&mut self, ids: &[u64]) {
        for &id in ids {
            self.program.start(&mut self.nodes, id);
        }
    }

    /// Cuts links of the node `id`, or of the pair `id` and `other`. The links stay cut after this returns.
    async fn partition(&mut self, id: u64, other: u64) {
        let link = if self.one_in(STALL_ONE_IN) {
            Link::Stalled
        } else {
            Link::Cut
        };
        let partition = *self.random.pick(&PARTITIONS).unwrap();
        let is_in_pair = |node| node == id || node == other;
        self.nodes.set_links(link, |from, to| match partition {
            Partition::FromNode => from == id,
            Partition::ToNode => to == id,
            Partition::AroundNode => from == id || to == id,
            Partition::AroundPair => is_in_pair(from) != is_in_pair(to),
        });
        self.count(match partition {
            Partition::FromNode | Partition::ToNode => "cuts in one direction",
            Partition::AroundNode | Partition::AroundPair => "cuts in both directions",
        });
        self.pause(PARTITION_MS).await;
    }

    /// Checks liveness: after several faults under load, a bare majority must commit without the other nodes. Then heals all faults.
    async fn expect_majority_to_commit(&mut self) {
        // Only a settled membership tells this test which nodes are a majority.
        self.heal().await;
        let mut voters = self.program.voters(&mut self.nodes).await;
        let ids = self.nodes.ids();

        // One node falls behind, often beyond the log of the leader. Then the power fails, at most nodes or at all.
        let lagging = *self.random.pick(&voters).unwrap();
        self.nodes
            .set_links(Link::Cut, |from, to| from == lagging || to == lagging);
        self.pause(LAG_MS).await;
        let victims = Vec::from_iter(
            ids.iter()
                .copied()
                .filter(|_| self.random.chance(POWER_FAILURE_PER_MILLE)),
        );
        let killed = self.nodes.kill(&victims).await;

        voters.sort_by_cached_key(|_| self.random.next_u64());
        let majority = &voters[..=voters.len() / 2];
        println!(
            "{}: {lagging} lags, {killed:?} are killed, {majority:?} are healed",
            P::NAME
        );
        let is_healed = |id| majority.contains(&id);
        self.nodes
            .set_links(Link::Cut, |from, to| !is_healed(from) || !is_healed(to));
        self.nodes
            .set_links(Link::Open, |from, to| is_healed(from) && is_healed(to));
        let (healed, down): (Vec<_>, Vec<_>) = killed.into_iter().partition(|&id| is_healed(id));
        self.start(&healed);
        self.program.expect_writes(&mut self.nodes, majority).await;
        self.start(&down);
        self.heal().await;
    }

    /// Lets the current faults last for a random time.
    async fn pause(&mut self, range_ms: Range<u64>) {
        let millis = range_ms.start + self.random.below(range_ms.end - range_ms.start);
        sleep(Duration::from_millis(millis)).await;
    }

    /// Ends all partitions, and waits until the membership change has finished.
    async fn heal(&mut self) {
        self.nodes.set_links(Link::Open, |_, _| true);
        let is_done = async || {
            if !self.is_changing().await {
                return Some(());
            }
            sleep(CHANGE_POLL_INTERVAL).await;
            None
        };
        wait::until_some("the membership change ends without faults", is_done).await;
    }
}
