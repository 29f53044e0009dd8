//! [`Plain`]: a program that uses only the documented interface of [`Service`]. Its nodes are processes of this test.

use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftbare_kit::process::this_test;
use raftbare_kit::wait;
use raftbare_server::{Builder, Problem, Service, StateMachine, Stop, restore};
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use crate::nodes::Nodes;
use crate::program::{Load, Program};

/// The line in the log of a node whose start has returned.
const STARTED: &str = "the start has returned";

/// The state of a service.
pub(crate) trait State: StateMachine<Command: Send + Sync, Answer: Send> + Send {
    type Load: Load;
    const NAME: &str;
    /// The test that calls [`run_node`] for this state.
    const TEST: &str;
    /// As [`Program::LOADED`].
    const LOADED: &str;

    fn configure(builder: Builder<Self>) -> Builder<Self> {
        builder
    }

    /// Returns a command that leaves the state as it is.
    fn probe() -> Self::Command;

    /// `None`: the read was interrupted.
    fn checksum(&self) -> Option<u64>;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Settings {
    id: u64,
    directory: PathBuf,
    address: String,
    listen: String,
    first_nodes: Vec<(u64, String)>,
    join: Option<String>,
    backup: Option<PathBuf>,
}

pub(crate) async fn run_node<S: State>(settings: Settings) {
    tracing_subscriber::fmt()
        .with_ansi(false)
        .with_writer(std::io::stderr)
        .init();
    let stop = node::<S>(settings).await.unwrap_or_else(|it| it);
    eprintln!("error: {stop}");
    std::process::exit(stop.exit_code().into());
}

/// Runs until the input ends. The line `remove ID` removes a node, and `write NAME` writes until that succeeds. Any other
/// line is answered with a checksum of the state.
async fn node<S: State>(it: Settings) -> Result<Stop, Stop> {
    if let Some(backup) = it.backup {
        restore(backup, it.id, &it.directory)?;
    }
    let builder = S::configure(Service::builder(it.id, it.directory))
        .address(it.address)
        .listen(it.listen);
    let builder = match it.join {
        Some(member) => builder.join(member),
        None => builder.first_nodes(it.first_nodes),
    };
    let service = Arc::new(builder.start().await?);
    eprintln!("{STARTED}");
    let (runtime, shared) = (Handle::current(), service.clone());
    // The checksum of a large state takes long, and the test asks often.
    let reading = Arc::new(Mutex::new(()));
    std::thread::spawn(move || {
        for line in std::io::stdin().lines().map_while(Result::ok) {
            let (service, reading) = (shared.clone(), reading.clone());
            // After an error, the test asks again.
            runtime.spawn(async move {
                if let Some(id) = line.strip_prefix("remove ") {
                    let _ = service.remove_node(id.parse().unwrap()).await;
                } else if line.starts_with("write ") {
                    // A linearizable read shows that this node has applied the write.
                    while service.write(S::probe()).await.is_err()
                        || service.read(|_| ()).await.is_err()
                    {
                        sleep(Duration::from_millis(100)).await;
                    }
                    tracing::info!("{line} is applied");
                } else if let Ok(turn) = reading.try_lock_owned() {
                    let read = move |state: &S| {
                        state.checksum().inspect(|it| tracing::info!("{line}{it}."));
                        drop(turn);
                    };
                    let _ = service.read(read).await;
                }
            });
        }
        std::process::exit(0);
    });
    loop {
        if let Ok(stop) = timeout(Duration::from_millis(100), service.stopped()).await {
            return Ok(stop);
        }
        for problem in service.status().problems {
            assert!(
                !matches!(problem, Problem::StatesDiffer { .. }),
                "{problem}"
            );
        }
    }
}

pub(crate) struct Plain<S> {
    state: PhantomData<S>,
    /// Node 1 begins with this backup, and the others join it.
    backup: Option<PathBuf>,
    change: Option<Change>,
    /// Number of nodes that have begun to join.
    added: u64,
    /// How often the nodes have agreed. After the first time, they need no `first_nodes`.
    agreements: u64,
    /// How often the nodes were asked to write.
    probes: u64,
    /// Chooses the node that is asked next.
    turn: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Add(u64),
    Remove(u64),
}

impl<S> Plain<S> {
    pub(crate) fn new(backup: Option<PathBuf>) -> Self {
        Self {
            state: PhantomData,
            backup,
            change: None,
            added: 0,
            agreements: 0,
            probes: 0,
            turn: 0,
        }
    }
}

impl<S: State> Program for Plain<S> {
    type Load = S::Load;
    const NAME: &str = S::NAME;
    const LOADED: &str = S::LOADED;
    const NODES: u64 = 3;

