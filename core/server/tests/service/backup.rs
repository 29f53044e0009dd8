//! Backups, and clusters that begin again with one node.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raftbare_kit::wait::{TIMEOUT, until_some};
use raftbare_server::{
    Builder, Cause, Context, Service, StateMachine, StopKind, last_entry, recover, restore,
};
use serde::{Deserialize, Serialize};

/// All numbers that were written, each with its index in the log.
#[derive(Default, Serialize, Deserialize)]
struct Numbers(Vec<(u64, u64)>);

impl StateMachine for Numbers {
    type Command = u64;
    type Answer = usize;

    fn apply(&mut self, number: u64, context: &Context) -> usize {
        self.0.push((number, context.index));
        self.0.len()
    }
}

type Cluster = raftbare_kit::Cluster<Numbers>;

/// Starts three nodes, and writes a number.
async fn running() -> Cluster {
    let cluster = Cluster::running(3).await;
    assert_eq!(cluster[1].write(0).await, Ok(1));
    cluster
}

/// Returns the builder of another node 1, with this data directory.
fn node_in(cluster: &Cluster, directory: &str) -> Builder<Numbers> {
    Service::builder(1, cluster.path(directory)).timeout(TIMEOUT)
}

async fn numbers(service: &Service<Numbers>) -> Vec<(u64, u64)> {
    service.read(|it| it.0.clone()).await.unwrap()
}

async fn first_cause(service: &Service<Numbers>) -> Cause {
    let cause = async || service.status().leader_changes.first()?.cause;
    until_some("the election is explained", cause).await
}

#[tokio::test]
async fn a_backup_taken_under_load_restores_a_new_cluster() {
    let mut cluster = running().await;
    let writing = Arc::new(cluster.nodes.remove(&2).unwrap());
    let is_over = Arc::new(AtomicBool::new(false));
    let write = |first: u64| {
        let (service, is_over) = (writing.clone(), is_over.clone());
        tokio::spawn(async move {
            for number in first.. {
                if is_over.load(Ordering::SeqCst) {
                    break;
                }
                service.write(number).await.unwrap();
            }
        })
    };
    let writers: Vec<_> = (1..9).map(|it| write(it * 1_000_000)).collect();
    let file = cluster.path("backup");
    for _ in 0..3 {
        let before = numbers(&cluster[1]).await;
        cluster[3].backup(&file).await.unwrap();
        let after = numbers(&cluster[1]).await;

        let directory = cluster.path("restored");
        restore(&file, 1, &directory).unwrap();
        let restored = node_in(&cluster, "restored").start().await.unwrap();
        let state = numbers(&restored).await;
        assert!(state.starts_with(&before) && after.starts_with(&state));
        assert_eq!(first_cause(&restored).await, Cause::Founding);
        restored.shutdown().await.unwrap();
        let restarted = node_in(&cluster, "restored").start().await.unwrap();
        assert_eq!(first_cause(&restarted).await, Cause::Crash);
        restarted.shutdown().await.unwrap();
        fs::remove_dir_all(directory).unwrap();
    }
    is_over.store(true, Ordering::SeqCst);
    for writer in writers {
        writer.await.unwrap();
    }

    // The new cluster begins at the address of a node of the old one, which goes on without that.
    cluster[3].backup(&file).await.unwrap();
    let old = numbers(&writing).await;
    cluster[1].shutdown().await.unwrap();
    restore(&file, 1, cluster.path("new")).unwrap();
    let own = [(1, cluster.address(1))];
    let new = node_in(&cluster, "new").first_nodes(own);
    let new = new.start().await.unwrap();
    assert_eq!(new.write(7).await, Ok(old.len() + 1));
    let state = numbers(&new).await;
    assert!(state.starts_with(&old));
    assert!(state[old.len()].1 > old[old.len() - 1].1, "indexes go on");
    let second = cluster.builder(5).join(cluster.address(1));
    let second = second.start().await.unwrap();
    assert_eq!(numbers(&second).await, state);
    assert_eq!(writing.write(8).await, Ok(old.len() + 1));
    assert_eq!(numbers(&new).await, state);
}

/// Returns why a backup cannot be restored, and checks that nothing has changed.
fn refusal(file: &Path, directory: &Path) -> (StopKind, String) {
    let existed = directory.exists();
    let stop = restore(file, 1, directory).expect_err("this cannot be restored");
    assert_eq!(stop.exit_code(), 3);
    assert_eq!(directory.exists(), existed);
    (stop.kind(), stop.to_string())
}

#[tokio::test]
async fn a_backup_takes_no_name_that_the_store_uses() {
    let cluster = running().await;
    for name in ["log-1", "snapshot-monday"] {
        let inside = cluster.path(1).join("store").join(name);
        let error = cluster[1].backup(inside).await.unwrap_err();
        assert_eq!(error.kind(), std::io::ErrorKind::InvalidInput);
        cluster[1].backup(cluster.path(1).join(name)).await.unwrap();
    }
}

