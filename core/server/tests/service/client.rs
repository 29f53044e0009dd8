//! Programs that are no nodes.

use std::sync::Arc;
use std::time::Duration;

use raftbare_server::{Client, Context, Error, Service, StateMachine};
use serde::{Deserialize, Serialize};

use crate::common;

/// All numbers that were written. The answer is their count.
#[derive(Default, Serialize, Deserialize)]
struct Numbers(Vec<u64>);

impl StateMachine for Numbers {
    type Command = Vec<u64>;
    type Answer = usize;

    fn apply(&mut self, numbers: Vec<u64>, _context: &Context) -> usize {
        self.0.extend(numbers);
        self.0.len()
    }
}

struct Cluster {
    folder: tempfile::TempDir,
    nodes: Vec<(u64, String)>,
}

impl Cluster {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let nodes = common::nodes(3).into_iter().collect();
        Self { folder, nodes }
    }

    async fn start(&self, id: u64) -> Service<Numbers> {
        let folder = self.folder.path().join(id.to_string());
        let builder = Service::builder(id, folder).first_nodes(self.nodes.clone());
        builder.start().await.unwrap()
    }

    async fn client(&self) -> Client<Numbers> {
        let addresses = self.nodes.iter().map(|it| it.1.clone());
        Client::connect(addresses).await.unwrap()
    }
}

#[tokio::test]
async fn clients_write_read_and_watch() {
    let cluster = Cluster::new();
    let services = [
        cluster.start(1).await,
        cluster.start(2).await,
        cluster.start(3).await,
    ];
    let (first, second) = (cluster.client().await, cluster.client().await);
    let mut watch = second.watch();
    for count in 1..=5 {
        assert_eq!(first.write(vec![count]).await, Ok(count as usize));
        assert_eq!(
            second.read(|it| it.0.clone()).await,
            Ok((1..=count).collect())
        );
        while watch.next().await.unwrap().0.len() < count as usize {}
    }
    assert_eq!(services[2].read(|it| it.0.len()).await, Ok(5));
}

/// Nodes come and go under many writers, and every acknowledged write is there once.
#[tokio::test(flavor = "multi_thread")]
async fn each_write_of_a_client_is_applied_once() {
    let cluster = Cluster::new();
    let mut services = vec![
        cluster.start(1).await,
        cluster.start(2).await,
        cluster.start(3).await,
    ];
    let client = Arc::new(cluster.client().await);
    let writer = |writer: u64| {
        let client = client.clone();
        let write = async move {
            for number in 0..60 {
                client.write(vec![writer * 1_000 + number]).await.unwrap();
            }
        };
        tokio::spawn(write)
    };
    let writers: Vec<_> = (0..8).map(writer).collect();
    for id in 1..=3 {
        tokio::time::sleep(Duration::from_millis(50)).await;
        // As after a crash.
        drop(services.remove(0));
        tokio::time::sleep(Duration::from_millis(50)).await;
        services.push(restart(&cluster, id).await);
    }
    for writer in writers {
        writer.await.unwrap();
    }
    let mut numbers = client.read(|it| it.0.clone()).await.unwrap();
    numbers.sort_unstable();
    let expected = (0..8).flat_map(|writer| (0..60).map(move |number| writer * 1_000 + number));
    assert!(numbers.into_iter().eq(expected));
}

/// Starts a node again as soon as its store is closed.
async fn restart(cluster: &Cluster, id: u64) -> Service<Numbers> {
    loop {
        let folder = cluster.folder.path().join(id.to_string());
        let builder = Service::builder(id, folder).first_nodes(cluster.nodes.clone());
        match builder.start().await {
            Ok(service) => return service,
            Err(stop) => assert!(stop.to_string().contains("another process"), "{stop}"),
        }
    }
}

#[tokio::test]
async fn what_is_too_long_is_explained() {
    let cluster = Cluster::new();
    let _services = [
        cluster.start(1).await,
        cluster.start(2).await,
        cluster.start(3).await,
    ];
    let client = cluster.client().await;
    let refused = client.write(vec![u64::MAX; 200_000]).await;
    let reason = "the command is longer than 1048576 bytes".to_owned();
    assert_eq!(refused, Err(Error::Invalid(reason)));
}
