//! Helpers for clusters with a database.
//!
//! The tests own their nodes, because each node can have another schema, and therefore another type.

use std::path::PathBuf;

use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::sqlite::{Database, DatabaseQueries, Sqlite};
use raftbare_server::{Error, Problem, Service, StateMachine, Stop, StopKind};
use tokio::time::timeout;

use crate::scripts::{NAMES, Scripts, ballast};

pub(crate) type Cluster = raftbare_kit::Cluster<Sqlite<Scripts>>;
pub(crate) type Node<const VERSION: usize = 1> = Service<Sqlite<Scripts<VERSION>>>;

/// Starts a cluster, and waits until its tables exist.
pub(crate) async fn running<const SIZE: usize>() -> (Cluster, [Node; SIZE]) {
    let cluster = Cluster::new(SIZE as u64);
    let nodes = deploy(&cluster).await;
    assert_eq!(names(&nodes[0]).await, "");
    (cluster, nodes.try_into().unwrap())
}

pub(crate) fn database(cluster: &Cluster, id: u64) -> PathBuf {
    cluster.path(id).join("state.sqlite")
}

pub(crate) async fn start<D: DatabaseQueries>(cluster: &Cluster, id: u64) -> Service<Sqlite<D>> {
    let started = timeout(TIMEOUT, cluster.builder_for(id).queries().start()).await;
    started.expect("the start ends").unwrap()
}

/// Starts the nodes of the initial cluster with this schema.
pub(crate) async fn deploy<D: DatabaseQueries>(cluster: &Cluster) -> Vec<Service<Sqlite<D>>> {
    let mut nodes = Vec::new();
    for &id in &cluster.initial {
        nodes.push(start(cluster, id).await);
    }
    nodes
}

/// Stops all nodes, and starts them with another schema.
pub(crate) async fn redeploy<D: DatabaseQueries>(
    cluster: &Cluster,
    nodes: Vec<Service<Sqlite<impl Database>>>,
) -> Vec<Service<Sqlite<D>>> {
    for node in nodes {
        node.shutdown().await.unwrap();
    }
    deploy(cluster).await
}

/// Returns why a node does not start.
pub(crate) async fn refusal<D: Database>(cluster: &Cluster, id: u64) -> Stop {
    cluster
        .builder_for::<Sqlite<D>>(id)
        .start()
        .await
        .unwrap_err()
}

/// Writes at `node` until the nodes `ids` have compacted their logs.
pub(crate) async fn compact<D: Database<Command = Vec<String>>>(
    cluster: &Cluster,
    node: &Service<Sqlite<D>>,
    ids: &[u64],
) {
    for _ in 0..12 {
        node.write(ballast()).await.unwrap();
    }
    let applied = node.status().applied;
    for &id in ids {
        until_snapshot(cluster, id, applied - 7).await;
    }
}

/// Waits until a node has a snapshot that reaches this index.
pub(crate) async fn until_snapshot(cluster: &Cluster, id: u64, reached: u64) {
    let index = |name: &str| {
        name.strip_prefix("snapshot-")?
            .split('-')
            .next()?
            .parse()
            .ok()
    };
    let is_recent = |name: &str| index(name).is_some_and(|it: u64| it >= reached);
    let files = || cluster.path(id).join("store").read_dir().unwrap().flatten();
    let has_snapshot = || files().any(|it| is_recent(&it.file_name().to_string_lossy()));
    until("the node has a recent snapshot", has_snapshot).await;
}

pub(crate) async fn names<const VERSION: usize>(node: &Node<VERSION>) -> String {
    node.query(NAMES.into()).await.unwrap()
}

pub(crate) async fn until_problem<M: StateMachine + Send>(
    node: &Service<M>,
    is_it: fn(&Problem) -> bool,
) {
    until("the node has the problem", || {
        node.status().problems.iter().any(is_it)
    })
    .await;
}

pub(crate) async fn until_version<M: StateMachine + Send>(node: &Service<M>, version: u32) {
    until("the version is finalized", || {
        node.status().version == version
    })
    .await;
}

/// Returns whether a problem in the status of a node contains this text.
pub(crate) fn has_problem<M: StateMachine + Send>(node: &Service<M>, kind: &str) -> bool {
    node.status().findings().iter().any(|it| it.kind == kind)
}

/// Returns whether `node` reports a problem of this kind about node `id`.
pub(crate) fn blames<M: StateMachine + Send>(node: &Service<M>, id: u64, kind: &str) -> bool {
    let findings = node.status().findings();
    findings
        .iter()
        .any(|it| it.kind == kind && it.node == Some(id))
}

/// Searches the texts of the problems, for details that their kinds do not have.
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
pub(crate) fn assert_stop(stop: &Stop, kind: StopKind, code: u8, text: &str) {
    assert_eq!(stop.kind(), kind, "{stop}");
    assert!(
        stop.exit_code() == code && stop.to_string().contains(text),
        "{stop}"
    );
}
