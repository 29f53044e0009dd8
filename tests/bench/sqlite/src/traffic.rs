//! [`Traffic`]: clients of the job queue that add and finish jobs, and remember each answer.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use raftbare_server::Client;
use raftbare_server::sqlite::rusqlite::{Connection, OpenFlags, OptionalExtension as _};
use tokio::task::JoinSet;

use crate::queue::{Command, Jobs};
use crate::stores::job;

pub(crate) const CLIENTS: usize = 16;

pub(crate) struct Traffic {
    shared: Arc<Shared>,
    clients: JoinSet<Result<()>>,
    since: Instant,
}

#[derive(Default)]
struct Shared {
    is_over: AtomicBool,
    keys: AtomicU64,
    writes: AtomicU64,
    longest_ms: AtomicU64,
    acknowledged: Mutex<Acknowledged>,
}

/// The writes that the cluster has acknowledged.
#[derive(Default)]
pub(crate) struct Acknowledged {
    /// By the number of a job: the key of its text, or `None` if it is finished.
    jobs: BTreeMap<u64, Option<u64>>,
    pub(crate) added: u64,
    pub(crate) finished: u64,
}

impl Traffic {
    /// The clients are those of the queue in memory.
    pub(crate) async fn start(address: &str) -> Result<Self> {
        let (shared, mut clients) = (Arc::<Shared>::default(), JoinSet::new());
        for _ in 0..CLIENTS {
            let client = Client::<Jobs>::open([address]).await?;
            let client = client.with_timeout(Duration::from_secs(120));
            clients.spawn(work(client, shared.clone()));
        }
        let since = Instant::now();
        Ok(Self {
            shared,
            clients,
            since,
        })
    }

    /// Describes the writes since the last call.
    pub(crate) fn lap(&mut self) -> String {
        let time = std::mem::replace(&mut self.since, Instant::now()).elapsed();
        let speed = self.shared.writes.swap(0, Relaxed) as f64 / time.as_secs_f64();
        let longest = self.shared.longest_ms.swap(0, Relaxed);
        format!("{speed:.0} writes per second, the longest {longest} ms")
    }

    /// Fails if any call has failed.
    pub(crate) async fn stop(self) -> Result<Acknowledged> {
        self.shared.is_over.store(true, Relaxed);
        self.clients
            .join_all()
            .await
            .into_iter()
            .collect::<Result<()>>()?;
        let shared = Arc::into_inner(self.shared).context("a client is left")?;
        Ok(shared.acknowledged.into_inner()?)
    }
}

/// Adds eight jobs, takes one and finishes it, and so on.
async fn work(client: Client<Jobs>, shared: Arc<Shared>) -> Result<()> {
    let write = async |command| {
        let begun = Instant::now();
        let id = client.write(command).await?.context("no job")?;
        shared.writes.fetch_add(1, Relaxed);
        shared
            .longest_ms
            .fetch_max(begun.elapsed().as_millis() as u64, Relaxed);
        anyhow::Ok(id)
    };
    let acknowledged = || shared.acknowledged.lock().expect("no client panics");
    while !shared.is_over.load(Relaxed) {
        for _ in 0..8 {
            let key = shared.keys.fetch_add(1, Relaxed);
            let id = write(Command::Add(job(key))).await?;
            let mut all = acknowledged();
            all.jobs.entry(id).or_insert(Some(key));
            all.added += 1;
        }
        let id = write(Command::Take { lease_ms: 600_000 }).await?;
        write(Command::Finish(id)).await?;
        let mut all = acknowledged();
        all.jobs.insert(id, None);
        all.finished += 1;
    }
    Ok(())
}

impl Acknowledged {
    /// Checks the database of a stopped node, which had `before` jobs without the traffic.
    pub(crate) fn check(&self, file: &Path, before: u64) -> Result<()> {
        let tables = Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
        let expected = (before + self.added - self.finished) as i64;
        for sql in ["SELECT count(*) FROM jobs", "SELECT jobs FROM totals"] {
            let count: i64 = tables.query_row(sql, [], |row| row.get(0))?;
            ensure!(count == expected, "`{sql}` is {count}, not {expected}");
        }
        let mut select = tables.prepare("SELECT text FROM jobs WHERE id = ?1")?;
        for (&id, key) in &self.jobs {
            let text = select.query_row([id as i64], |row| row.get(0)).optional()?;
            ensure!(text == key.map(job), "job {id} is {text:?}, not {key:?}");
        }
        Ok(())
    }
}
