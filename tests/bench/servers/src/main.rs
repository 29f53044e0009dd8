//! The key-value server and the README's program next to etcd. New clusters of three nodes do the same work in turns.

mod etcd;
mod load;
mod locks;
mod servers;

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::Parser;
use load::{Measured, Work};
use raftbare_bench::plot::{self, Bars};
use servers::{Kind, Servers};

#[derive(Debug, Parser)]
#[command(
    name = "cargo xtask bench --servers --",
    about = "Compare the key-value server and the README's program with etcd"
)]
struct Options {
    /// How often each server does each work. The table shows medians
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// The length of a round
    #[arg(long, default_value_t = 3.0)]
    seconds: f64,
    /// The numbers of clients
    #[arg(long, value_delimiter = ',', default_value = "1,64")]
    clients: Vec<usize>,
    /// The lengths of the values to write, in bytes
    #[arg(long, value_delimiter = ',', default_value = "100,10240")]
    sizes: Vec<usize>,
    /// A directory on the disk to measure. The stores are removed afterwards [default: the system's temporary directory]
    #[arg(long)]
    dir: Option<PathBuf>,
    /// The program `raftbare-kv`. Repeat this to compare it with another build
    #[arg(long)]
    raftbare: Vec<PathBuf>,
    /// The program of the README, which is the example `locks`. Repeat this to compare it with another build
    #[arg(long)]
    locks: Vec<PathBuf>,
    /// Write a drawing to this file
    #[arg(long)]
    svg: Option<PathBuf>,
}

struct Program {
    kind: Kind,
    name: String,
    file: PathBuf,
}

impl Program {
    async fn measure(&self, work: Work, options: &Options) -> Result<Measured> {
        let dir = options.dir.clone().unwrap_or_else(std::env::temp_dir);
        let directory = tempfile::tempdir_in(&dir).with_context(|| dir.display().to_string())?;
        let servers = match Servers::start(self.kind, &self.file, directory.path()).await {
            etcd if self.kind == Kind::Etcd => {
                etcd.context("etcd must be installed: `apt install etcd-server` on Debian")?
            }
            other => other?,
        };
        let measured = load::measure(&servers, work, options.seconds).await;
        servers.stop().await.and(measured)
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let options = Options::parse();
    let mut all = vec![Program {
        kind: Kind::Etcd,
        name: "etcd".into(),
        file: "etcd".into(),
    }];
    for (kind, files) in [
        (Kind::Raftbare, &options.raftbare),
        (Kind::Locks, &options.locks),
    ] {
        for (place, file) in files.iter().enumerate() {
            let name = match place {
                0 => kind.name().to_owned(),
                _ => file.display().to_string(),
            };
            all.push(Program {
                kind,
                name,
                file: std::path::absolute(file)?,
            });
        }
    }
    println!("| | clients | server | per second | ratio | p50 ms | p99 ms | CPU ms each |");
    println!("|---|---:|---|---:|---:|---:|---:|---:|");
    let mut bars = Vec::new();
    for work in works(&options) {
        bars.push(compare(&all, work, &options).await?);
    }
    if let Some(file) = options.svg {
        let title = "Requests per second, in relation to etcd";
        let names: Vec<_> = all.iter().map(|it| &*it.name).collect();
        std::fs::write(&file, plot::svg(title, &names, &bars))?;
        eprintln!("the drawing is {}", file.display());
    }
    Ok(())
}

fn works(options: &Options) -> Vec<Work> {
    let sizes = options.sizes.iter().map(|&size| Some(size));
    let works = sizes.chain([None]).flat_map(|put| {
        let clients = options.clients.iter();
        clients.map(move |&clients| Work { put, clients })
    });
    works.collect()
}

/// Measures one work on all servers, prints a row for each, and returns their speeds.
async fn compare(all: &[Program], work: Work, options: &Options) -> Result<Bars> {
    let mut measured: Vec<_> = all.iter().map(|_| Vec::new()).collect();
    for round in 0..options.rounds {
        eprint!("\r{work}: round {} of {} ", round + 1, options.rounds);
        // The order turns from round to round.
        for place in (0..all.len()).map(|it| (it + round) % all.len()) {
            let one = all[place].measure(work, options).await;
            let name = &all[place].name;
            measured[place].push(one.with_context(|| format!("{name}, {work}"))?);
        }
    }
    eprintln!();
    let mut speeds = Vec::new();
    for (program, rows) in all.iter().zip(&measured) {
        let ratio = median(
            rows.iter()
                .zip(&measured[0])
                .map(|(own, etcd)| own.per_second / etcd.per_second),
        );
        speeds.push(ratio);
        let of = |value: fn(&Measured) -> f64| median(rows.iter().map(value));
        println!(
            "| {} | {} | {} | {:.0} | {ratio:.2} | {:.2} | {:.2} | {:.2} |",
            work.name(),
            work.clients,
            program.name,
            of(|it| it.per_second),
            of(|it| it.p50_ms),
            of(|it| it.p99_ms),
            of(|it| it.cpu_ms),
        );
    }
    Ok(Bars {
        label: work.to_string(),
        speeds,
    })
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<_> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}
