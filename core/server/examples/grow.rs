//! Measures a service with a large state: memory, pauses, queries, and what readers cost the writers.
//!
//! `cargo run --release -p raftbare-server --example grow -- [MEGABYTES] [WRITERS] [DIRECTORY]` starts three processes, and
//! fills a queue with jobs of 500 bytes. Default: 100 MB, 64 writers, a temporary directory. Memory is shown on Linux only.

#[path = "jobs/queue.rs"]
mod queue;

use std::env::{args, current_exe};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{self, Child, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use queue::{Command, Jobs};
use raftbare_server::{Client, Error, Service};
use tokio::task::{JoinSet, block_in_place};
use tokio::time::sleep;

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

const LEN: usize = 500;

static LONGEST_WRITE_MS: AtomicU64 = AtomicU64::new(0);

/// A client that sends its next request as soon as it has a response.
#[derive(Debug, Clone, Copy)]
enum Reader {
    Query,
    WatchQuery,
    Read,
    Watch,
}

const READERS: [(Reader, usize); 4] = [
    (Reader::Query, 8),
    (Reader::WatchQuery, 4),
    (Reader::Read, 8),
    (Reader::Watch, 4),
];

#[tokio::main]
async fn main() -> Outcome {
    let arguments: Vec<_> = args().skip(1).collect();
    if let [what, id, directory, addresses @ ..] = &arguments[..]
        && what == "node"
    {
        return node(id.parse()?, directory, addresses).await;
    }
    let number = |place: usize, default| {
        arguments
            .get(place)
            .map_or(Ok(default), |argument| argument.parse::<u64>())
    };
    let usage = |_| "usage: grow [MEGABYTES] [WRITERS] [DIRECTORY]";
    let jobs = number(0, 100).map_err(usage)? * 1_000_000 / LEN as u64;
    let writers = number(1, 64).map_err(usage)?;
    let temporary = tempfile::tempdir()?;
    let directory = arguments
        .get(2)
        .map_or(temporary.path().to_owned(), PathBuf::from);
    let listeners = [(); 4]
        .map(|()| TcpListener::bind("127.0.0.1:0"))
        .into_iter();
    let addresses = listeners
        .map(|listener| Ok(listener?.local_addr()?.to_string()))
        .collect::<Outcome<Vec<_>>>()?;
    let mut nodes = (1..=3)
        .map(|id| start(id, &directory, &addresses))
        .collect::<Outcome<Vec<_>>>()?;
    let client = Arc::new(Client::<Jobs>::open(&addresses[..3]).await?);

    let writes = Arc::new(AtomicU64::new(0));
    let mut filling: JoinSet<_> = (0..8 * writers)
        .map(|_| fill(client.clone(), writes.clone(), jobs))
        .collect();
    while let Some(result) = filling.join_next().await {
        result??;
    }
    time_queries(&client, jobs).await?;
    let mut writing: JoinSet<_> = (0..writers)
        .map(|_| churn(client.clone(), writes.clone()))
        .collect();
    for (reader, count) in READERS {
        compare(reader, count, &addresses[..3], &writes).await;
    }
    let begun = Instant::now();
    nodes.push(block_in_place(|| start(4, &directory, &addresses))?);
    println!("a fourth node joins in {:.1?}", begun.elapsed());
    block_in_place(|| report(&mut nodes[3]))?;
    println!("it answers queries after {:.1?}", begun.elapsed());
    sleep(Duration::from_secs(10 + jobs / 100_000)).await;
    if let Some(failure) = writing.try_join_next() {
        failure??;
    }
    drop(writing);
    println!(
        "the longest write took {} ms",
        LONGEST_WRITE_MS.load(Relaxed)
    );
    for node in &mut nodes {
        println!("{}", report(node)?);
    }
    nodes
        .iter_mut()
        .try_for_each(|node| Ok(node.wait().map(drop)?))
}

fn start(id: u64, directory: &Path, addresses: &[String]) -> Outcome<Child> {
    let mut command = process::Command::new(current_exe()?);
    command
        .args(["node", &id.to_string()])
        .arg(directory.join(id.to_string()))
        .args(addresses);
    let mut node = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    report(&mut node).map(|_| node)
}

fn report(node: &mut Child) -> Outcome<String> {
    node.stdin.as_mut().ok_or("no input")?.write_all(b"\n")?;
    let mut lines = BufReader::new(node.stdout.as_mut().ok_or("no output")?).lines();
    Ok(lines.next().ok_or("a node has ended")??)
}

/// Runs a node until stdin closes. Prints its measurements for each input line: at once for the first line, and for later
/// lines once the node has the state.
async fn node(id: u64, directory: &str, addresses: &[String]) -> Outcome {
    let begun = Instant::now();
    let builder = Service::<Jobs>::builder(id, directory).queries();
    let builder = match id {
        4 => builder.address(&addresses[3]).join(&addresses[0]),
        _ => builder.first_nodes((1..=3).zip(addresses)),
    };
    let service = builder.start().await?;
    for (line, _) in std::io::stdin().lines().enumerate() {
        while line > 0 && service.query((0, 0)).await == Err(Error::TimedOut) {}
        let text = service.metrics().await
            + &std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let value = |name| {
            let number = text.lines().find_map(|line| {
                line.strip_prefix(name)?
                    .split_whitespace()
                    .next()?
                    .parse()
                    .ok()
            });
            number.unwrap_or(f64::NAN)
        };
        println!(
            "node {id}: at most {:.2} times the state in memory, longest turn {:.0} ms, checksums {:.1} % of the time, term {}, {:?}",
            value("VmHWM:") * 1_024.0 / value("raftbare_snapshot_bytes"),
            value("raftbare_longest_turn_seconds") * 1_000.0,
            value("raftbare_checksum_seconds_total") * 100.0 / begun.elapsed().as_secs_f64(),
            value("raftbare_term"),
            service.status().problems,
        );
    }
    Ok(())
}

async fn fill(client: Arc<Client<Jobs>>, next: Arc<AtomicU64>, end: u64) -> Outcome {
    while let number = next.fetch_add(1, Relaxed) + 1
        && number <= end
    {
        client.write(Command::Add("x".repeat(LEN))).await?;
        if number % 100_000 == 0 {
            eprintln!("{number} of {end} jobs");
        }
    }
    Ok(())
}

/// Replaces the oldest job by a new one, again and again.
async fn churn(client: Arc<Client<Jobs>>, writes: Arc<AtomicU64>) -> Outcome {
    let write = |command| async {
        let begun = Instant::now();
        let answer = client.write(command).await;
        LONGEST_WRITE_MS.fetch_max(begun.elapsed().as_millis() as u64, Relaxed);
        writes.fetch_add(1, Relaxed);
        answer
    };
    loop {
        write(Command::Add("x".repeat(LEN))).await?;
        let id = write(Command::Take { lease_ms: 60_000 }).await?;
        write(Command::Finish(id.ok_or("no job")?)).await?;
    }
}

async fn time_queries(client: &Client<Jobs>, jobs: u64) -> Outcome {
    let mut times = Vec::new();
    for step in 0..10_000 {
        let begun = Instant::now();
        client.query((step * jobs / 10_000, 1)).await?;
        times.push(begun.elapsed());
    }
    times.sort_unstable();
    println!(
        "one job of {jobs}, fresh: p50 {:.2?}, p99 {:.2?}",
        times[5_000], times[9_900]
    );
    Ok(())
}

/// Measures the write throughput with and without readers, alternately.
async fn compare(reader: Reader, count: usize, addresses: &[String], writes: &AtomicU64) {
    const TURNS: u64 = 16;
    let reads = Arc::new(AtomicU64::new(0));
    let mut sums = [0; 2];
    for turn in 0..2 * TURNS {
        // This order is aperiodic, so that checksums and snapshots cannot synchronize with it.
        let side = turn.count_ones() as usize % 2;
        let _readers: JoinSet<_> = (0..side * count)
            .map(|_| read(reader, addresses.to_vec(), reads.clone()))
            .collect();
        let before = writes.load(Relaxed);
        sleep(Duration::from_secs(1)).await;
        sums[side] += writes.load(Relaxed) - before;
    }
    let [alone, beside, reads] = [sums[0], sums[1], reads.load(Relaxed)].map(|total| total / TURNS);
    let ratio = beside as f64 / alone as f64;
    println!(
        "{count} × {reader:?}, {reads} answers a second: {alone} writes a second become {beside} ({ratio:.2})"
    );
}

async fn read(reader: Reader, addresses: Vec<String>, reads: Arc<AtomicU64>) -> Outcome {
    let client = Client::<Jobs>::open(addresses).await?;
    let mut states = client.watch();
    let mut pages = client.watch_query((0, 20));
    loop {
        match reader {
            Reader::Query => drop(client.query((0, 1)).await?),
            Reader::WatchQuery => drop(pages.next().await?),
            // Reads of the whole state are refused above 64 MiB.
            Reader::Read => drop(client.read(|_| ()).await),
            Reader::Watch => drop(states.next().await),
        }
        reads.fetch_add(1, Relaxed);
    }
}
