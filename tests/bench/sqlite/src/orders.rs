//! The work inside a node's process, the same for raftbare and hiqlite. Orders and reports are lines of JSON.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, BufReader, stdin};
use tokio::task::JoinSet;

/// The place of a node.
#[derive(Debug, clap::Args)]
pub(crate) struct Place {
    pub(crate) id: u64,
    /// Node N listens at this port plus N
    pub(crate) port: u64,
    pub(crate) directory: PathBuf,
}

pub(crate) fn address(port: u64, id: u64) -> String {
    format!("127.0.0.1:{}", port + id)
}

/// A running node with a table.
pub(crate) trait Store: Send + Sync + 'static {
    /// Inserts a row for each key.
    fn insert(&self, keys: Range<u64>) -> impl Future<Output = Result<()>> + Send;
    /// Reads a row that must exist: with all acknowledged writes, or from the database of this node.
    fn read(&self, key: u64, is_fresh: bool) -> impl Future<Output = Result<()>> + Send;
    fn view(&self) -> impl Future<Output = Result<View>> + Send;
}

/// The cluster, as one node sees it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct View {
    pub(crate) leader: Option<u64>,
    pub(crate) term: u64,
    pub(crate) voters: usize,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Order {
    /// Reports a [`View`].
    View,
    /// Retries a read until it succeeds.
    Find { key: u64, is_fresh: bool },
    /// Reports a [`Speed`].
    Load(Load),
}

/// Clients that make one call after the other.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Load {
    pub(crate) work: Work,
    pub(crate) clients: usize,
    pub(crate) until: Until,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Work {
    /// Each call inserts the next `rows` keys.
    Insert { first: u64, rows: u64 },
    /// Each call reads one of the keys below this one.
    Read { below: u64 },
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Until {
    Calls(u64),
    Seconds(f64),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Speed {
    pub(crate) per_second: f64,
    pub(crate) p99_ms: f64,
}

/// Follows the orders on standard input, until it ends.
pub(crate) async fn serve(store: impl Store) -> Result<()> {
    let store = Arc::new(store);
    let mut lines = BufReader::new(stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        let report = match serde_json::from_str(&line)? {
            Order::View => serde_json::to_string(&store.view().await?),
            Order::Find { key, is_fresh } => {
                find(&store, key, is_fresh).await;
                serde_json::to_string(&())
            }
            Order::Load(load) => serde_json::to_string(&measure(&store, load).await?),
        };
        println!("{}", report?);
    }
    Ok(())
}

/// Begins a read every 20 ms, so that a read which waits for its timeout does not count.
async fn find(store: &Arc<impl Store>, key: u64, is_fresh: bool) {
    let mut reads = JoinSet::new();
    let mut ticks = tokio::time::interval(Duration::from_millis(20));
    loop {
        tokio::select! {
            _ = ticks.tick() => {
                let store = store.clone();
                reads.spawn(async move { store.read(key, is_fresh).await });
            }
            Some(read) = reads.join_next() => if let Ok(Ok(())) = read {
                return;
            }
        }
    }
}

async fn measure(store: &Arc<impl Store>, load: Load) -> Result<Speed> {
    let (calls, begun) = (Arc::new(AtomicU64::new(0)), Instant::now());
    let clients = (0..load.clients).map(|_| client(store.clone(), load, calls.clone(), begun));
    let mut times = Vec::new();
    for of_client in clients.collect::<JoinSet<_>>().join_all().await {
        times.extend(of_client?);
    }
    let per_second = times.len() as f64 / begun.elapsed().as_secs_f64();
    times.sort_unstable();
    let p99 = times.get(times.len() * 99 / 100).context("no call")?;
    let p99_ms = p99.as_secs_f64() * 1e3;
    Ok(Speed { per_second, p99_ms })
}

/// Returns the time of each call.
async fn client(
    store: Arc<impl Store>,
    load: Load,
    calls: Arc<AtomicU64>,
    begun: Instant,
) -> Result<Vec<Duration>> {
    let mut times = Vec::new();
    loop {
        let (call, now) = (calls.fetch_add(1, Ordering::Relaxed), Instant::now());
        let is_over = match load.until {
            Until::Calls(calls) => call >= calls,
            Until::Seconds(seconds) => (now - begun).as_secs_f64() >= seconds,
        };
        match load.work {
            _ if is_over => return Ok(times),
            Work::Insert { first, rows } => {
                let first = first + call * rows;
                store.insert(first..first + rows).await?;
            }
            // A large prime scatters the reads over the table.
            Work::Read { below } => store.read(call * 15_485_863 % below, true).await?,
        }
        times.push(now.elapsed());
    }
}
