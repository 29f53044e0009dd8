//! [`Plain`]: a program that uses only the documented interface of [`Service`]. Its nodes are processes of this test.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbare_kv::pairs::Pairs;
use raftbare_kv::protocol::encode;
use raftbare_server::internal::checksum::checksum;
use raftbare_server::{Service, Stop};
use serde::{Deserialize, Serialize};
use tokio::process::Command;
use tokio::runtime::Handle;
use tokio::time::sleep;

use crate::nodes::Nodes;
use crate::program::{PATIENCE, Program};

/// The environment variable that makes a process a node.
pub(crate) const SETTINGS: &str = "RAFTBARE_CHAOS_NODE";

/// The line in the log of a node whose start has returned.
const STARTED: &str = "the start has returned";

#[derive(Serialize, Deserialize)]
struct Settings {
    id: u64,
    folder: PathBuf,
    address: String,
    listen: String,
    first_nodes: Vec<(u64, String)>,
    join: Option<String>,
}

pub(crate) async fn run_node(settings: &str) {
    tracing_subscriber::fmt()
        .with_ansi(false)
        .with_writer(std::io::stderr)
        .init();
    let stop = node(serde_json::from_str(settings).unwrap())
        .await
        .unwrap_or_else(|it| it);
    eprintln!("error: {stop}");
    std::process::exit(stop.exit_code().into());
}

/// Runs until the input ends. The line `remove ID` removes a node, and any other is answered with a checksum of the state.
async fn node(it: Settings) -> Result<Stop, Stop> {
    let builder = Service::<Pairs>::builder(it.id, it.folder)
        .address(it.address)
        .listen(it.listen);
    let builder = match it.join {
        Some(member) => builder.join(member),
        None => builder.first_nodes(it.first_nodes),
    };
    let service = Arc::new(builder.start().await?);
    eprintln!("{STARTED}");
    let (runtime, shared) = (Handle::current(), service.clone());
    std::thread::spawn(move || {
        for line in std::io::stdin().lines().map_while(Result::ok) {
            let service = shared.clone();
            // After an error, the test asks again.
            runtime.spawn(async move {
                match line.strip_prefix("remove ") {
                    Some(id) => service.remove_node(id.parse().unwrap()).await,
                    None => {
                        service
                            .read(move |it| tracing::info!("{line}{}.", checksum(&encode(it))))
                            .await
                    }
                }
            });
        }
        std::process::exit(0);
    });
    Ok(service.stopped().await)
}

#[derive(Default)]
pub(crate) struct Plain {
    change: Option<Change>,
    /// Number of nodes that have begun to join.
    added: u64,
    /// How often the nodes have agreed. After the first time, they need no `first_nodes`.
    agreements: u64,
    /// Chooses the node that is asked next.
    turn: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Add(u64),
    Remove(u64),
}

impl Program for Plain {
    const NAME: &str = "Service";
    const IS_KV: bool = false;
    const NODES: u64 = 3;

    fn command(&self, nodes: &Nodes, id: u64) -> Command {
        let ids = nodes.ids();
        let first_nodes = ids
            .iter()
            .filter(|_| self.agreements == 0)
            .map(|&id| (id, nodes.door(id)));
        let settings = Settings {
            id,
            folder: nodes.dir.join(id.to_string()),
            address: nodes.door(id),
            listen: nodes.address(id),
            first_nodes: first_nodes.collect(),
            join: (self.change == Some(Change::Add(id))).then(|| nodes.door(ids[0])),
        };
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", "a_service_survives", "--nocapture"]);
        command.env(SETTINGS, serde_json::to_string(&settings).unwrap());
        command
    }

    fn begin_change(&mut self, nodes: &mut Nodes, choice: u64) {
        let ids = nodes.ids();
        if ids.len() == 3 || (ids.len() == 4 && choice.is_multiple_of(3)) {
            self.added += 1;
            let id = Self::NODES + self.added;
            self.change = Some(Change::Add(id));
            nodes.give_address(id);
            nodes.start(id, self.command(nodes, id));
        } else {
            self.change = Some(Change::Remove(
                ids[usize::try_from(choice).unwrap() % ids.len()],
            ));
        }
    }

    async fn continue_change(&mut self, nodes: &mut Nodes) -> Option<&'static str> {
        match (self.change, nodes.ended()) {
            (Some(Change::Add(id)), None) if nodes.log(id).contains(STARTED) => {
                self.change = None;
                return Some("additions");
            }
            // In these troubles a join may well fail. The next start continues it.
            (Some(Change::Add(id)), Some((ended, log)))
                if ended == id && log.contains("error: cannot join") =>
            {
                nodes.start(id, self.command(nodes, id));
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
                nodes
                    .type_at(ids[self.turn % ids.len()], &format!("remove {id}"))
                    .await;
            }
            (_, ended) => assert_eq!(ended, None, "a node has ended on its own"),
        }
        None
    }

    fn is_changing(&self) -> bool {
        self.change.is_some()
    }

    async fn expect_agreement(&mut self, nodes: &mut Nodes) {
        self.agreements += 1;
        let (question, begun) = (format!("state {}: ", self.agreements), Instant::now());
        loop {
            // A write without an answer can still be applied between two of these reads.
            let mut checksums = BTreeSet::new();
            for id in nodes.ids() {
                nodes.type_at(id, &question).await;
                let log = nodes.log(id);
                checksums.insert(
                    log.rsplit_once(&question)
                        .and_then(|it| Some(it.1.split_once('.')?.0.to_owned())),
                );
            }
            if checksums.len() == 1 && !checksums.contains(&None) {
                return;
            }
            assert!(
                begun.elapsed() < PATIENCE,
                "the nodes do not agree: {checksums:?}"
            );
            sleep(Duration::from_millis(200)).await;
        }
    }
}
