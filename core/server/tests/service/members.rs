//! Nodes that come, go and move, and those that a cluster must refuse.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use raftbare_server::{Builder, Context, Error, Service, StateMachine, Stop};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::common;

/// The sum of all numbers that were written.
#[derive(Default, Serialize, Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    type Command = u64;
    type Answer = u64;

    fn apply(&mut self, add: u64, _context: &Context) -> u64 {
        self.0 += add;
        self.0
    }
}

struct Cluster {
    folder: TempDir,
    /// Addresses for more nodes than are started at first.
    nodes: BTreeMap<u64, String>,
    services: BTreeMap<u64, Service<Sum>>,
}

impl Cluster {
    /// Starts this number of nodes.
    async fn start(count: u64) -> Self {
        let mut this = Self {
            folder: tempfile::tempdir().unwrap(),
            nodes: common::nodes(count + 3),
            services: BTreeMap::new(),
        };
        for id in 1..=count {
            let builder = this.builder(id).first_nodes(this.first(count));
            this.services.insert(id, builder.start().await.unwrap());
        }
        assert_eq!(this.services[&1].write(1).await, Ok(1));
        this
    }

    fn first(&self, count: u64) -> Vec<(u64, String)> {
        let nodes = self.nodes.iter().map(|(id, it)| (*id, it.clone()));
        nodes.take(count as usize).collect()
    }

    fn folder(&self, id: u64) -> PathBuf {
        self.folder.path().join(id.to_string())
    }

    fn builder(&self, id: u64) -> Builder<Sum> {
        Service::builder(id, self.folder(id))
    }

    /// The settings of a node that joins at node 1.
    fn joining(&self, id: u64) -> Builder<Sum> {
        let builder = self.builder(id).address(&self.nodes[&id]);
        builder.join(&self.nodes[&1])
    }

    async fn stop(&mut self, id: u64) {
        let service = self.services.remove(&id).unwrap();
        service.shutdown().await.unwrap();
    }

    fn members(&self, at: u64) -> Vec<u64> {
        let members = self.services[&at].status().members;
        members.iter().map(|it| it.id).collect()
    }
}

/// Waits for the end of a node that the cluster refuses.
async fn refused(service: &Service<Sum>) -> String {
    let stop = tokio::time::timeout(Duration::from_secs(60), service.stopped());
    let stop = stop.await.expect("the node stops");
    assert_eq!(stop.exit_code(), 3);
    stop.to_string()
}

#[tokio::test]
async fn nodes_join_and_are_removed() {
    let mut cluster = Cluster::start(3).await;
    for id in [4, 5] {
        let service = cluster.joining(id).start().await.unwrap();
        assert_eq!(service.read(|it| it.0).await, Ok(1));
        cluster.services.insert(id, service);
    }
    assert_eq!(cluster.members(5), [1, 2, 3, 4, 5]);
    // The new ones are a majority with one of the old, and know all addresses after a restart.
    for id in [2, 3, 4] {
        cluster.stop(id).await;
    }
    let fourth = cluster.joining(4).start().await.unwrap();
    assert_eq!(fourth.write(1).await, Ok(2));
    cluster.services.insert(4, fourth);

    for id in [2, 3] {
        assert_eq!(cluster.services[&5].remove_node(id).await, Ok(()));
    }
    assert_eq!(cluster.members(5), [1, 4, 5]);
    assert_eq!(cluster.services[&1].write(1).await, Ok(3));
    let removed = cluster.services[&4].remove_node(5).await;
    assert_eq!(removed, Ok(()));
    let text = refused(&cluster.services[&5]).await;
    assert!(text.contains("node 5 was removed"), "{text}");
    let unknown = cluster.services[&1].remove_node(9).await;
    let text = "the cluster has no node 9".to_owned();
    assert_eq!(unknown, Err(Error::Invalid(text)));
}

