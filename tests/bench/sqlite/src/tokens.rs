//! The processor time of a write with a retry token, and the memory of its session, with an empty and a full session table.
//!
//! One node runs in this process, and all clients on the main thread. So the node's time is that of the other threads.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use raftbare_server::sqlite::rusqlite::{self, Connection};
use raftbare_server::sqlite::{Database, Sqlite};
use raftbare_server::{Context, Service, StateMachine};
use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

const FEW_SESSIONS: u32 = 1_000;
/// The numbers of clients and of writes in each measurement. Each write adds a session.
const LOADS: [(u32, u32); 2] = [(1, 2_000), (50, 10_000)];
const FILL_CLIENTS: u32 = 200;
const FILL_STEP: u32 = 100_000;

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    backend: Backend,
    /// The size of the full table
    #[arg(default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(20_000..))]
    sessions: u32,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Backend {
    Memory,
    Sqlite,
}

#[derive(Default, Serialize, Deserialize)]
struct Sum(i64);

impl StateMachine for Sum {
    type Command = i64;
    type Answer = i64;

    fn apply(&mut self, add: i64, _: &Context) -> i64 {
        self.0 += add;
        self.0
    }
}

struct SumTable;

impl Database for SumTable {
    type Command = i64;
    type Answer = i64;
    const SCHEMA: &[&str] = &["CREATE TABLE sums (sum INTEGER); INSERT INTO sums VALUES (0)"];

    fn apply(tables: &Connection, add: i64, _: &Context) -> rusqlite::Result<i64> {
        tables
            .prepare_cached("UPDATE sums SET sum = sum + ?")?
            .execute([add])?;
        tables
            .prepare_cached("SELECT sum FROM sums")?
            .query_row([], |row| row.get(0))
    }
}

/// The clients have a runtime without workers, so that their I/O stays on this thread too.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(options: &Options, ports: u16, dir: &Path) -> Result<()> {
    let api = format!("127.0.0.1:{}", u32::from(ports) + 1);
    let dir = tempfile::tempdir_in(dir)?;
    println!("{:?}:", options.backend);
    match options.backend {
        Backend::Memory => measure::<Sum>(options.sessions, &api, dir.path()).await,
        Backend::Sqlite => measure::<Sqlite<SumTable>>(options.sessions, &api, dir.path()).await,
    }
}

async fn measure<M: StateMachine + Send>(many: u32, api: &str, dir: &Path) -> Result<()> {
    let builder = Service::<M>::builder(1, dir).json_api(api);
    let node = builder.timeout(Duration::from_secs(60)).start().await?;
    let first_bytes = resident_bytes()?;
    let mut written = 0;
    for sessions in [FEW_SESSIONS, many] {
        while written < sessions {
            let writes = FILL_STEP.min(sessions - written);
            let micros = write(api, FILL_CLIENTS, writes).await?;
            written += writes;
            eprintln!("  filled to {written} sessions, at {micros:.0} µs per write");
        }
        for (clients, writes) in LOADS {
            let micros = write(api, clients, writes).await?;
            println!(
                "{written:>9} sessions, {clients:>2} clients: {micros:.0} µs of processor time per write"
            );
            written += writes;
        }
    }
    let bytes = resident_bytes()?.saturating_sub(first_bytes) / u64::from(written);
    println!("{bytes} bytes of resident memory per session, with all copies and the log");
    let sum = post(&mut connect(api).await?, "/write", "0").await?;
    ensure!(
        sum.trim() == written.to_string(),
        "{written} writes have added {sum}"
    );
    Ok(node.shutdown().await?)
}

/// Returns the node's processor time for one token and its write, in microseconds.
async fn write(api: &str, clients: u32, writes: u32) -> Result<f64> {
    let mut tasks = Vec::new();
    for client in 0..clients {
        let mut stream = connect(api).await?;
        let work = async move {
            for _ in (client..writes).step_by(clients as usize) {
                let token = post(&mut stream, "/token", "1").await?;
                post(&mut stream, &format!("/write?token={token}"), "1").await?;
            }
            anyhow::Ok(())
        };
        tasks.push(work);
    }
    let before = node_time()?;
    for result in JoinSet::from_iter(tasks).join_all().await {
        result?;
    }
    Ok((node_time()? - before).as_secs_f64() * 1e6 / f64::from(writes))
}

async fn connect(api: &str) -> Result<BufReader<TcpStream>> {
    Ok(BufReader::new(TcpStream::connect(api).await?))
}

async fn post(stream: &mut BufReader<TcpStream>, path: &str, body: &str) -> Result<String> {
    let len = body.len();
    let request = format!("POST {path} HTTP/1.1\r\nContent-Length: {len}\r\n\r\n{body}");
    stream.write_all(request.as_bytes()).await?;
    let mut head = String::new();
    while stream.read_line(&mut head).await? > "\r\n".len() {}
    let len = head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; len.context("the node has closed the connection")?.parse()?];
    stream.read_exact(&mut body).await?;
    let body = String::from_utf8(body)?;
    ensure!(
        head.starts_with("HTTP/1.1 200"),
        "{path} has failed: {body}"
    );
    Ok(body)
}

fn node_time() -> Result<Duration> {
    let clients = clock_gettime(ClockId::ThreadCPUTime);
    Ok((clock_gettime(ClockId::ProcessCPUTime) - clients).try_into()?)
}

fn resident_bytes() -> Result<u64> {
    let status = fs::read_to_string("/proc/self/status")?;
    let size = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    Ok(size
        .context("no VmRSS")?
        .trim_end_matches("kB")
        .trim()
        .parse::<u64>()?
        << 10)
}
