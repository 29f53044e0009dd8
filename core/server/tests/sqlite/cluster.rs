//! [`Cluster`]: the folders and addresses of nodes.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use raftbare_server::sqlite::{Database, DatabaseQueries, Sqlite};
use raftbare_server::{Builder, Error, Problem, Service, StateMachine, Stop};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use crate::scripts::{NAMES, Scripts, ballast};

/// Only a call that hangs takes this long, even on a busy machine.
pub(crate) const FOREVER: Duration = Duration::from_secs(60);

pub(crate) type Node<const VERSION: usize = 1> = Service<Sqlite<Scripts<VERSION>>>;

pub(crate) struct Cluster {
    /// Those of the first nodes, and of one more.
    pub(crate) addresses: BTreeMap<u64, String>,
    first: usize,
    folder: TempDir,
}

impl Cluster {
    pub(crate) fn new(first: usize) -> Self {
        crate::log::start();
        let (addresses, folder) = (
            crate::common::nodes(first as u64 + 1),
            tempfile::tempdir().unwrap(),
        );
        Self {
            addresses,
            first,
            folder,
        }
    }

    pub(crate) async fn of<const COUNT: usize>() -> (Self, [Node; COUNT]) {
        let (this, mut nodes) = (Self::new(COUNT), Vec::new());
        for id in 1..=COUNT as u64 {
            nodes.push(this.start(id).await);
        }
        // The tables are there.
        assert_eq!(names(&nodes[0]).await, "");
        (this, nodes.try_into().unwrap())
    }

    pub(crate) fn path(&self, name: impl std::fmt::Display) -> PathBuf {
        self.folder.path().join(name.to_string())
    }

    pub(crate) fn database(&self, id: u64) -> PathBuf {
        self.path(id).join("state.sqlite")
    }

    pub(crate) fn builder<M: StateMachine + Send>(&self, id: u64) -> Builder<M> {
        let builder = Service::builder(id, self.path(id)).timeout(FOREVER);
        match id > self.first as u64 {
            true => builder
                .address(&self.addresses[&id])
                .join(&self.addresses[&1]),
            false => builder.first_nodes(self.addresses.clone().into_iter().take(self.first)),
        }
    }

    pub(crate) async fn start<D: DatabaseQueries>(&self, id: u64) -> Service<Sqlite<D>> {
        let started = timeout(FOREVER, self.builder(id).queries().start()).await;
        started.expect("the start ends").unwrap()
    }

    pub(crate) async fn start_all<D: DatabaseQueries>(&self) -> Vec<Service<Sqlite<D>>> {
        let mut nodes = Vec::new();
        for id in 1..=self.first as u64 {
            nodes.push(self.start(id).await);
        }
        nodes
    }

    /// Stops all nodes, and starts them with another schema.
    pub(crate) async fn redeploy<D: DatabaseQueries>(
        &self,
        nodes: Vec<Service<Sqlite<impl Database>>>,
    ) -> Vec<Service<Sqlite<D>>> {
        for node in nodes {
            node.shutdown().await.unwrap();
        }
        self.start_all().await
    }

    /// Returns why a node does not start.
    pub(crate) async fn refusal<D: Database>(&self, id: u64) -> Stop {
        self.builder::<Sqlite<D>>(id).start().await.unwrap_err()
    }

    /// Lets the running nodes drop the beginning of their logs.
    pub(crate) async fn compact<D: Database<Command = Vec<String>>>(
        &self,
        node: &Service<Sqlite<D>>,
        ids: &[u64],
    ) {
        for _ in 0..12 {
            node.write(ballast()).await.unwrap();
        }
        let applied = node.status().applied;
        for id in ids {
            let is_recent = |name: String| {
                name.strip_prefix("snapshot-")?
                    .split('-')
                    .next()?
                    .parse::<u64>()
                    .ok()
                    .filter(|it| it + 7 >= applied)
            };
            let files = || self.path(id).join("store").read_dir().unwrap().flatten();
            until("a snapshot", || {
                files().any(|it| is_recent(it.file_name().into_string().unwrap()).is_some())
            })
            .await;
        }
    }
}

pub(crate) async fn names<const VERSION: usize>(node: &Node<VERSION>) -> String {
    node.query(NAMES.into()).await.unwrap()
}

pub(crate) async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let wait = async {
        while !holds() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(FOREVER, wait).await.expect(what);
}

pub(crate) async fn until_problem<M: StateMachine + Send>(
    node: &Service<M>,
    is_it: fn(&Problem) -> bool,
) {
    until("a problem", || node.status().problems.iter().any(is_it)).await;
}

pub(crate) async fn until_version<M: StateMachine + Send>(node: &Service<M>, version: u32) {
    until("the version", || node.status().version == version).await;
}

/// Returns whether a problem in the status of a node contains this text.
pub(crate) fn reports<M: StateMachine + Send>(node: &Service<M>, text: &str) -> bool {
    let problems = node.status().problems;
    problems.iter().any(|it| it.to_string().contains(text))
}

#[track_caller]
pub(crate) fn assert_invalid<T>(result: Result<T, Error>, text: &str) {
    let error = result.err();
    assert!(
        matches!(&error, Some(Error::Invalid(reason)) if reason.contains(text)),
        "{error:?} lacks `{text}`"
    );
}

#[track_caller]
pub(crate) fn assert_stop(stop: &Stop, code: u8, text: &str) {
    assert!(
        stop.exit_code() == code && stop.to_string().contains(text),
        "{stop}"
    );
}
