//! [`JobLoad`]: clients of the job queue in memory, which talk to nodes with the queue in SQLite.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use raftbare_kit::kv::Addresses;
use raftbare_kit::wait::{self, TIMEOUT};
use raftbare_server::sqlite::Sqlite;
use raftbare_server::{Builder, Client, Error};
use raftbare_sim::random::Random;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::program::Load;
use crate::queue::{Command, Jobs};
use crate::service::State;
use crate::sightings::Sightings;
use crate::tables::JobTables;

/// The environment variable that can name the absolute path of a backup of the queue to begin with. Millions of jobs need
/// optimized checksums: `RAFTBARE_LONG=1 cargo test --release -p raftbare-kv --test chaos job_queue`.
pub(crate) const BACKUP: &str = "RAFTBARE_CHAOS_BACKUP";

const CLIENTS: usize = 8;
/// How long a client waits for an answer: some hardly at all.
const TIMEOUTS: [Duration; 2] = [Duration::from_secs(4), Duration::from_millis(50)];
/// The beginning of the texts of this test. A backup can have other jobs.
const OWN: &str = "chaos ";
const HEALED: &str = "a healed cluster answers";

impl State for Sqlite<JobTables> {
    type Load = JobLoad;
    const NAME: &str = "jobs on SQLite";
    const TEST: &str = "the_job_queue_on_sqlite_survives_random_faults";
    const LOADED: &str = "has fetched";

    fn configure(builder: Builder<Self>) -> Builder<Self> {
        match std::env::var_os(BACKUP) {
            // The checksum reads all jobs.
            Some(_) => builder.queries().timeout(TIMEOUT),
            None => builder.queries(),
        }
    }

    fn probe() -> Command {
        Command::Finish(1 << 60)
    }

    fn checksum(&self) -> Option<u64> {
        let mut hasher = DefaultHasher::new();
        let all = "SELECT id, due, text FROM jobs UNION ALL SELECT jobs, 0, '' FROM totals";
        let mut all = self.prepare(all).ok()?;
        for row in all
            .query_map([], |row| <(i64, i64, String)>::try_from(row))
            .ok()?
        {
            row.ok()?.hash(&mut hasher);
        }
        Some(hasher.finish())
    }
}

pub(crate) struct JobLoad {
    addresses: Addresses,
    seen: Arc<Mutex<Sightings>>,
    /// The number of the first job of this run, and the number of jobs before it.
    first: (u64, usize),
    is_over: watch::Sender<bool>,
    clients: JoinSet<()>,
}

impl Load for JobLoad {
    async fn prepare(addresses: Addresses) -> Self {
        let seen = Arc::default();
        let caller = Caller::connect(&addresses, &seen, TIMEOUT).await;
        let (count, _) = caller.client.query((0, 0)).await.unwrap();
        let id = caller.add("first", 0).await.expect("nothing is broken yet");
        Self {
            addresses,
            seen,
            first: (id, count),
            is_over: watch::Sender::new(false),
            clients: JoinSet::new(),
        }
    }

    fn start(&mut self, random: &mut Random) {
        for number in 0..CLIENTS {
            let (addresses, seen) = (self.addresses.clone(), self.seen.clone());
            let mut random = Random::new(random.next_u64());
            let is_over = self.is_over.subscribe();
            self.clients.spawn(async move {
                while !*is_over.borrow() {
                    // Now and then, a client with a new session takes over.
                    let caller = Caller::connect(&addresses, &seen, TIMEOUTS[number % 2]).await;
                    while !*is_over.borrow() && random.below(40) > 0 {
                        caller.act(&mut random, number == 0).await;
                    }
                }
            });
        }
    }

    fn counts(&self) -> String {
        self.seen.lock().unwrap().counts()
    }

    async fn end(self) -> String {
        self.is_over.send_replace(true);
        self.clients.join_all().await;
        let caller = Caller::connect(&self.addresses, &self.seen, TIMEOUT).await;
        // A node keeps retrying a write whose client has given up, so the queue can still change during a scan.
        let (first_id, older) = self.first;
        let mut scan = caller.scan(first_id).await;
        loop {
            let again = caller.scan(first_id).await;
            if again == scan {
                break;
            }
            scan = again;
        }
        let (count, mut expected) = (scan.count, older + scan.ids.len());
        let ids = caller.seen().ids();
        for id in ids {
            let is_queued = caller.read(id).await.expect(HEALED);
            expected -= usize::from(!is_queued && !caller.seen().names.contains_key(&id));
        }
        let seen = caller.seen();
        seen.check();
        assert_eq!(count, expected, "the number of jobs");
        format!("{}, all linearizable; {count} jobs are left", seen.counts())
    }
}

