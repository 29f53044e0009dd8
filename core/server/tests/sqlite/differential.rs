//! Generated schemas and commands give the same results on three nodes with faults as on plain SQLite.
//!
//! `RAFTBARE_SQL_SECONDS` continues with further seeds for that long, and `RAFTBARE_SEED` sets the first seed. A seed
//! determines the SQL and the order of the faults, but not their timing.

mod generator;
mod interpreter;
mod oracle;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Instant;
use std::{fs, mem};

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use raftbare_kit::wait::until_some;
use raftbare_kit::{Cluster, Link};
use raftbare_server::sqlite::Sqlite;
use raftbare_server::sqlite::rusqlite::Connection;
use raftbare_server::{Problem, restore};
use raftbare_sim::random::Random;

use generator::{Command, Generator};
use interpreter::{CALLS, Interpreter, Transcript, rows};
use oracle::{Counts, Oracle};

const NODES: [u64; 3] = [1, 2, 3];

#[derive(Clone, Copy)]
enum Fault {
    Restart,
    CrashLeader,
    PowerFailure,
    Lag,
    LoseDatabase,
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_with_faults_equal_plain_sqlite() {
    use Fault::*;
    let setting = |name| std::env::var(name).map_or(0, |it| it.parse().unwrap());
    let (first, seconds) = (setting("RAFTBARE_SEED"), setting("RAFTBARE_SQL_SECONDS"));
    let (begun, mut counts) = (Instant::now(), Counts::new());
    for seed in first.. {
        println!("RAFTBARE_SEED={seed}");
        let mut world = World::start(seed, &mut counts).await;
        let mut faults = [Restart, CrashLeader, PowerFailure, Lag, LoseDatabase];
        faults.sort_by_cached_key(|_| world.random.next_u64());
        for fault in faults {
            world.inject(fault).await;
            world.write(&NODES).await;
            world.compare_rows().await;
        }
        world.finish().await;
        // An election at the wrong moment can keep a fault from having its effect.
        if begun.elapsed().as_secs() >= seconds
            && (counts.missing().is_empty() || seed >= first + 3)
        {
            break;
        }
    }
    println!("{counts:#?}");
    assert!(
        counts.missing().is_empty(),
        "never happened: {:?}",
        counts.missing()
    );
}

struct World<'a> {
    cluster: Cluster<Sqlite<Interpreter>>,
    random: Random,
    generator: Generator,
    oracle: Oracle,
    counts: &'a mut Counts,
    commands: Vec<Command>,
    /// The log index of each command, and what plain SQLite has returned.
    expected: BTreeMap<usize, (u64, Result<Transcript, i32>)>,
    /// Each node with each command that it has applied.
    applied: BTreeSet<(u64, usize)>,
}

impl<'a> World<'a> {
    async fn start(seed: u64, counts: &'a mut Counts) -> Self {
        let mut generator = Generator::new(seed);
        let schema = generator.schema();
        // `SCHEMA` is a constant, so the generated tables arrive in a backup.
        let mut blank = Cluster::<Sqlite<Interpreter>>::running(1).await;
        let backup = blank.path("backup");
        blank[1].read(|_| ()).await.unwrap();
        blank[1].backup(&backup).await.unwrap();
        blank.stop(1).await;
        Connection::open(&backup)
            .unwrap()
            .execute_batch(&schema)
            .unwrap();
        let mut cluster = Cluster::new(1).with_proxies();
        restore(&backup, 1, cluster.path(1)).unwrap();
        for id in NODES {
            cluster.start(id).await;
        }
        Self {
            cluster,
            random: Random::new(!seed),
            generator,
            oracle: Oracle::new(&schema),
            counts,
            commands: Vec::new(),
            expected: BTreeMap::new(),
            applied: BTreeSet::new(),
        }
    }

    async fn inject(&mut self, fault: Fault) {
        let leader = self.cluster.leader().await;
        let id = match (fault, self.random.below(6)) {
            (Fault::CrashLeader, _) => leader,
            (Fault::Lag, random) => 1 + (leader + random % 2) % 3,
            (_, random) => 1 + random % 3,
        };
        let others = [1 + id % 3, 1 + (id + 1) % 3];
        let file = self.cluster.path(id).join("state.sqlite");
        match fault {
            Fault::Restart => {
                self.cluster.stop(id).await;
                let first = self.write(&others).await.start;
                self.cluster.resume(id).await;
                self.compare_rows().await;
                self.counts
                    .add("fault: restart", self.applied.contains(&(id, first)));
            }
            Fault::CrashLeader => {
                let (node, term) = (
                    self.cluster.nodes.remove(&id),
                    self.cluster[others[0]].status().term,
                );
                // The node crashes once the first commands are on their way.
                tokio::join!(self.write(&others), async { drop(node) });
                self.cluster.kill(id).await;
                self.write(&others).await;
                self.counts.add(
                    "fault: crash of the leader",
                    self.cluster[others[0]].status().term > term,
                );
                self.cluster.resume(id).await;
            }
            Fault::PowerFailure => {
                // A dropped node still commits. So one node gets an older file, as if its later commits were not synced.
                self.cluster.stop(id).await;
                let synced = fs::read(&file).unwrap();
                self.cluster.resume(id).await;
                let first = self.write(&NODES).await.start;
                self.compare_rows().await;
                self.cluster.kill_all().await;
                fs::write(&file, synced).unwrap();
                let was_applied = self.applied.remove(&(id, first));
                for id in NODES {
                    self.cluster.resume(id).await;
                }
                self.compare_rows().await;
                let has_replayed = was_applied && self.applied.contains(&(id, first));
                self.counts
                    .add("fault: replay of lost commits", has_replayed);
            }
            Fault::Lag => {
                self.cluster.proxy(id).set(Link::Stalled);
                let last = self.write(&others).await.end - 1;
                self.counts
                    .add("fault: lag", !self.applied.contains(&(id, last)));
                self.cluster.proxy(id).set(Link::Open);
            }
            Fault::LoseDatabase => {
                self.cluster.stop(id).await;
                fs::remove_file(file).unwrap();
                let first = self.write(&others).await.start;
                self.cluster.resume(id).await;
                self.write(&others).await;
                self.compare_rows().await;
                self.counts
                    .add("fault: copied file", !self.applied.contains(&(id, first)));
            }
        }
    }

