//! The job queue with more jobs than fit into memory: restarts, new nodes, and leaders that die.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use raftbare_server::Client;
use tokio::task::block_in_place;
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::files::{copy, evict};
use crate::orders::{Load, Until, Work, address};
use crate::queue::Jobs;
use crate::traffic::{CLIENTS, Traffic};

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// The number of jobs, of 500 bytes each. A million need 2 GB of disk
    #[arg(default_value_t = 2_000_000, value_parser = clap::value_parser!(u64).range(1_000..))]
    jobs: u64,
    /// The address space of each node, in MB, as for `ulimit -v`
    #[arg(long, default_value_t = 1_000)]
    memory: u64,
    /// How often the leader is killed
    #[arg(long, default_value_t = 5)]
    kills: usize,
    /// Keep the nodes in this directory. A later run with it continues with the jobs of node 1
    #[arg(long)]
    keep: Option<PathBuf>,
    /// End when node 1 has its jobs
    #[arg(long, requires = "keep")]
    only_fill: bool,
}

struct Run {
    cluster: Cluster,
    /// The most resident memory of any node so far, in MB.
    peak: f64,
}

pub(crate) async fn run(options: &Options, port: u64, dir: &Path) -> Result<()> {
    let temporary = tempfile::tempdir_in(dir)?;
    let directory = options.keep.as_deref().unwrap_or(temporary.path());
    let next = leave_one_node(directory).with_context(|| directory.display().to_string())?;
    // Each arena of glibc's allocator reserves 64 MB of address space, and there are up to eight for each core.
    let limit = options.memory * 1_000_000 / 1_024;
    let limited = format!(r#"ulimit -v {limit} && MALLOC_ARENA_MAX=4 exec "$0" jobs-node "$@""#);
    let command = vec![
        "sh".into(),
        "-c".into(),
        limited.into(),
        std::env::current_exe()?.into(),
    ];
    let cluster = Cluster::new(command, port, directory);
    let mut run = Run { cluster, peak: 0.0 };
    println!("| | |\n|---|---|");
    let jobs = run.fill(options.jobs, &address(port, 1)).await?;
    run.kill(1).await?;
    if !options.only_fill {
        let file = run.database(1);
        let megabytes = fs::metadata(&file)?.len() as f64 / 1e6;
        println!("| the database | {jobs} jobs, {megabytes:.0} MB |");
        let speed = copy(&file, directory, || ())?;
        println!("| a plain copy with fsync | {speed} |");
        run.restart_cold("the only node", 1).await?;

        let mut traffic = Traffic::start(&address(port, 1)).await?;
        let speed = block_in_place(|| copy(&file, directory, || drop(traffic.lap())))?;
        println!("| the same under load | {speed}; {} |", traffic.lap());
        run.join(next, &mut traffic).await?;
        run.join(next + 1, &mut traffic).await?;
        run.kill_leaders(options.kills, &mut traffic).await?;
        let acknowledged = traffic.stop().await?;

        let (leader, _) = run.cluster.leader(3).await?;
        let follower = if leader == 1 { next } else { 1 };
        run.kill(follower).await?;
        run.restart_cold("a follower", follower).await?;
        let ids = run.cluster.ids();
        for &id in &ids {
            run.cluster.find(id, 0, true).await?;
        }
        for id in ids {
            run.kill(id).await?;
            let checked = acknowledged.check(&run.database(id), jobs);
            checked.with_context(|| format!("the database of node {id} is wrong"))?;
        }
        let (added, finished) = (acknowledged.added, acknowledged.finished);
        println!("| checked in the files of all nodes | {added} jobs added, {finished} finished |");
    }
    println!("| peak resident memory of any node | {:.0} MB |", run.peak);
    Ok(())
}

/// Removes the nodes that have joined in an earlier run. Returns the number for the next node.
fn leave_one_node(directory: &Path) -> Result<u64> {
    fs::create_dir_all(directory)?;
    let ids = fs::read_dir(directory)?.filter_map(|it| it.ok()?.file_name().to_str()?.parse().ok());
    let others: Vec<u64> = ids.filter(|&id| id != 1).collect();
    if !others.is_empty() {
        raftbare_server::recover(1, directory.join("1"), &others)?;
    }
    for id in &others {
        fs::remove_dir_all(directory.join(id.to_string()))?;
    }
    Ok(others.into_iter().max().unwrap_or(1) + 1)
}

impl Run {
    fn database(&self, id: u64) -> PathBuf {
        self.cluster.directory_of(id).join("state.sqlite")
    }

    async fn kill(&mut self, id: u64) -> Result<()> {
        self.peak = self.peak.max(self.cluster.peak_memory(id)?);
        self.cluster.kill(id).await
    }

    /// Starts node 1, and adds one job per command until it has enough. Returns their number.
    async fn fill(&mut self, wanted: u64, address: &str) -> Result<u64> {
        self.cluster.start(1)?;
        self.cluster.leader(1).await?;
        let before = Client::<Jobs>::open([address])
            .await?
            .query((0, 0))
            .await?
            .0 as u64;
        let (mut jobs, begun) = (before, Instant::now());
        while jobs < wanted {
            let more = (wanted - jobs).min(500_000);
            let load = Load {
                work: Work::Insert {
                    first: jobs,
                    rows: 1,
                },
                clients: 1_000,
                until: Until::Calls(more),
            };
            let speed = self.cluster.load(1, load).await?.per_second;
            jobs += more;
            eprintln!("{jobs} of {wanted} jobs, {speed:.0} per second");
        }
        if jobs > before {
            let speed = (jobs - before) as f64 / begun.elapsed().as_secs_f64();
            println!("| 1,000 tasks fill one node | {speed:.0} jobs per second |");
        }
        Ok(jobs)
    }

    async fn restart_cold(&mut self, name: &str, id: u64) -> Result<()> {
        evict(&self.cluster.directory_of(id))?;
        let seconds = self.cluster.start_and_read(id, 0).await?;
        println!("| restart of {name}, empty page cache | first fresh read after {seconds:.2} s |");
        Ok(())
    }

    async fn join(&mut self, id: u64, traffic: &mut Traffic) -> Result<()> {
        let voters = self.cluster.ids().len();
        let (leader, term) = self.cluster.leader(voters).await?;
        traffic.lap();
        sleep(Duration::from_secs(3)).await;
        println!(
            "| {CLIENTS} clients, {voters} of 3 nodes | {} |",
            traffic.lap()
        );
        let file = self.database(leader);
        block_in_place(|| evict(&file))?;
        let megabytes = fs::metadata(file)?.len() as f64 / 1e6;
        eprintln!("node {id} joins");
        traffic.lap();
        let seconds = self.cluster.start_and_read(id, 0).await?;
        let elections = self.cluster.leader(voters + 1).await?.1 - term;
        let (speed, writes) = (megabytes / seconds, traffic.lap());
        println!(
            "| a node joins | {seconds:.1} s, {speed:.0} MB/s; {writes}; {elections} elections |"
        );
        Ok(())
    }

    /// Each leader starts again when the others have elected the next one.
    async fn kill_leaders(&mut self, kills: usize, traffic: &mut Traffic) -> Result<()> {
        for _ in 0..kills {
            let (leader, _) = self.cluster.leader(3).await?;
            traffic.lap();
            sleep(Duration::from_secs(2)).await;
            self.kill(leader).await?;
            self.cluster.leader(3).await?;
            sleep(Duration::from_secs(1)).await;
            let seconds = self.cluster.start_and_read(leader, 0).await?;
            let writes = traffic.lap();
            println!(
                "| the leader is killed, and restarts | first fresh read after {seconds:.2} s; {writes} |"
            );
        }
        Ok(())
    }
}