#[tokio::test]
async fn damaged_backups_are_refused() {
    let cluster = running().await;
    let (file, directory) = (cluster.path("backup"), cluster.path("new"));
    cluster[1].backup(&file).await.unwrap();
    let whole = fs::read(&file).unwrap();
    for len in 0..whole.len() {
        fs::write(&file, &whole[..len]).unwrap();
        assert_eq!(refusal(&file, &directory).0, StopKind::Damaged);
    }
    for place in 0..whole.len() {
        let mut damaged = whole.clone();
        damaged[place] ^= 4;
        fs::write(&file, &damaged).unwrap();
        let (kind, text) = refusal(&file, &directory);
        let (expected_kind, expected) = match place {
            0..15 => (StopKind::WrongData, "it is not a backup"),
            15 => (StopKind::WrongData, "a newer version of this binary"),
            _ => (StopKind::Damaged, "it is damaged or not complete"),
        };
        assert_eq!(kind, expected_kind);
        assert!(text.contains(expected), "{text}");
    }
    fs::write(&file, &whole).unwrap();
    let (kind, text) = refusal(&file, &cluster.path("1"));
    assert_eq!(kind, StopKind::InvalidSettings);
    assert!(text.contains("choose an empty data directory"), "{text}");
    restore(&file, 1, &directory).unwrap();

    let error = cluster[1].backup(cluster.path("no directory").join("backup"));
    let error = error.await.expect_err("there is no such directory");
    assert_eq!(error.kind(), std::io::ErrorKind::NotFound);
    assert_eq!(cluster[1].write(1).await, Ok(2));
}

#[tokio::test]
async fn a_node_that_sends_a_damaged_snapshot_stops_and_says_why() {
    let cluster = Cluster::new(1);
    let old = node_in(&cluster, "old").start().await.unwrap();
    old.backup(cluster.path("backup")).await.unwrap();
    restore(cluster.path("backup"), 1, cluster.path("1")).unwrap();
    let first = cluster.standalone(1).start().await.unwrap();
    first.write(1).await.unwrap();

    let mut files = fs::read_dir(cluster.path("1/store")).unwrap().flatten();
    let snapshot = files.find(|it| it.file_name().to_string_lossy().starts_with("snapshot-"));
    let snapshot = snapshot.unwrap().path();
    let mut bytes = fs::read(&snapshot).unwrap();
    bytes[0] ^= 1;
    fs::write(snapshot, bytes).unwrap();

    tokio::spawn(cluster.builder(2).start());
    let stop = tokio::time::timeout(TIMEOUT, first.stopped());
    let stop = stop.await.unwrap();
    assert_eq!(stop.kind(), StopKind::Damaged);
    let text = stop.to_string();
    assert!(text.contains("for node 2 has the wrong checksum"), "{text}");
    assert!(text.contains("`raftbare-ctl doctor`"), "{text}");
}

#[tokio::test]
async fn one_of_three_nodes_is_recovered_as_a_single_node_cluster() {
    let mut cluster = running().await;
    let directory = cluster.path("1");
    let recover = |others: &[u64]| {
        let result = recover(1, &directory, others);
        result.map_err(|stop| (stop.kind(), stop.to_string()))
    };
    let (kind, text) = recover(&[2, 3]).unwrap_err();
    assert_eq!(kind, StopKind::Locked);
    assert!(text.contains("another process has it open: stop"), "{text}");
    for number in 1..=100 {
        cluster[2].write(number).await.unwrap();
    }
    let state = numbers(&cluster[1]).await;
    for id in 1..=3 {
        cluster.stop(id).await;
    }

    let last = last_entry(1, &directory).unwrap();
    assert!(last.0 > 0 && last.1 > 100, "{last:?}");
    let (kind, text) = recover(&[2]).unwrap_err();
    assert_eq!(kind, StopKind::InvalidSettings);
    assert!(text.contains("node 3 is a member, too: stop it"), "{text}");
    let (kind, text) = recover(&[2, 3, 4]).unwrap_err();
    assert_eq!(kind, StopKind::InvalidSettings);
    assert!(text.contains("node 4 is not another member"), "{text}");
    assert_eq!(last_entry(1, &directory).unwrap(), last);
    recover(&[2, 3]).unwrap();
    let stop = last_entry(1, cluster.path("nothing")).unwrap_err();
    assert_eq!(stop.kind(), StopKind::MissingData);
    assert!(stop.to_string().contains("there is no store"), "{stop}");
    assert!(!cluster.path("nothing").exists());

    cluster.start(1).await;
    assert_eq!(numbers(&cluster[1]).await, state);
    assert_eq!(first_cause(&cluster[1]).await, Cause::Founding);
    assert_eq!(cluster[1].write(101).await, Ok(102));
    cluster.start(4).await;
    cluster.start(5).await;
    assert_eq!(cluster[5].write(102).await, Ok(103));
    // The lost nodes come back. Together, they would be a majority of the old cluster.
    for id in [2, 3] {
        let lost = cluster.builder(id).start().await.unwrap();
        let text = lost.stopped().await.to_string();
        assert!(text.contains("was removed from the cluster"), "{text}");
    }
    assert_eq!(cluster[1].write(103).await, Ok(104));
    // They remember that when nobody can tell them, until they are recovered themselves.
    cluster.kill_all().await;
    let lost = cluster.builder(2).start().await.unwrap();
    assert!(
        matches!(lost.write(0).await, Err(raftbare_server::Error::Stopped(it)) if it.kind() == StopKind::Removed)
    );
    raftbare_server::recover(2, cluster.path(2), &[1, 3]).unwrap();
    cluster.start(2).await;
    cluster[2].write(0).await.unwrap();
}

#[tokio::test]
async fn a_backup_that_is_further_ahead_is_kept() {
    let cluster = Cluster::running(1).await;
    for number in 0..10 {
        cluster[1].write(number).await.unwrap();
    }
    let nightly = cluster.path("nightly");
    cluster[1].backup(&nightly).await.unwrap();
    let kept = cluster.path(format!("nightly.index-{}", cluster[1].status().applied));
    cluster[1].backup(&nightly).await.unwrap();
    assert!(!kept.exists());

    let full = fs::read(&nightly).unwrap();
    let empty = node_in(&cluster, "a wrong directory")
        .start()
        .await
        .unwrap();
    empty.backup(&nightly).await.unwrap();
    assert!(fs::read(kept).unwrap() == full && fs::read(nightly).unwrap() != full);
}