/// The queue at the end of a run.
#[derive(PartialEq, Eq)]
struct Scan {
    /// The queued jobs of this run.
    ids: Vec<u64>,
    /// The number of all jobs, as the queue itself counts them.
    count: usize,
}

/// A client that notes its answers. Its methods return `None` if no answer has come.
struct Caller<'a> {
    client: Client<Jobs>,
    seen: &'a Mutex<Sightings>,
}

impl<'a> Caller<'a> {
    async fn connect(
        addresses: &Addresses,
        seen: &'a Arc<Mutex<Sightings>>,
        timeout: Duration,
    ) -> Self {
        let addresses = addresses.clone();
        let connect = async move || {
            let addresses = Vec::from_iter(addresses.borrow().values().cloned());
            Client::open(addresses).await.ok()
        };
        let client = wait::until_some("a node accepts a client", connect).await;
        let client = client.with_timeout(timeout);
        Self { client, seen }
    }

    fn seen(&self) -> MutexGuard<'a, Sightings> {
        self.seen.lock().unwrap()
    }

    /// Long jobs make the nodes drop their logs, so that others need a copy of the database.
    async fn act(&self, random: &mut Random, has_long_jobs: bool) -> Option<()> {
        sleep(Duration::from_millis(random.below(30))).await;
        let name = self.seen().now().to_string();
        if has_long_jobs {
            let id = self.add(&name, 400_000).await?;
            sleep(Duration::from_millis(70)).await;
            return self.finish(id).await;
        }
        let age = random.below(4) as usize;
        let recent = self.seen().names.keys().nth_back(age).copied();
        match random.below(8) {
            0..=2 => self.add(&name, 0).await.map(drop),
            3 => self.work().await,
            4 => self.finish(recent?).await,
            _ => self.read(recent?).await.map(drop),
        }
    }

    async fn add(&self, name: &str, padding: usize) -> Option<u64> {
        let text = format!("{OWN}{name}.{}", "x".repeat(padding));
        let begin = self.seen().now();
        let id = answer(self.client.write(Command::Add(text.clone())).await)?.unwrap();
        self.seen().added(id, begin);
        self.note_text(id, &text);
        Some(id)
    }

    async fn work(&self) -> Option<()> {
        let begin = self.seen().now();
        let id = answer(self.client.write(Command::Take { lease_ms: 1 << 40 }).await)??;
        self.seen().taken(id, begin);
        // A job is only finished when its text is known: it could be the double of another one.
        self.read(id).await?;
        self.finish(id).await
    }

    async fn finish(&self, id: u64) -> Option<()> {
        let begin = self.seen().now();
        let was_queued =
            answer(self.client.write(Command::Finish(id)).await).map(|it| it.is_some());
        self.seen().finished(id, begin, was_queued);
        was_queued.map(drop)
    }

    /// Reads the jobs from `next` on. Those whose `Add` had no answer are only found here.
    async fn scan(&self, mut next: u64) -> Scan {
        let mut ids = Vec::new();
        loop {
            let (count, page) = self.client.query((next, 1)).await.expect(HEALED);
            match page.first() {
                Some((id, text)) if self.note_text(*id, text) => {
                    ids.push(*id);
                    next = id + 1;
                }
                _ => return Scan { ids, count },
            }
        }
    }

    /// Returns whether the job is in the queue.
    async fn read(&self, id: u64) -> Option<bool> {
        let begin = self.seen().now();
        let (_, page) = answer(self.client.query((id, 1)).await)?;
        let job = page.first().filter(|it| it.0 == id);
        self.seen().read(id, begin, job.is_some());
        if let Some((_, text)) = job {
            self.note_text(id, text);
        }
        Some(job.is_some())
    }

    /// Returns whether this run has added the job.
    fn note_text(&self, id: u64, text: &str) -> bool {
        let name = text.strip_prefix(OWN).and_then(|it| it.split_once('.'));
        name.inspect(|it| self.seen().named(id, it.0)).is_some()
    }
}

/// No trouble is a reason to refuse a call.
fn answer<T>(result: Result<T, Error>) -> Option<T> {
    if let Err(error @ (Error::Invalid(_) | Error::Applied(_))) = &result {
        panic!("a call was refused: {error}");
    }
    result.ok()
}
