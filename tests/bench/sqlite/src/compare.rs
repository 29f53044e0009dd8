//! raftbare next to hiqlite. New clusters of three nodes do the same work in turns.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context as _, Result};

use crate::cluster::Cluster;
use crate::orders::{Load, Until, Work};

/// The rows in a command while the table is filled.
const BATCH: u64 = 50;

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// The program with a node of hiqlite
    #[arg(long)]
    hiqlite: PathBuf,
    /// How often each server does each work. The table shows medians
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..))]
    rounds: u64,
    /// The length of each measurement of writes and reads
    #[arg(long, default_value_t = 2.0)]
    seconds: f64,
    /// The number of rows with which the table begins
    #[arg(long, default_value_t = 500_000, value_parser = clap::value_parser!(u64).range(BATCH..))]
    rows: u64,
}

/// The figures of a round: the name of the line, the value, and its decimal places.
type Figures = Vec<(String, f64, usize)>;

pub(crate) async fn run(options: &Options, port: u64, dir: &Path) -> Result<()> {
    let hiqlite = OsString::from(&options.hiqlite);
    let servers = [
        (
            "raftbare",
            vec![std::env::current_exe()?.into(), "rows-node".into()],
        ),
        ("hiqlite", vec![hiqlite.clone(), "--fsync".into()]),
        ("hiqlite, answers before the fsync", vec![hiqlite]),
    ];
    let mut measured = servers.each_ref().map(|_| Vec::new());
    for round in 0..options.rounds as usize {
        // The order turns from round to round.
        for place in (0..servers.len()).map(|it| (it + round) % servers.len()) {
            let (name, command) = &servers[place];
            eprint!("round {} of {}, {name}:", round + 1, options.rounds);
            let directory = tempfile::tempdir_in(dir)?;
            let mut cluster = Cluster::new(command.clone(), port, directory.path());
            let figures = measure(&mut cluster, options).await;
            cluster.kill_all().await?;
            eprintln!();
            measured[place].push(figures.context(*name)?);
        }
    }
    println!("| | {} |", servers.map(|it| it.0).join(" | "));
    println!("|---|---:|---:|---:|");
    for (line, (name, _, places)) in measured[0][0].iter().enumerate() {
        let cell = |rounds: &Vec<Figures>| {
            let mut values: Vec<_> = rounds.iter().map(|it| it[line].1).collect();
            values.sort_by(f64::total_cmp);
            format!("{:.places$}", values[values.len() / 2])
        };
        println!("| {name} | {} |", measured.each_ref().map(cell).join(" | "));
    }
    Ok(())
}

async fn measure(cluster: &mut Cluster, options: &Options) -> Result<Figures> {
    let mut figures = Figures::new();
    let mut note = |name: &str, value: f64, places: usize| {
        eprint!(" {value:.places$}");
        figures.push((name.to_owned(), value, places));
    };
    (1..=3).try_for_each(|id| cluster.start(id))?;
    let (leader, _) = cluster.leader(3).await?;
    let insert = |first, rows| Work::Insert { first, rows };
    let load = |work, clients, until| Load {
        work,
        clients,
        until,
    };
    let (rows, time) = (
        options.rows / BATCH * BATCH,
        Until::Seconds(options.seconds),
    );
    let fill = load(insert(0, BATCH), 16, Until::Calls(rows / BATCH));
    let filled = cluster.load(leader, fill).await?.per_second * BATCH as f64;
    note(
        &format!("rows per second, {BATCH} in a command, 16 clients"),
        filled,
        0,
    );

    for (name, work, clients) in [
        ("writes per second, 1 client", insert(1 << 32, 1), 1),
        ("writes per second, 64 clients", insert(2 << 32, 1), 64),
        (
            "fresh reads per second, 1 client",
            Work::Read { below: rows },
            1,
        ),
        (
            "fresh reads per second, 64 clients",
            Work::Read { below: rows },
            64,
        ),
    ] {
        let speed = cluster.load(leader, load(work, clients, time)).await?;
        note(name, speed.per_second, 0);
        note("  their p99, ms", speed.p99_ms, 2);
    }
    let follower = leader % 3 + 1;
    note(
        "peak memory of the leader, MB",
        cluster.peak_memory(leader)?,
        0,
    );
    note(
        "peak memory of a follower, MB",
        cluster.peak_memory(follower)?,
        0,
    );

    // The follower misses the last row.
    let last = 3 << 32;
    cluster.kill(follower).await?;
    cluster
        .load(leader, load(insert(last, 1), 1, Until::Calls(1)))
        .await?;
    let restart = cluster.start_and_read(follower, last).await?;
    note(
        "restart after `kill -9`, to the first fresh read, s",
        restart,
        2,
    );

    cluster.find(follower, last, false).await?;
    let begun = Instant::now();
    cluster.start(4)?;
    cluster.find(4, last, false).await?;
    cluster.leader(4).await?;
    note(
        "a fourth node has all rows and a vote, s",
        begun.elapsed().as_secs_f64(),
        2,
    );
    Ok(figures)
}