#[tokio::test]
async fn a_node_that_has_lost_its_data_is_refused() {
    for id in [1, 3] {
        let mut cluster = Cluster::start(3).await;
        cluster.stop(id).await;
        std::fs::remove_dir_all(cluster.folder(id)).unwrap();
        let builder = cluster.builder(id).first_nodes(cluster.first(3));
        let text = refused(&builder.start().await.unwrap()).await;
        assert!(text.contains("forgotten its votes"), "{text}");
        // What the text advises.
        assert_eq!(cluster.services[&2].remove_node(id).await, Ok(()));
        let other = cluster.builder(4).address(&cluster.nodes[&4]);
        let other = other.join(&cluster.nodes[&2]).start().await.unwrap();
        assert_eq!(other.write(1).await, Ok(2));
    }
}

/// Returns why a node cannot join.
async fn cannot_join(builder: Builder<Sum>) -> Stop {
    builder.start().await.expect_err("it cannot join")
}

#[tokio::test]
async fn a_number_belongs_to_one_node_forever() {
    let mut cluster = Cluster::start(3).await;
    // A second node 3, at another address and with another folder.
    let other = Service::<Sum>::builder(3, cluster.folder(9)).address(&cluster.nodes[&4]);
    let text = cannot_join(other.join(&cluster.nodes[&1]))
        .await
        .to_string();
    assert!(text.contains("the cluster knows another node 3"), "{text}");
    assert_eq!(cluster.services[&1].remove_node(3).await, Ok(()));
    cluster.services.remove(&3);
    let other = Service::<Sum>::builder(3, cluster.folder(10)).address(&cluster.nodes[&5]);
    let text = cannot_join(other.join(&cluster.nodes[&1]))
        .await
        .to_string();
    assert!(text.contains("node 3 was removed"), "{text}");
}

#[tokio::test]
async fn clusters_that_meet_do_not_mix() {
    let (mut first, second) = (Cluster::start(3).await, Cluster::start(3).await);
    // A node only knows its cluster when it has applied the first entries.
    for service in first.services.values().chain(second.services.values()) {
        assert_eq!(service.read(|it| it.0).await, Ok(1));
    }
    // Node 3 of the first cluster tells the others an address of the second one.
    first.stop(3).await;
    let confused = first.builder(3).address(&second.nodes[&3]);
    let confused = confused
        .listen("127.0.0.1:0")
        .timeout(Duration::from_secs(1));
    let confused = confused.start().await.unwrap();
    assert_eq!(confused.write(1).await, Err(Error::TimedOut));
    assert_eq!(first.services[&1].write(1).await, Ok(2));
    for service in second.services.values() {
        assert_eq!(service.read(|it| it.0).await, Ok(1));
    }
}

#[tokio::test]
async fn nodes_with_different_lists_make_no_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = common::nodes(4);
    let mut services = Vec::new();
    for id in 1..=3 {
        let mut list = nodes.clone();
        list.remove(&(4 - u64::from(id == 2)));
        list.insert(id, nodes[&id].clone());
        let builder = Service::<Sum>::builder(id, folder.path().join(id.to_string()));
        let builder = builder
            .first_nodes(list)
            .timeout(Duration::from_millis(500));
        services.push(builder.start().await.unwrap());
    }
    for service in &services {
        assert_eq!(service.write(1).await, Err(Error::TimedOut));
        assert!(service.status().members.is_empty());
    }
}

#[tokio::test]
async fn a_node_moves_to_another_address() {
    let mut cluster = Cluster::start(3).await;
    cluster.stop(3).await;
    let moved = cluster.builder(3).first_nodes(cluster.first(3));
    let moved = moved.address(&cluster.nodes[&4]).start().await.unwrap();
    assert_eq!(moved.write(1).await, Ok(2));
    // The others need it now, also after they have started again.
    cluster.stop(1).await;
    cluster.stop(2).await;
    let second = cluster.builder(2).first_nodes(cluster.first(3));
    let second = second.start().await.unwrap();
    assert_eq!(second.write(1).await, Ok(3));
}
