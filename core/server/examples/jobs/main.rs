//! A job queue with leases and a status page. Run `cargo run -p raftbare-server --example jobs node 1`, and the same with 2
//! and 3 in other terminals. Open <http://127.0.0.1:7211>. Then run it with `add TEXT…`, and with `work`.
//!
//! To keep the jobs in SQLite, run all nodes with `--features sqlite --example jobs -- node 1 --sqlite`.

mod queue;
#[cfg(feature = "sqlite")]
mod tables;

use std::error::Error;
use std::sync::Arc;

use queue::{Command, Jobs};
#[cfg(feature = "sqlite")]
use raftbare_server::sqlite::Sqlite;
use raftbare_server::{Client, Queries, Service};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

const NODES: [&str; 3] = ["127.0.0.1:7201", "127.0.0.1:7202", "127.0.0.1:7203"];

type Outcome = Result<(), Box<dyn Error + Send + Sync>>;

/// The queue in memory, or in SQLite.
trait Queue: Queries<Query = (u64, usize), Found = (usize, Vec<(u64, String)>)> + Send {}

impl Queue for Jobs {}
#[cfg(feature = "sqlite")]
impl Queue for Sqlite<tables::JobTables> {}

#[tokio::main]
async fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match &arguments[..] {
        [what, id] if what == "node" => node::<Jobs>(id.parse()?, "jobs").await,
        #[cfg(feature = "sqlite")]
        [what, id, flag] if what == "node" && flag == "--sqlite" => {
            node::<Sqlite<tables::JobTables>>(id.parse()?, "jobs-sqlite").await
        }
        #[cfg(not(feature = "sqlite"))]
        [.., flag] if flag == "--sqlite" => Err("build with `--features sqlite`".into()),
        [what, texts @ ..] if what == "add" => add(texts).await,
        [what] if what == "work" => work().await,
        _ => Err("usage: jobs node 1|2|3 [--sqlite], jobs add TEXT…, or jobs work".into()),
    }
}

async fn node<Q: Queue>(id: u64, name: &str) -> Outcome {
    tracing_subscriber::fmt::init();
    let builder = Service::<Q>::builder(id, format!("{name}-{id}")).queries();
    let jobs = Arc::new(builder.first_nodes((1..).zip(NODES)).start().await?);
    let listener = TcpListener::bind(format!("127.0.0.1:{}", 7210 + id)).await?;
    loop {
        tokio::select! {
            visitor = listener.accept() => drop(tokio::spawn(page(jobs.clone(), visitor?.0))),
            stop = jobs.stopped() => return Err(stop.into()),
        }
    }
}

async fn page(jobs: Arc<Service<impl Queue>>, mut visitor: TcpStream) -> Outcome {
    let mut request = BufReader::new(&mut visitor).lines();
    while request.next_line().await?.is_some_and(|it| !it.is_empty()) {}
    let status = jobs.status();
    let mut lines = vec![format!("{}, version {}", status.role, status.version)];
    lines.extend(status.problems.iter().map(ToString::to_string));
    if let Ok((count, first)) = jobs.query_old((0, 20)).await {
        lines.push(format!("\n{count} jobs"));
        lines.extend(first.iter().map(|(id, text)| format!("{id:>8}  {text}")));
    }
    let head = "HTTP/1.0 200 OK\r\nContent-Type: text/plain; charset=utf-8\r\nRefresh: 1";
    let answer = format!("{head}\r\n\r\n{}\n", lines.join("\n"));
    Ok(visitor.write_all(answer.as_bytes()).await?)
}

async fn add(texts: &[String]) -> Outcome {
    let jobs = Client::<Jobs>::connect(NODES).await?;
    for text in texts {
        jobs.write(Command::Add(text.clone())).await?;
    }
    Ok(())
}

/// Runs jobs until none is available. If this worker dies, its lease expires after five seconds, and another worker gets the job.
async fn work() -> Outcome {
    let jobs = Client::<Jobs>::connect(NODES).await?;
    while let Some(id) = jobs.write(Command::Take { lease_ms: 5_000 }).await? {
        let (_, page) = jobs.query((id, 1)).await?;
        if let Some((_, text)) = page.first().filter(|it| it.0 == id) {
            println!("job {id}: {text}");
        }
        jobs.write(Command::Finish(id)).await?;
    }
    Ok(())
}
