//! Real processes, broken on purpose: killed, stopped, cut off and moved, while members and clients come and go.
//! At the end, a bare majority must commit while the other nodes stay out.
//!
//! `cargo xtask chaos` runs longer, and with other seeds. A seed chooses the faults, but not what the processes do meanwhile.
#![cfg(unix)]

mod jobs;
mod kv;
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

/// A run goes on for some seconds, and then until each of these has happened this often.
type Least = (u64, &'static [(&'static str, usize)]);

const FULL: Least = (
    45,
    &[
        ("kills", 50),
        ("stops", 2),
        ("cuts in both directions", 1),
        ("cuts in one direction", 2),
        ("moves", 2),
        ("additions", 2),
        ("removals", 1),
        ("loaded states", 3),
    ],
);
/// The end of every run cuts links in both directions.
const EACH_FAULT: Least = (
    0,
    &[
        ("kills", 15),
        ("stops", 1),
        ("cuts in one direction", 1),
        ("moves", 1),
        ("additions", 1),
        ("removals", 1),
        ("loaded states", 1),
    ],
);
const BRIEF: Least = (0, &[("kills", 6), ("additions", 1), ("loaded states", 1)]);

/// After this number of troubles, a change of the members can finish in peace. A copy of a large state needs that.
const MAX_CHANGE_AGE: usize = 15;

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
async fn the_key_value_server_survives_random_faults() {
    run(kv::Kv::default(), full_or(EACH_FAULT)).await;
}

#[tokio::test]
async fn a_cluster_with_a_witness_survives_random_faults() {
    let seed = number("RAFTBARE_SEED", 1);
    let length = Duration::from_secs(number("RAFTBARE_CHAOS_SECONDS", 0));
    tokio::join!(
        witness::run(witness::Fault::Kill, seed, length),
        witness::run(witness::Fault::Pause, seed.wrapping_add(1), length)
    );
}

/// Returns [`FULL`] in a long run.
fn full_or(short: Least) -> Least {
    let is_set = |variable| std::env::var_os(variable).is_some();
    let is_long = is_set("RAFTBARE_LONG") || is_set("RAFTBARE_CHAOS_SECONDS");
    if is_long { FULL } else { short }
}

fn number(variable: &str, default: u64) -> u64 {
    std::env::var(variable).map_or(default, |it| it.parse().expect("a number"))
}

async fn run<P: Program>(program: P, (seconds, least): Least) {
    let (seed, seconds) = (
        number("RAFTBARE_SEED", 1),
        number("RAFTBARE_CHAOS_SECONDS", seconds),
    );
    println!("{}: seed {seed}", P::NAME);
    let chaos = Chaos {
        program,
        nodes: Nodes::new(P::NODES),
        random: Random::new(seed),
        counts: BTreeMap::new(),
        change_age: 0,
    };
    chaos.run(Duration::from_secs(seconds), least).await;
}

struct Chaos<P> {
    program: P,
    nodes: Nodes,
    random: Random,
    counts: BTreeMap<&'static str, usize>,
    /// Number of troubles since the present change of the members began.
    change_age: usize,
}

