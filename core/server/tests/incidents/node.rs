//! The process of a node. It obeys lines on its input, prints its view whenever that changes, and logs to standard error.

use std::error::Error;
use std::io::stdin;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use raftbare::NodeId;
use raftbare::replica::Batch;
use raftbare_server::custom::{Custom, Dialect};
use raftbare_server::internal::store::{LogStore, Owner, Payload, ReadSnapshot, Store, StoreError};
use raftbare_server::{Context, LeaderChange, Problem, Service, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::net::TcpListener;
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::sleep;

/// The part of its status and its metrics that a node prints.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct View {
    /// With its term.
    pub(crate) leader: Option<(u64, u64)>,
    pub(crate) changes: Vec<LeaderChange>,
    pub(crate) problems: Vec<String>,
    pub(crate) metrics: Vec<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct Count(u64);

impl StateMachine for Count {
    type Command = ();
    type Answer = ();

    fn apply(&mut self, (): (), _context: &Context) {
        self.0 += 1;
    }
}

/// Number of milliseconds that the disk needs for a batch, beyond its real time.
static DISK_MS: AtomicU64 = AtomicU64::new(0);

#[derive(Debug)]
struct SlowStore(LogStore);

impl Store for SlowStore {
    fn identity(&self) -> u64 {
        self.0.identity()
    }

    fn save(&mut self, batch: &Batch<Payload>) -> Result<(), StoreError> {
        let mut waited_ms = 0;
        while waited_ms < DISK_MS.load(Relaxed) {
            thread::sleep(Duration::from_millis(50));
            waited_ms += 50;
        }
        self.0.save(batch)
    }

    fn save_own_snapshot(&mut self, offset: u64, bytes: &[u8]) -> Result<(), StoreError> {
        self.0.save_own_snapshot(offset, bytes)
    }

    fn snapshot(&self) -> Result<Box<dyn ReadSnapshot>, StoreError> {
        self.0.snapshot()
    }

    fn clean(&mut self) -> Result<bool, StoreError> {
        self.0.clean()
    }
}

/// The greetings of every service.
#[derive(Debug)]
struct Plain;

impl Dialect for Plain {
    fn prefix(&self, _to: u64) -> Vec<u8> {
        Vec::new()
    }

    fn check(&self, _answer: &[u8]) -> Result<(), String> {
        Err("the answer has no card".into())
    }

    fn explain(&self, problem: Problem) -> String {
        problem.to_string()
    }
}

/// Runs until the input ends. `routes` has the addresses of nodes 1 to 3, as this node must use them.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(id: u64, folder: &Path, routes: &[String]) -> Result<(), Box<dyn Error>> {
    let log = tracing_subscriber::fmt().with_ansi(false);
    log.with_writer(std::io::stderr).init();
    let service = Arc::new(start(id, folder, routes).await?);
    tokio::spawn(show(service.clone()));
    let writer = service.clone();
    tokio::spawn(async move {
        loop {
            let _ = writer.write(()).await;
            sleep(Duration::from_millis(200)).await;
        }
    });
    let (sender, mut lines) = unbounded_channel();
    thread::spawn(move || stdin().lines().try_for_each(|it| sender.send(it)));
    while let Some(line) = lines.recv().await {
        let line = line?;
        let (verb, number) = line.split_once(' ').ok_or("a verb and a number")?;
        let number = number.parse()?;
        let block = move |_: &Count| thread::sleep(Duration::from_millis(number));
        match verb {
            "disk" => DISK_MS.store(number, Relaxed),
            "block" => service.peek(block).await?,
            // The test sees whether it has worked.
            _ => drop(service.transfer_leadership(number).await),
        }
    }
    Ok(service.shutdown().await?)
}

async fn start(
    id: u64,
    folder: &Path,
    routes: &[String],
) -> Result<Service<Count>, Box<dyn Error>> {
    let owner = Owner {
        id: NodeId::new(id),
        format: 1,
    };
    if !LogStore::exists(folder)? {
        LogStore::make(folder, owner, |_| Ok(()))?;
    }
    let (store, stored) = LogStore::open(folder, owner, true)?;
    let custom = Custom {
        store: (Box::new(SlowStore(store)), stored),
        routes: (1..).zip(routes.iter().cloned()).collect(),
        dialect: Arc::new(Plain),
        recorder: None,
        snapshot_after: 1_000_000,
    };
    let listener = TcpListener::bind(&custom.routes[&id]).await?;
    let (service, access) = custom.start(Service::builder(id, folder)).await?;
    let access = Arc::new(access);
    let shared = access.clone();
    access.accept(listener, move |incoming, hello| {
        let access = shared.clone();
        async move { access.serve(incoming, &hello).await }
    })?;
    if id == 1 {
        let voters = [1, 2, 3].map(NodeId::new);
        access.visit(move |it| it.engine.found(&voters)).await;
    }
    Ok(service)
}

async fn show(service: Arc<Service<Count>>) {
    let mut shown = View::default();
    loop {
        let status = service.status();
        let mut view = View {
            leader: status.leader.map(|id| (id, status.term)),
            changes: status.leader_changes,
            problems: status.problems.iter().map(Problem::to_string).collect(),
            metrics: shown.metrics.clone(),
        };
        if view != shown {
            let metrics = service.metrics().await;
            let lines = metrics.lines().filter(|it| it.contains("leader_changes"));
            view.metrics = lines.map(String::from).collect();
            println!("{}", serde_json::json!(view));
            shown = view;
        }
        sleep(Duration::from_millis(50)).await;
    }
}
