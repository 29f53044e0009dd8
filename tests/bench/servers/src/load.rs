//! [`measure`]: clients that send one request after the other.

use std::fmt;
use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::task::JoinSet;

use crate::servers::{Connection, Servers};

/// Each client overwrites this many keys in turn.
pub(crate) const KEYS: usize = 100;

/// The same work for each client.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Work {
    /// The length of the values to write. `None`: linearizable reads.
    pub(crate) put: Option<usize>,
    pub(crate) clients: usize,
}

impl Work {
    pub(crate) fn name(self) -> String {
        match self.put {
            Some(size) if size >= 1_024 => format!("write {} KiB", size / 1_024),
            Some(size) => format!("write {size} B"),
            None => "read".to_owned(),
        }
    }
}

impl fmt::Display for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let s = if self.clients == 1 { "" } else { "s" };
        write!(f, "{}, {} client{s}", self.name(), self.clients)
    }
}

#[derive(Debug)]
pub(crate) struct Measured {
    pub(crate) per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    /// The processor time of all nodes for one request.
    pub(crate) cpu_ms: f64,
    /// The most memory that a node has had, also during the warm-up.
    pub(crate) peak_megabytes: f64,
}

impl Measured {
    /// Summarizes the durations of at least one request.
    pub(crate) fn new(mut times: Vec<Duration>, elapsed: Duration, cpu_seconds: f64) -> Self {
        times.sort_unstable();
        let at = |percent: usize| times[times.len() * percent / 100].as_secs_f64() * 1e3;
        let count = times.len() as f64;
        Self {
            per_second: count / elapsed.as_secs_f64(),
            p50_ms: at(50),
            p99_ms: at(99),
            cpu_ms: cpu_seconds * 1e3 / count,
            peak_megabytes: f64::NAN,
        }
    }
}

/// Brings a new cluster into the steady state of a work that writes. Every kind of server gets the same requests.
///
/// First the state grows to its full size. Then 62.5 MiB go to one further key. With a state of up to 100 MB, a raftbare node
/// compacts its log about three times meanwhile, and begins to reuse its log files. Short values would need minutes for that.
async fn warm_up(servers: &Servers, leader: &str, work: Work) -> Result<()> {
    let Some(size) = work.put else {
        return Ok(());
    };
    write_keys(servers, leader, work.clients, size, key).await?;
    write_keys(servers, leader, 64, 10 << 10, |_, _| "warm-up".to_owned()).await
}

/// Lets each of these clients write [`KEYS`] values.
async fn write_keys(
    servers: &Servers,
    leader: &str,
    clients: usize,
    size: usize,
    key: fn(usize, usize) -> String,
) -> Result<()> {
    let mut tasks = JoinSet::new();
    for client in 0..clients {
        let mut connection = servers.connect(leader).await?;
        tasks.spawn(async move {
            for number in 0..KEYS {
                connection.put(key(client, number), size).await?;
            }
            Ok(())
        });
    }
    tasks.join_all().await.into_iter().collect()
}

/// Warms the cluster up, and then lets all clients work for this time.
pub(crate) async fn measure(servers: &Servers, work: Work, seconds: f64) -> Result<Measured> {
    warm_up(servers, &servers.leader().await?, work).await?;
    let leader = servers.leader().await?;
    let mut connections = Vec::new();
    for client in 0..work.clients {
        let mut connection = servers.connect(&leader).await?;
        // Reads find this.
        connection.put(key(client, 0), 100).await?;
        connections.push(connection);
    }
    let cpu = servers.cpu_seconds();
    let begun = Instant::now();
    let end = begun + Duration::from_secs_f64(seconds);
    let clients = connections.into_iter().enumerate();
    let clients = clients.map(|(client, it)| tokio::spawn(run(it, client, work, end)));
    let mut times = Vec::new();
    for client in clients.collect::<Vec<_>>() {
        times.extend(client.await??);
    }
    let measured = Measured::new(times, begun.elapsed(), servers.cpu_seconds() - cpu);
    Ok(Measured {
        peak_megabytes: servers.peak_megabytes(),
        ..measured
    })
}

/// Sends requests until the end, at least one. Returns how long each took.
async fn run(mut to: Connection, client: usize, work: Work, end: Instant) -> Result<Vec<Duration>> {
    let mut times = Vec::new();
    loop {
        let begun = Instant::now();
        match work.put {
            Some(size) => to.put(key(client, times.len() % KEYS), size).await?,
            None => to.get(key(client, 0)).await?,
        }
        times.push(begun.elapsed());
        if Instant::now() >= end {
            return Ok(times);
        }
    }
}

pub(crate) fn key(client: usize, number: usize) -> String {
    format!("{client}-{number}")
}

pub(crate) fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<_> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}
