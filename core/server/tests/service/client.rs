//! Programs that are not nodes.

use std::sync::Arc;

use raftbare_kit::Cluster;
use raftbare_kit::wait::until_some;
use raftbare_server::{Context, Error, StateMachine};
use serde::{Deserialize, Serialize};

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

#[tokio::test]
async fn clients_write_read_and_watch() {
    let cluster = Cluster::<Numbers>::running(3).await;
    let (first, second) = (cluster.client(1..=3).await, cluster.client(1..=3).await);
    let mut watch = second.watch();
    for count in 1..=5 {
        assert_eq!(first.write(vec![count]).await, Ok(count as usize));
        assert_eq!(
            second.read(|it| it.0.clone()).await,
            Ok((1..=count).collect())
        );
        while watch.next().await.unwrap().0.len() < count as usize {}
    }
    assert_eq!(cluster[3].read(|it| it.0.len()).await, Ok(5));
}

/// Nodes come and go under many writers, and every acknowledged write is there once.
#[tokio::test(flavor = "multi_thread")]
async fn each_write_of_a_client_is_applied_once() {
    let mut cluster = Cluster::<Numbers>::running(3).await;
    let client = Arc::new(cluster.client(1..=3).await);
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
    let has_applied = async |count: u64| {
        let applied = client.read(|it| it.0.len() as u64).await.unwrap();
        (applied >= count).then_some(())
    };
    for id in 1..=3 {
        until_some("the writers make progress", async || {
            has_applied(100 * id - 50).await
        })
        .await;
        cluster.kill(id).await;
        until_some("two nodes make progress", async || {
            has_applied(100 * id).await
        })
        .await;
        cluster.start(id).await;
    }
    for writer in writers {
        writer.await.unwrap();
    }
    let mut numbers = client.read(|it| it.0.clone()).await.unwrap();
    numbers.sort_unstable();
    let expected = (0..8).flat_map(|writer| (0..60).map(move |number| writer * 1_000 + number));
    assert!(numbers.into_iter().eq(expected));
}

#[tokio::test]
async fn an_exceeded_size_limit_is_explained() {
    let cluster = Cluster::<Numbers>::running(3).await;
    let client = cluster.client(1..=3).await;
    let refused = client.write(vec![u64::MAX; 200_000]).await;
    let reason = "the command is longer than 1048576 bytes".to_owned();
    assert_eq!(refused, Err(Error::Invalid(reason)));
}
