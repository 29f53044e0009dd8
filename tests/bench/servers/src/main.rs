//! The key-value server and the example `locks` next to etcd and the floor. New clusters of three nodes do the same work in turns.

mod etcd;
mod floor;
mod load;
mod locks;
mod restart;
mod servers;
mod watch;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use clap::Parser;
use load::{Measured, Work, median};
use servers::{Kind, Servers};

#[derive(Debug, Parser)]
#[command(
    name = "cargo xtask bench --servers --",
    about = "Compare the key-value server and the example `locks` with etcd, and with the least that a request can cost"
)]
struct Options {
    /// How often each server does each work. The table shows medians
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// The length of a round, after its warm-up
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
    /// The etcd to compare with, of version 3.4 or newer
    #[arg(long, default_value = "etcd", value_name = "PATH")]
    etcd: PathBuf,
    /// The program `raftbare-kv`. Repeat this to compare it with another build, which must be newer than 0.1.13
    #[arg(long)]
    raftbare: Vec<PathBuf>,
    /// The example `locks`. Repeat this to compare it with another build
    #[arg(long)]
    locks: Vec<PathBuf>,
}

impl Options {
    fn new_directory(&self) -> Result<tempfile::TempDir> {
        let dir = self.dir.clone().unwrap_or_else(std::env::temp_dir);
        tempfile::tempdir_in(&dir).with_context(|| dir.display().to_string())
    }
}

struct Program {
    kind: Kind,
    name: String,
    file: PathBuf,
}

impl Program {
    /// Finds an etcd, and names it with its version.
    fn etcd(file: &Path) -> Result<Self> {
        let shown = file.display();
        let output = Command::new(file).arg("--version").output().with_context(|| {
            format!("cannot run {shown}: pass --etcd PATH, or run `apt install etcd-server` on Debian")
        })?;
        let text = String::from_utf8_lossy(&output.stdout);
        let version = text
            .lines()
            .find_map(|it| it.strip_prefix("etcd Version: "));
        let version =
            version.with_context(|| format!("{shown} is not an etcd server: correct --etcd"))?;
        Ok(Self {
            kind: Kind::Etcd,
            name: format!("etcd {version}"),
            // The nodes run in other directories, but a bare name is looked up in `PATH`.
            file: match file.components().count() {
                1 => file.to_owned(),
                _ => std::path::absolute(file)?,
            },
        })
    }

    async fn measure(&self, work: Work, options: &Options) -> Result<Measured> {
        let directory = options.new_directory()?;
        let mut servers = Servers::start(self.kind, &self.file, directory.path()).await?;
        let measured = load::measure(&servers, work, options.seconds).await;
        servers.stop().await.and(measured)
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let options = Options::parse();
    let mut all = vec![Program::etcd(&options.etcd)?];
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
    println!(
        "| | clients | server | per second | to etcd | to the last build | p50 ms | to the floor | p99 ms | CPU ms each | peak MB |"
    );
    println!("|---|---:|---|---:|---:|---:|---:|---:|---:|---:|---:|");
    for work in works(&options) {
        compare(&all, work, &options).await?;
    }
    watch::print_table(options.new_directory()?.path()).await?;
    if let Some(program) = options.raftbare.first() {
        restart::print_table(program, options.new_directory()?.path(), options.rounds).await?;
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

/// Returns the place of the last further build of the server at `place`.
fn last_build(all: &[Program], place: usize) -> Option<usize> {
    let kind = all.get(place)?.kind;
    let last = all.iter().rposition(|it| it.kind == kind);
    last.filter(|last| *last != place)
}

/// Measures one work on all servers, and prints a row for each.
async fn compare(all: &[Program], work: Work, options: &Options) -> Result<()> {
    let names = all.iter().map(|it| &*it.name);
    let names = Vec::from_iter(names.chain((work.clients == 1).then_some("floor")));
    let mut measured: Vec<_> = names.iter().map(|_| Vec::new()).collect();
    for round in 0..options.rounds {
        eprint!("\r{work}: round {} of {} ", round + 1, options.rounds);
        // The order turns from round to round.
        for place in (0..names.len()).map(|it| (it + round) % names.len()) {
            let one = match all.get(place) {
                Some(program) => program.measure(work, options).await,
                None => floor::measure(options.new_directory()?.path(), work, options.seconds)
                    .map_err(Into::into),
            };
            measured[place].push(one.with_context(|| format!("{}, {work}", names[place]))?);
        }
    }
    eprintln!();
    for (place, (name, rows)) in names.iter().zip(&measured).enumerate() {
        let of = |value: fn(&Measured) -> f64| median(rows.iter().map(value));
        let ratio = |place: usize, value: fn(&Measured) -> f64| {
            let pairs = rows.iter().zip(measured.get(place).into_iter().flatten());
            median(pairs.map(|(own, other)| value(own) / value(other)))
        };
        let speed = ratio(0, |it| it.per_second);
        let row = format!(
            "{:.0} | {speed:.2} | {:.2} | {:.3} | {:.2} | {:.2} | {:.4} | {:.0}",
            of(|it| it.per_second),
            last_build(all, place).map_or(f64::NAN, |last| ratio(last, |it| it.per_second)),
            of(|it| it.p50_ms),
            ratio(all.len(), |it| it.p50_ms),
            of(|it| it.p99_ms),
            of(|it| it.cpu_ms),
            of(|it| it.peak_megabytes),
        );
        println!(
            "| {} | {} | {name} | {} |",
            work.name(),
            work.clients,
            row.replace("NaN", "")
        );
    }
    Ok(())
}
