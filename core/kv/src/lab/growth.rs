//! `bench --keys`: how time and memory grow with the data. Each step continues with the data of the previous step.

use std::io::{IsTerminal as _, Write as _};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use raftbare_server::Client;
use raftbare_server::internal::accept::raise_file_limit;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::lab::bench::leader;
use crate::lab::directory;
use crate::lab::processes::{Processes, client};
use crate::pairs::{Pairs, Query, Write};
use crate::util::failure::Failure;
use crate::util::output::print_line;

/// A request that takes longer fails the benchmark.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// The node that is killed, so that it must catch up later.
const LAGGING_NODE: u64 = 3;

/// A workload: `clients` concurrent clients write `count` values, each to its own key.
#[derive(Debug, Clone, Copy)]
struct Load {
    count: u64,
    /// The size of a value in bytes.
    value: usize,
    clients: u64,
}

/// Writes `keys` keys to three nodes, then measures catch-up, restarts, large values and many clients. Prints a table.
pub(crate) async fn run(dir: &Path, keys: u64) -> Result<(), Failure> {
    raise_file_limit();
    print_line(
        "| | time | per second | in the last tenth | slowest answer | memory of a node | disk of a node | new leaders |",
    )?;
    print_line("|---|---:|---:|---:|---:|---:|---:|---:|")?;
    let mut cluster = Cluster::start(dir, 3)?;
    let small = Load {
        count: keys,
        value: 100,
        clients: 128,
    };
    cluster.write("", small).await?;
    cluster.kill(LAGGING_NODE).await?;
    let missed = Load {
        count: keys / 2,
        ..small
    };
    cluster.write("while a node is down: ", missed).await?;
    cluster
        .start_and_catch_up("that node comes back", &[LAGGING_NODE])
        .await?;
    cluster.restart("all nodes restart").await?;
    let long = Load {
        count: keys / 10,
        value: 10_240,
        clients: 64,
    };
    cluster.write("", long).await?;
    cluster.restart("all nodes restart").await?;
    cluster.serve_many(keys / 100, keys / 500).await?;
    drop(cluster);
    for nodes in [3, 9] {
        let mut cluster = Cluster::start(dir, nodes)?;
        let load = Load {
            count: keys / 10,
            value: 100,
            clients: 64,
        };
        cluster.write(&format!("{nodes} nodes: "), load).await?;
    }
    Ok(())
}

struct Cluster {
    processes: Processes,
    dir: tempfile::TempDir,
    /// Number of keys that were written.
    keys: u64,
}

impl Cluster {
    fn start(dir: &Path, nodes: u8) -> Result<Self, Failure> {
        let cannot = |error: std::io::Error| Failure::failed(format!("{}: {error}", dir.display()));
        let dir = tempfile::tempdir_in(dir).map_err(cannot)?;
        Ok(Self {
            processes: Processes::start(dir.path(), nodes)?,
            dir,
            keys: 0,
        })
    }

    async fn client(&self) -> Result<Client<Pairs>, Failure> {
        client(self.processes.peers(), REQUEST_TIMEOUT).await
    }

    async fn write(&mut self, when: &str, load: Load) -> Result<(), Failure> {
        let term = self.wait_for_leader().await?;
        let first = self.keys;
        self.keys += load.count;
        let done = Arc::new(AtomicU64::new(0));
        let started = Instant::now();
        let mut writers = JoinSet::new();
        for _ in 0..load.clients {
            writers.spawn(write(self.client().await?, first, load, done.clone()));
        }
        let late = nine_tenths(&done, load.count);
        // If one client fails, do not wait for the others.
        let (late, slowest) = tokio::try_join!(late, slowest(writers))?;
        let (time, rest) = (started.elapsed(), late.elapsed());
        let what = format!("{when}{} values of {} B", load.count, load.value);
        let speeds = [(load.count, time), (load.count / 10, rest)];
        let speeds =
            speeds.map(|(count, time)| format!("{:.0}", count as f64 / time.as_secs_f64()));
        self.print(&what, time, speeds, Some(slowest), term).await
    }

    /// Returns the term, once there is a leader.
    async fn wait_for_leader(&self) -> Result<u64, Failure> {
        self.client()
            .await?
            .query(Query::Get(String::new()))
            .await?;
        Ok(leader(&self.processes).await?.term)
    }

    async fn kill(&mut self, id: u64) -> Result<(), Failure> {
        let killed = self.processes.kill(id).await;
        killed.map_err(|error| Failure::failed(error.to_string()))
    }

    async fn restart(&mut self, what: &str) -> Result<(), Failure> {
        let all: Vec<_> = self.processes.servers.keys().copied().collect();
        for &id in &all {
            self.kill(id).await?;
        }
        self.start_and_catch_up(what, &all).await
    }

