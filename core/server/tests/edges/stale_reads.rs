//! Stale reads at a node that has just restarted.

use std::fs;
use std::time::Duration;

use raftbare_kit::Cluster;
use raftbare_kit::wait::until;
use raftbare_server::{Context, Error, StateMachine};
use serde::{Deserialize, Serialize};

/// Counts its commands. With a version, the cluster takes a snapshot of the `Default` state at its bootstrap.
#[derive(Default, Serialize, Deserialize)]
struct Counter<const VERSION: u32>(u64);

impl<const VERSION: u32> StateMachine for Counter<VERSION> {
    type Command = String;
    type Answer = ();
    const VERSION: u32 = VERSION;

    fn apply(&mut self, _: String, _: &Context) {
        self.0 += 1;
    }
}

async fn await_snapshot<const V: u32>(cluster: &Cluster<Counter<V>>) {
    let has_snapshot = || {
        let mut files = fs::read_dir(cluster.path(1).join("store")).unwrap();
        files.any(|it| {
            it.unwrap()
                .file_name()
                .to_string_lossy()
                .starts_with("snapshot-")
        })
    };
    until("node 1 has a snapshot", has_snapshot).await;
}

#[tokio::test]
async fn a_stale_read_waits_for_the_whole_replay() {
    let mut cluster = Cluster::<Counter<0>>::running(1).await;
    assert_eq!(cluster[1].peek(|it| it.0).await, Ok(0));
    let writes = (0..600).map(|_| cluster[1].write(String::new()));
    futures_util::future::try_join_all(writes).await.unwrap();
    cluster.stop(1).await;
    cluster.start(1).await;
    assert_eq!(cluster[1].peek(|it| it.0).await, Ok(600));
}

async fn times_out_without_a_quorum<const V: u32>() {
    let mut cluster = Cluster::<Counter<V>>::running(2).await;
    if V > 0 {
        await_snapshot(&cluster).await;
    }
    cluster[1].write(String::new()).await.unwrap();
    cluster.kill_all().await;
    let impatient = cluster.builder(1).timeout(Duration::from_millis(500));
    cluster.start_with(1, impatient).await;
    assert_eq!(cluster[1].peek(|it| it.0).await, Err(Error::TimedOut));
    cluster.stop(1).await;
    cluster.start_all().await;
    assert_eq!(cluster[1].peek(|it| it.0).await, Ok(1));
    cluster.kill(2).await;
    assert_eq!(cluster[1].peek(|it| it.0).await, Ok(1));
}

#[tokio::test]
async fn the_default_state_is_not_served_without_a_quorum() {
    times_out_without_a_quorum::<0>().await;
}

#[tokio::test]
async fn a_snapshot_of_the_default_state_is_not_served_either() {
    times_out_without_a_quorum::<1>().await;
}

#[tokio::test]
async fn a_stale_read_does_not_go_back_to_a_snapshot_with_data() {
    let mut cluster = Cluster::<Counter<0>>::running(2).await;
    for _ in 0..22 {
        cluster[1].write("x".repeat(1_000_000)).await.unwrap();
    }
    await_snapshot(&cluster).await;
    cluster[1].write(String::new()).await.unwrap();
    cluster.kill_all().await;
    let impatient = cluster.builder(1).timeout(Duration::from_millis(500));
    cluster.start_with(1, impatient).await;
    let count = |counter: &Counter<0>| counter.0;
    assert_eq!(cluster[1].peek(count).await, Err(Error::TimedOut));
    cluster.stop(1).await;
    cluster.start_all().await;
    assert_eq!(cluster[1].peek(count).await, Ok(23));
}
