//! `bench`: throughput and latency of three nodes on this machine, with and without fsync.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use tokio::time::sleep;

use crate::client::Client;
use crate::lab::processes::Processes;
use crate::pairs::Write;
use crate::protocol::{Meter, Status};
use crate::util::failure::Failure;
use crate::util::output::print_line;
use crate::util::signals::StopSignals;
use raftbare_server::internal::data_dir;

/// Prints a table, measuring each row for `seconds`. The stores are in a temporary directory inside `dir`.
pub(crate) async fn run(dir: &Path, seconds: u64) -> Result<(), Failure> {
    data_dir::create(dir).map_err(|error| {
        Failure::failed(format!(
            "cannot create the directory {}: {error}",
            dir.display()
        ))
    })?;
    if data_dir::is_in_memory(dir) {
        print_line(format_args!(
            "{} is in memory (tmpfs), where syncs cost nothing: name a directory on a disk with --dir.",
            dir.display()
        ))?;
    }
    print_line(format_args!(
        "Three nodes on this machine; each write is 100 bytes; {seconds} s a row."
    ))?;
    print_line(
        "node, disk: the share of the time in which these threads of the leader are busy.\n\
         snapshots: how many a leader had to send, because a follower lacked more than entries.",
    )?;
    print_line(
        "| sync | clients | commits/s | p50 ms | p99 ms | transactions/s | node | disk | node us/commit | snapshots |",
    )?;
    print_line("|---|---|---|---|---|---|---|---|---|---|")?;
    let mut signals = StopSignals::new()?;
    for syncs in [true, false] {
        for clients in [1, 64] {
            measure_row(dir, syncs, clients, seconds, &mut signals).await?;
        }
    }
    Ok(())
}

async fn measure_row(
    dir: &Path,
    syncs: bool,
    clients: usize,
    seconds: u64,
    signals: &mut StopSignals,
) -> Result<(), Failure> {
    let dir = dir.join(format!("raftbare-kv-bench-{}", std::process::id()));
    let arguments = if syncs {
        vec![]
    } else {
        vec!["--no-sync".to_owned()]
    };
    let processes = Processes::start(&dir, 0, 3, arguments)?;
    let result = tokio::select! {
        result = measure(&processes, clients, Duration::from_secs(seconds)) => result,
        () = signals.next() => Err(Failure::failed("interrupted")),
    };
    let snapshots = processes.loaded_snapshots();
    drop(processes);
    let _ = std::fs::remove_dir_all(&dir);
    let measured = result?;
    let Measurement {
        mut latencies,
        leader,
        time,
    } = measured;
    latencies.sort_unstable();
    let at = |percent: usize| {
        let latency = latencies.get(latencies.len() * percent / 100);
        latency.map_or(0.0, |it| it.as_secs_f64() * 1e3)
    };
    let commits = latencies.len() as f64;
    let share = |ns: u64| 100.0 * ns as f64 / leader.total_ns.max(1) as f64;
    print_line(format_args!(
        "| {} | {clients} | {:.0} | {:.2} | {:.2} | {:.0} | {:.1} % | {:.1} % | {:.1} | {snapshots} |",
        if syncs { "yes" } else { "no" },
        commits / time.as_secs_f64(),
        at(50),
        at(99),
        leader.transactions as f64 / (leader.total_ns as f64 / 1e9),
        share(leader.core_ns),
        share(leader.store_ns),
        leader.core_ns as f64 / 1e3 / commits.max(1.0),
    ))
}

struct Measurement {
    latencies: Vec<Duration>,
    /// The leader's work during the measurement.
    leader: Meter,
    time: Duration,
}

async fn measure(
    processes: &Processes,
    clients: usize,
    duration: Duration,
) -> Result<Measurement, Failure> {
    let peers = processes.peers.clone();
    // The first write waits for an election, so it is not measured.
    write_until(peers.clone(), 0, Instant::now()).await?;
    let before = leader(processes).await?;
    let started = Instant::now();
    let end = started + duration;
    let writers = (1..=clients).map(|client| tokio::spawn(write_until(peers.clone(), client, end)));
    let mut latencies = Vec::new();
    for writer in writers.collect::<Vec<_>>() {
        let written = writer
            .await
            .map_err(|error| Failure::failed(error.to_string()))?;
        latencies.extend(written?);
    }
    let time = started.elapsed();
    let after = leader(processes).await?;
    if (before.id, before.term) != (after.id, after.term) {
        return Err(Failure::failed(
            "the leader changed during the measurement: is the machine busy? Try again",
        ));
    }
    let (before, after) = (before.meter, after.meter);
    let leader = Meter {
        core_ns: after.core_ns - before.core_ns,
        store_ns: after.store_ns - before.store_ns,
        total_ns: after.total_ns - before.total_ns,
        transactions: after.transactions - before.transactions,
    };
    Ok(Measurement {
        latencies,
        leader,
        time,
    })
}

/// Writes sequentially until `end`, at least once. Returns the latency of each write.
async fn write_until(
    peers: BTreeMap<u64, String>,
    client: usize,
    end: Instant,
) -> Result<Vec<Duration>, Failure> {
    let mut kv = Client::new(peers, Duration::from_secs(30));
    let mut latencies = Vec::new();
    loop {
        let key = format!("{client}-{}", latencies.len() % 100);
        let value = "x".repeat(100 - key.len());
        let started = Instant::now();
        kv.write(Write::Put { key, value }).await?;
        latencies.push(started.elapsed());
        if Instant::now() >= end {
            return Ok(latencies);
        }
    }
}

pub(crate) async fn leader(processes: &Processes) -> Result<Status, Failure> {
    for _ in 0..100 {
        let statuses = processes.statuses().await;
        if let Some(leader) = statuses
            .into_values()
            .flatten()
            .find(|it| it.role == "leader")
        {
            return Ok(leader);
        }
        sleep(Duration::from_millis(50)).await;
    }
    Err(Failure::failed("there is no leader"))
}