    /// Sends batches of commands through these nodes. Returns the numbers of the commands.
    async fn write(&mut self, ids: &[u64]) -> Range<usize> {
        let first = self.commands.len();
        for _ in 0..6 {
            let id = *self.random.pick(ids).unwrap();
            self.write_batch(id).await;
            if self.random.chance(300) {
                // A read ends the transaction, on this node only.
                self.cluster[id].read(|_| ()).await.unwrap();
            }
        }
        first..self.commands.len()
    }

    /// Sends concurrent commands, and runs them on plain SQLite in the order of the log.
    async fn write_batch(&mut self, id: u64) {
        let first = self.commands.len();
        self.commands
            .extend((0..=self.random.below(24)).map(|_| self.generator.command()));
        let write = |number: usize| {
            let statements = self.commands[number].iter().map(|it| it.0.clone());
            self.cluster[id].write((number, statements.collect()))
        };
        let responses = join_all((first..self.commands.len()).map(write)).await;
        self.assert_healthy();
        let mut ordered = BTreeMap::new();
        for (number, response) in (first..).zip(responses) {
            let response =
                response.map_err(|it| it.sqlite_code().unwrap_or_else(|| panic!("{it}")));
            let calls = CALLS.lock().unwrap();
            let call = calls.iter().find(|it| it.command == number);
            let context = call.unwrap().context;
            ordered.insert(context.index, (number, context.unix_time_ms, response));
        }
        for (index, (number, date, response)) in ordered {
            let command = &self.commands[number];
            let expected = self.oracle.apply(command, date.unwrap(), self.counts);
            assert_eq!(response, expected.response, "{command:#?}");
            self.expected.insert(number, (index, expected.outcome));
        }
        self.compare_calls();
    }

    fn compare_calls(&mut self) {
        let calls = mem::take(&mut *CALLS.lock().unwrap());
        for call in calls {
            let (node, command) = (call.node, &self.commands[call.command]);
            let found = (call.context.index, call.outcome);
            assert_eq!(
                found, self.expected[&call.command],
                "node {node}: {command:#?}"
            );
            self.counts.add(
                "command applied again",
                !self.applied.insert((node, call.command)),
            );
        }
    }

    async fn compare_rows(&mut self) {
        let queries = self.generator.dump();
        for id in NODES {
            let all = queries.clone();
            let dump = move |tables: &Sqlite<Interpreter>| {
                Vec::from_iter(all.iter().map(|it| rows(tables, it, "")))
            };
            for (sql, found) in queries
                .iter()
                .zip(self.cluster[id].read(dump).await.unwrap())
            {
                assert_eq!(
                    found.unwrap(),
                    rows(&self.oracle.0, sql, "").unwrap(),
                    "node {id}: {sql}"
                );
            }
        }
        self.compare_calls();
    }

    fn assert_healthy(&self) {
        for (id, node) in &self.cluster.nodes {
            if let Some(stop) = node.stopped().now_or_never() {
                panic!("node {id} has stopped: {stop}");
            }
            for problem in node.status().problems {
                let text = problem.to_string();
                let is_alarm = matches!(
                    problem,
                    Problem::StatesDiffer { .. } | Problem::CommandPanicked { .. }
                );
                assert!(
                    !(is_alarm || text.contains("corrupt") || text.contains("damaged")),
                    "{:#?}",
                    node.status()
                );
            }
        }
    }

    /// Waits until the consistency check has compared all nodes. Its checksums include those from before the faults.
    async fn finish(mut self) {
        let index = self.cluster[1].status().applied;
        let has_compared = async || {
            self.write_batch(1).await;
            let members = self.cluster[1].status().members;
            (members.iter().filter(|it| it.equal_at > index).count() == 2).then_some(())
        };
        until_some("the checksums are equal", has_compared).await;
        self.compare_rows().await;
        self.oracle.count_events(self.counts);
        self.counts.add("commands", self.commands.len());
        self.cluster.kill_all().await;
    }
}
