//! The process of a node. It obeys lines on its input, prints its view whenever that changes, and logs to standard error.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use raftbare::NodeId;
use raftbare::replica::Batch;
use raftbare_kit::process::{child_settings, stdin_lines};
use raftbare_server::custom::{Custom, Dialect};
use raftbare_server::internal::store::{
    LogStore, Owner, Payload, ReadSnapshot, SnapshotFile, Store, StoreError,
};
use raftbare_server::{Context, LeaderChange, Problem, Service, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::net::TcpListener;
use tokio::time::{sleep, timeout};

/// The job of a child process. It ends with its standard input.
#[derive(Serialize, Deserialize)]
pub(crate) enum Child {
    /// The node ID, the data directory, and the address of each node as this node must use it.
    Node(u64, PathBuf, BTreeMap<u64, String>),
    BusyLoop,
}

/// The part of its status that a node prints.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct View {
    /// With its term.
    pub(crate) leader: Option<(u64, u64)>,
    pub(crate) changes: Vec<LeaderChange>,
    pub(crate) problems: Vec<String>,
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

static IS_DISK_STALLED: AtomicBool = AtomicBool::new(false);
static IS_THREAD_BLOCKED: AtomicBool = AtomicBool::new(false);

fn block_while(flag: &AtomicBool) {
    while flag.load(Relaxed) {
        thread::sleep(Duration::from_millis(10));
    }
}

#[derive(Debug)]
struct SlowStore(LogStore);

impl Store for SlowStore {
    fn identity(&self) -> u64 {
        self.0.identity()
    }

    fn save(&mut self, batch: &Batch<Payload>) -> Result<(), StoreError> {
        block_while(&IS_DISK_STALLED);
        self.0.save(batch)
    }

    fn create_own_snapshot(&mut self) -> Result<SnapshotFile, StoreError> {
        self.0.create_own_snapshot()
    }

    fn snapshot(&self) -> Result<Box<dyn ReadSnapshot>, StoreError> {
        self.0.snapshot()
    }

    fn clean(&mut self) -> Result<bool, StoreError> {
        self.0.clean()
    }
}

/// The handshakes of every service.
#[derive(Debug)]
struct Plain;

impl Dialect for Plain {
    fn prefix(&self, _to: u64) -> Vec<u8> {
        Vec::new()
    }

    fn refusal(&self, _response: &[u8]) -> Option<String> {
        None
    }

    fn explain(&self, problem: Problem) -> String {
        problem.to_string()
    }
}

/// Does the job of a child process and exits, if this process is a child.
pub(crate) fn run_if_child() {
    match child_settings() {
        None => return,
        Some(Child::Node(id, directory, routes)) => run(id, &directory, routes).unwrap(),
        Some(Child::BusyLoop) => {
            let stdin = stdin_lines();
            while !stdin.is_closed() {}
        }
    }
    std::process::exit(0);
}

#[tokio::main(flavor = "current_thread")]
async fn run(
    id: u64,
    directory: &Path,
    routes: BTreeMap<u64, String>,
) -> Result<(), Box<dyn Error>> {
    let log = tracing_subscriber::fmt().with_ansi(false);
    log.with_writer(std::io::stderr).init();
    let service = Arc::new(start(id, directory, routes).await?);
    tokio::spawn(show(service.clone()));
    let writer = service.clone();
    // A stalled disk shows only if there is something to write.
    tokio::spawn(async move {
        loop {
            let _ = writer.write(()).await;
            sleep(Duration::from_millis(200)).await;
        }
    });
    let mut lines = stdin_lines();
    while let Some(line) = lines.recv().await {
        match &*line {
            "stall the disk" => IS_DISK_STALLED.store(true, Relaxed),
            "block the thread" => {
                IS_THREAD_BLOCKED.store(true, Relaxed);
                let service = service.clone();
                tokio::spawn(
                    async move { service.peek(|_| block_while(&IS_THREAD_BLOCKED)).await },
                );
            }
            "log the metrics" => eprintln!("{}", service.metrics().await),
            "continue" => {
                IS_DISK_STALLED.store(false, Relaxed);
                IS_THREAD_BLOCKED.store(false, Relaxed);
            }
            _ => {
                let to = line
                    .strip_prefix("transfer to ")
                    .ok_or("an unknown request")?
                    .parse()?;
                // Raft abandons a transfer if the target does not catch up within an election timeout.
                while service.status().role.is_leader() {
                    let _ = timeout(Duration::from_secs(1), service.transfer_leadership(to)).await;
                }
            }
        }
    }
    Ok(service.shutdown().await?)
}

async fn start(
    id: u64,
    directory: &Path,
    routes: BTreeMap<u64, String>,
) -> Result<Service<Count>, Box<dyn Error>> {
    let owner = Owner {
        id: NodeId::new(id),
        format: 1,
    };
    if !LogStore::exists(directory)? {
        LogStore::make(directory, owner, |_| Ok(()))?;
    }
    let (store, stored) = LogStore::open(directory, owner, true)?;
    let custom = Custom {
        store: (Box::new(SlowStore(store)), stored),
        routes,
        dialect: Arc::new(Plain),
        recorder: None,
        snapshot_after: 1_000_000,
    };
    let listener = TcpListener::bind(&custom.routes[&id]).await?;
    let (service, access) = custom.start(Service::builder(id, directory)).await?;
    let access = Arc::new(access);
    let shared = access.clone();
    access.accept(listener, move |incoming, hello| {
        let access = shared.clone();
        async move { access.serve(incoming, &hello).await }
    })?;
    if id == 1 {
        let voters = [1, 2, 3].map(NodeId::new);
        access.visit(move |it| it.engine.bootstrap(&voters)).await;
    }
    Ok(service)
}

async fn show(service: Arc<Service<Count>>) {
    let mut shown = View::default();
    loop {
        let status = service.status();
        let view = View {
            leader: status.leader.map(|id| (id, status.term)),
            changes: status.leader_changes,
            problems: status.problems.iter().map(Problem::to_string).collect(),
        };
        if view != shown {
            println!("{}", serde_json::json!(view));
            shown = view;
        }
        sleep(Duration::from_millis(50)).await;
    }
}