impl<P: Program> Chaos<P> {
    async fn run(mut self, length: Duration, least: &[(&str, usize)]) {
        self.start(&self.nodes.ids());
        let mut clients = P::Load::prepare(self.nodes.addresses()).await;
        self.program.expect_agreement(&mut self.nodes).await;
        clients.start(&mut self.random);
        let (begun, mut minutes) = (Instant::now(), 0);
        while begun.elapsed() < length || !self.is_enough(least) {
            assert!(
                begun.elapsed() < length + 5 * TIMEOUT,
                "too little has succeeded: {:?}",
                self.counts
            );
            self.trouble().await;
            if begun.elapsed().as_secs() / 60 > minutes {
                minutes += 1;
                println!(
                    "{}, {minutes} min: {:?}; {}",
                    P::NAME,
                    self.counts,
                    clients.counts()
                );
            }
        }
        for _ in 0..=length.as_secs() / 60 {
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

    fn is_enough(&mut self, least: &[(&str, usize)]) -> bool {
        self.counts
            .insert("loaded states", self.nodes.count_in_logs(P::LOADED));
        least
            .iter()
            .all(|(what, least)| self.counts.get(what) >= Some(least))
    }

    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    /// Does something bad, and makes most of it good again.
    async fn trouble(&mut self) {
        let choice = self.random.below(1 << 20);
        self.change_age += 1;
        if self.change_age > MAX_CHANGE_AGE {
            self.heal().await;
        }
        if !self.is_changing().await {
            self.change_age = 0;
            self.program.begin_change(&mut self.nodes, choice);
        }
        let ids = self.nodes.ids();
        let place = usize::try_from(self.random.below(ids.len() as u64)).unwrap();
        let (victim, next) = (ids[place], ids[(place + 1) % ids.len()]);
        match self.random.below(13) {
            0..=3 => self.restart(&[victim], None).await,
            4 | 5 => self.restart(&[victim, next], None).await,
            6 => self.restart(&ids, None).await,
            7 | 8 => {
                // Then it goes on with what it believed before.
                self.nodes.processes[victim].signal(Signal::STOP);
                self.pause(200, 2_000).await;
                self.nodes.processes[victim].signal(Signal::CONT);
                self.count("stops");
            }
            // The key-value server has all addresses on its command line.
            9 if P::IS_KV => self.restart(&ids, Some(victim)).await,
            // The oldest node stays, so that the others always know one address.
            9 => {
                self.restart(&[victim.max(ids[1])], Some(victim.max(ids[1])))
                    .await;
            }
            _ => self.partition(victim, next).await,
        }
        self.pause(200, 1_000).await;
        if self.random.below(2) == 0 {
            self.nodes.set_links(Link::Open, |_, _| true);
        }
    }

    /// Continues the change of the members. Returns whether it is still in progress.
    async fn is_changing(&mut self) -> bool {
        if let Some(made) = self.program.continue_change(&mut self.nodes).await {
            self.count(made);
        }
        self.program.is_changing()
    }

    /// Kills nodes, all at the same time, and starts them again. One of them can move meanwhile.
    async fn restart(&mut self, ids: &[u64], moved: Option<u64>) {
        let killed = self.nodes.kill(ids).await;
        killed.iter().for_each(|_| self.count("kills"));
        if let Some(id) = moved {
            self.nodes.give_address(id);
            self.count("moves");
        }
        self.pause(0, 500).await;
        self.start(&killed);
    }

    fn start(&mut self, ids: &[u64]) {
        for &id in ids {
            self.program.start(&mut self.nodes, id);
        }
    }

    /// Cuts some links. Some later trouble ends that.
    async fn partition(&mut self, id: u64, other: u64) {
        let how = if self.random.below(3) == 0 {
            Link::Stalled
        } else {
            Link::Cut
        };
        let (kind, is_in) = (self.random.below(4), |node| node == id || node == other);
        self.nodes.set_links(how, |from, to| match kind {
            0 => from == id,
            1 => to == id,
            2 => from == id || to == id,
            _ => is_in(from) != is_in(to),
        });
        self.count(if kind < 2 {
            "cuts in one direction"
        } else {
            "cuts in both directions"
        });
        self.pause(500, 2_000).await;
    }

    /// Piles up faults under load, and then heals only a bare majority, which must commit without help. Ends without faults.
    async fn expect_majority_to_commit(&mut self) {
        // Only a settled membership tells this test which nodes are a majority.
        self.heal().await;
        let mut voters = self.program.voters(&mut self.nodes).await;
        let ids = self.nodes.ids();

        // One node falls behind, often beyond the log of the leader. Then the power fails, at most nodes or at all.
        let lagging = *self.random.pick(&voters).unwrap();
        self.nodes
            .set_links(Link::Cut, |from, to| from == lagging || to == lagging);
        self.pause(1_000, 8_000).await;
        let victims = Vec::from_iter(ids.iter().copied().filter(|_| self.random.chance(750)));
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
    async fn pause(&mut self, from_ms: u64, to_ms: u64) {
        sleep(Duration::from_millis(
            from_ms + self.random.below(to_ms - from_ms),
        ))
        .await;
    }

    async fn heal(&mut self) {
        self.nodes.set_links(Link::Open, |_, _| true);
        let is_done = async || {
            if !self.is_changing().await {
                return Some(());
            }
            // Each poll can send a request, so this limits their rate.
            sleep(Duration::from_millis(300)).await;
            None
        };
        wait::until_some("the membership change ends without faults", is_done).await;
    }
}
