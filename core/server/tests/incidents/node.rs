//! The process of a node. It obeys lines on its input, prints its view whenever that changes, and logs to standard error.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use raftbare::replica::Batch;
use raftbare_kit::process::{child_settings, stdin_lines};
use raftbare_server::internal::store::{
    LogStore, Payload, ReadSnapshot, SnapshotFile, Store, StoreError,
};
use raftbare_server::{Context, LeaderChange, Problem, Service, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

/// The job of a child process. It ends with its standard input.
#[derive(Serialize, Deserialize)]
pub(crate) enum Child {
    Node(Settings),
    BusyLoop,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Settings {
    pub(crate) id: u64,
    pub(crate) directory: PathBuf,
    /// The address behind this node's proxy.
    pub(crate) listen: String,
    /// The addresses of the proxies.
    pub(crate) first_nodes: BTreeMap<u64, String>,
}

/// The part of its status that a node prints.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct View {
    /// With its term.
    pub(crate) leader: Option<(u64, u64)>,
    /// Until then, the node can lack the entry that makes it a voter.
    pub(crate) has_applied: bool,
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

/// Does the job of a child process and exits, if this process is a child.
pub(crate) fn run_if_child() {
    match child_settings() {
        None => return,
        Some(Child::Node(settings)) => run(settings).unwrap(),
        Some(Child::BusyLoop) => {
            let stdin = stdin_lines();
            while !stdin.is_closed() {}
        }
    }
    std::process::exit(0);
}

#[tokio::main(flavor = "current_thread")]
async fn run(settings: Settings) -> Result<(), Box<dyn Error>> {
    let log = tracing_subscriber::fmt().with_ansi(false);
    log.with_writer(std::io::stderr).init();
    let builder = Service::<Count>::builder(settings.id, settings.directory)
        .first_nodes(settings.first_nodes)
        .listen(settings.listen)
        .wrap_store(|store| Box::new(SlowStore(store)));
    let service = Arc::new(builder.start().await?);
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

async fn show(service: Arc<Service<Count>>) {
    let mut shown = View::default();
    loop {
        let status = service.status();
        let view = View {
            leader: status.leader.map(|id| (id, status.term)),
            has_applied: status.applied > 0,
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