    fn start(&self, nodes: &mut Nodes, id: u64) {
        let ids = nodes.ids();
        let backup = self.backup.as_ref().filter(|_| self.agreements == 0);
        let joins = self.change == Some(Change::Add(id)) || (backup.is_some() && id > 1);
        let first_nodes = ids
            .iter()
            .filter(|_| self.agreements == 0 && backup.is_none())
            .map(|&id| (id, nodes.proxy_address(id)));
        let settings = Settings {
            id,
            directory: nodes.processes.data_dir(id),
            address: nodes.proxy_address(id),
            listen: nodes.address(id),
            first_nodes: first_nodes.collect(),
            join: joins.then(|| nodes.proxy_address(ids[0])),
            backup: backup.filter(|_| id == 1).cloned(),
        };
        nodes
            .processes
            .start(id, &mut this_test(S::TEST, &settings));
    }

    fn begin_change(&mut self, nodes: &mut Nodes, choice: u64) {
        let ids = nodes.ids();
        if ids.len() == 3 || (ids.len() == 4 && choice.is_multiple_of(3)) {
            self.added += 1;
            let id = Self::NODES + self.added;
            self.change = Some(Change::Add(id));
            nodes.give_address(id);
            self.start(nodes, id);
        } else {
            self.change = Some(Change::Remove(
                ids[usize::try_from(choice).unwrap() % ids.len()],
            ));
        }
    }

    async fn continue_change(&mut self, nodes: &mut Nodes) -> Option<&'static str> {
        match (self.change, nodes.exited()) {
            (Some(Change::Add(id)), None) if nodes.processes.log(id).contains(STARTED) => {
                self.change = None;
                return Some("additions");
            }
            // In these troubles a join may well fail. The next start continues it.
            (Some(Change::Add(id)), Some((ended, log)))
                if ended == id && log.contains("error: cannot join") =>
            {
                self.start(nodes, id);
            }
            (Some(Change::Remove(id)), Some((ended, log)))
                if ended == id && log.contains("was removed") =>
            {
                self.change = None;
                nodes.forget(id);
                return Some("removals");
            }
            (Some(Change::Remove(id)), None) => {
                self.turn += 1;
                let ids = nodes.ids();
                nodes.processes[ids[self.turn % ids.len()]].send_line(&format!("remove {id}"));
            }
            (_, ended) => assert_eq!(ended, None, "a node has ended on its own"),
        }
        None
    }

    fn is_changing(&self) -> bool {
        self.change.is_some()
    }

    async fn voters(&mut self, nodes: &mut Nodes) -> Vec<u64> {
        self.expect_writes(nodes, &nodes.ids()).await;
        nodes.ids()
    }

    async fn expect_writes(&mut self, nodes: &mut Nodes, ids: &[u64]) {
        self.probes += 1;
        let request = format!("write {}", self.probes);
        for &id in ids {
            nodes.processes[id].send_line(&request);
        }
        let answer = format!("{request} is applied");
        let has_written = |&id: &u64| nodes.processes[id].log().contains(&answer);
        wait::until(&format!("each of {ids:?} has written"), || {
            ids.iter().all(has_written)
        })
        .await;
    }

    async fn expect_agreement(&mut self, nodes: &mut Nodes) {
        self.agreements += 1;
        let request = format!("state {}: ", self.agreements);
        wait::until_ok("the nodes agree", async || {
            // A write without an answer can still be applied between two of these reads.
            let mut checksums = BTreeSet::new();
            for id in nodes.ids() {
                nodes.processes[id].send_line(&request);
                let log = nodes.processes.log(id);
                checksums.insert(
                    log.rsplit_once(&request)
                        .and_then(|it| Some(it.1.split_once('.')?.0.to_owned())),
                );
            }
            assert_eq!(nodes.exited(), None, "a node has ended on its own");
            let agree = checksums.len() == 1 && !checksums.contains(&None);
            agree.then_some(()).ok_or_else(|| format!("{checksums:?}"))
        })
        .await;
    }
}
