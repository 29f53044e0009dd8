//! `bench`: throughput and latency of three nodes on this machine.

use std::path::Path;
use std::time::{Duration, Instant};

use tokio::time::sleep;

use crate::lab::probe::Report;
use crate::lab::processes::{Processes, client};
use crate::pairs::Write;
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
        "disk: the share of the time in which the leader writes to its log.\n\
         snapshots: how many a leader had to send, because a follower lacked more than entries.",
    )?;
    print_line("| clients | commits/s | p50 ms | p99 ms | transactions/s | disk | snapshots |")?;
    print_line("|---|---|---|---|---|---|---|")?;
    let mut signals = StopSignals::new()?;
    for clients in [1, 64] {
        measure_row(dir, clients, seconds, &mut signals).await?;
    }
    Ok(())
}

async fn measure_row(
    dir: &Path,
    clients: usize,
    seconds: u64,
    signals: &mut StopSignals,
) -> Result<(), Failure> {
    let dir = dir.join(format!("raftbare-kv-bench-{}", std::process::id()));
    let processes = Processes::start(&dir, 3)?;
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
        transactions,
        disk_seconds,
        time,
    } = measured;
    latencies.sort_unstable();
    let at = |percent: usize| {
        let latency = latencies.get(latencies.len() * percent / 100);
        latency.map_or(0.0, |it| it.as_secs_f64() * 1e3)
    };
    let seconds = time.as_secs_f64();
    print_line(format_args!(
        "| {clients} | {:.0} | {:.2} | {:.2} | {:.0} | {:.1} % | {snapshots} |",
        latencies.len() as f64 / seconds,
        at(50),
        at(99),
        transactions / seconds,
        100.0 * disk_seconds / seconds,
    ))
}

struct Measurement {
    latencies: Vec<Duration>,
    /// The leader's writes to its log, and the time that they have taken.
    transactions: f64,
    disk_seconds: f64,
    time: Duration,
}

async fn measure(
    processes: &Processes,
    clients: usize,
    duration: Duration,
) -> Result<Measurement, Failure> {
    let peers = processes.peers();
    // The first write waits for an election, so it is not measured.
    write_until(peers.clone(), 0, Instant::now()).await?;
    let before = leader(processes).await?;
    let started = Instant::now();
    let end = started + duration;
    let writers = (1..=clients).map(|writer| tokio::spawn(write_until(peers.clone(), writer, end)));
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
    let increase = |name| after.metric(name) - before.metric(name);
    Ok(Measurement {
        latencies,
        transactions: increase("store_seconds_count"),
        disk_seconds: increase("store_seconds_sum"),
        time,
    })
}

/// Writes sequentially until `end`, at least once. Returns the latency of each write.
async fn write_until(peers: String, writer: usize, end: Instant) -> Result<Vec<Duration>, Failure> {
    let kv = client(peers, Duration::from_secs(30)).await?;
    let mut latencies = Vec::new();
    loop {
        let key = format!("{writer}-{}", latencies.len() % 100);
        let value = "x".repeat(100 - key.len());
        let started = Instant::now();
        kv.write(Some(Write::Put { key, value })).await?;
        latencies.push(started.elapsed());
        if Instant::now() >= end {
            return Ok(latencies);
        }
    }
}

pub(crate) async fn leader(processes: &Processes) -> Result<Report, Failure> {
    for _ in 0..100 {
        let reports = processes.reports().await;
        if let Some(leader) = reports.into_values().flatten().find(Report::leads) {
            return Ok(leader);
        }
        sleep(Duration::from_millis(50)).await;
    }
    Err(Failure::failed("there is no leader"))
}