    /// Starts these nodes, and waits until all have applied what was written before.
    async fn start_and_catch_up(&mut self, what: &str, ids: &[u64]) -> Result<(), Failure> {
        let started = Instant::now();
        for &id in ids {
            self.processes.start_one(id)?;
        }
        let term = self.wait_for_leader().await?;
        let index = leader(&self.processes).await?.commit_index();
        loop {
            let mut reports = self.processes.reports().await.into_values();
            if reports.all(|it| it.is_some_and(|it| it.applied >= index)) {
                let none = || String::from("-");
                let time = started.elapsed();
                return self.print(what, time, [none(), none()], None, term).await;
            }
            if let Some((id, _)) = self.processes.ended().first() {
                let reason = self.processes.last_words(*id);
                return Err(Failure::failed(format!("node {id} has ended: {reason}")));
            }
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Runs `busy` concurrent writers while `idle` other clients keep their sessions open.
    async fn serve_many(&mut self, idle: u64, busy: u64) -> Result<(), Failure> {
        let load = Load {
            count: idle,
            value: 100,
            clients: 0,
        };
        let mut clients = Vec::new();
        for number in 0..idle {
            let client = self.client().await?;
            client.write(load.write(number)).await?;
            clients.push(client);
        }
        let load = Load {
            count: busy * 50,
            clients: busy,
            ..load
        };
        self.write(&format!("{idle} idle clients, {busy} busy ones: "), load)
            .await?;
        // The idle clients must still be able to write.
        for client in &clients {
            client.write(load.write(0)).await?;
        }
        Ok(())
    }

    async fn print(
        &self,
        what: &str,
        time: Duration,
        [speed, last]: [String; 2],
        slowest: Option<Duration>,
        term: u64,
    ) -> Result<(), Failure> {
        let leaders = leader(&self.processes).await?.term.saturating_sub(term);
        let slowest = slowest.map_or("-".into(), |it| format!("{} ms", it.as_millis()));
        let ids = || self.processes.servers.keys().copied();
        let memory = ids().filter_map(|id| memory(self.processes.process_id(id)?));
        let memory = memory.max().map_or("-".into(), |it| format!("{it} MB"));
        let store = |id| size(&directory::of_server(self.dir.path(), id).join("store"));
        let disk = ids().map(store).max().unwrap_or_default() / 1_000_000;
        print_line(format_args!(
            "| {what} | {:.1} s | {speed} | {last} | {slowest} | {memory} | {disk} MB | {leaders} |",
            time.as_secs_f64()
        ))
    }
}

impl Load {
    fn write(self, key: u64) -> Option<Write> {
        Some(Write::Put {
            key: format!("{key:012}"),
            value: "x".repeat(self.value),
        })
    }
}

/// Writes keys sequentially until the clients together have written the whole load. Returns the highest latency.
async fn write(
    client: Client<Pairs>,
    first: u64,
    load: Load,
    done: Arc<AtomicU64>,
) -> Result<Duration, Failure> {
    let mut slowest = Duration::ZERO;
    loop {
        let number = done.fetch_add(1, Ordering::Relaxed);
        if number >= load.count {
            return Ok(slowest);
        }
        let started = Instant::now();
        client.write(load.write(first + number)).await?;
        slowest = slowest.max(started.elapsed());
    }
}

/// Waits until 90 % of the keys are written, and returns that moment. Shows the progress on a terminal.
async fn nine_tenths(done: &AtomicU64, count: u64) -> Result<Instant, Failure> {
    let mut errors = std::io::stderr();
    let is_terminal = errors.is_terminal();
    loop {
        let now = done.load(Ordering::Relaxed);
        if is_terminal {
            // The work goes on even if standard error is closed.
            let _ = write!(errors, "\r{now} of {count} written\r");
        }
        if now >= count / 10 * 9 {
            return Ok(Instant::now());
        }
        sleep(Duration::from_millis(10)).await;
    }
}

async fn slowest(mut writers: JoinSet<Result<Duration, Failure>>) -> Result<Duration, Failure> {
    let mut slowest = Duration::ZERO;
    while let Some(written) = writers.join_next().await {
        let written = written.map_err(|error| Failure::failed(error.to_string()))?;
        slowest = slowest.max(written?);
    }
    Ok(slowest)
}

/// Returns the peak resident memory of a process in MB. Works only on Linux.
fn memory(process: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let most = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kilobytes: u64 = most.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kilobytes / 1_000)
}

/// Returns the number of bytes in the files of a directory.
fn size(dir: &Path) -> u64 {
    let files = std::fs::read_dir(dir).into_iter().flatten().flatten();
    // On Windows, a directory entry has a stale length while its file is open.
    let files = files.flat_map(|entry| std::fs::metadata(entry.path()));
    files.map(|file| file.len()).sum()
}
