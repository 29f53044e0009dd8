//! The work that a node does while its file operations are recorded.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;

use raftbare_kit::wait::until;

use crate::cluster::{Cluster, FOR_LOG, FOR_WAL, SMALL, Size};
use crate::node::hold_of;

/// A node without others. Nobody can replace what it loses.
pub(crate) async fn alone() -> Cluster {
    let mut cluster = Cluster::start(1, Some(1)).await;
    cluster.chapter("small writes");
    cluster.write(20, SMALL).await;

    cluster.chapter("the log is dropped");
    cluster.write(6, FOR_LOG).await;

    // The next process finds commits that only the page cache has.
    cluster.chapter("a kill before the WAL is synced");
    kill_before(&mut cluster, "S state.sqlite-wal", FOR_LOG).await;
    cluster.write(6, FOR_LOG).await;

    cluster.chapter("a checkpoint");
    let wal = cluster.node(1).directory().join("state.sqlite-wal");
    let first = header_of(&wal);
    while header_of(&wal) == first {
        assert!(cluster.written < 500, "the WAL is never reused");
        cluster.write(1, FOR_WAL).await;
    }
    cluster.write(5, FOR_LOG).await;

    cluster.chapter("a kill in a checkpoint");
    kill_before(&mut cluster, "S state.sqlite", FOR_WAL).await;
    cluster.write(5, FOR_LOG).await;

    cluster.chapter("a shutdown");
    cluster.write(5, SMALL).await;
    cluster.node(1).shut_down().await.unwrap();

    cluster.chapter("a schema step");
    cluster.node(1).upgrade();
    cluster.node(1).start();
    cluster.write(5, SMALL).await;

    cluster.chapter("a kill between writes");
    cluster.node(1).kill();
    cluster.node(1).start();
    cluster.write(10, FOR_LOG).await;
    cluster.node(1).shut_down().await.unwrap();
    cluster
}

/// It changes when SQLite reuses the WAL from its beginning.
fn header_of(wal: &Path) -> [u8; 32] {
    let mut header = [0; 32];
    File::open(wal).unwrap().read_exact(&mut header).unwrap();
    header
}

/// Node 3 of three misses writes twice, and replaces its database with that of the leader.
pub(crate) async fn member() -> Cluster {
    let mut cluster = Cluster::start(3, Some(3)).await;
    cluster.lead(1);
    cluster.chapter("a follower");
    cluster.node(2).shut_down().await.unwrap();
    cluster.write(10, SMALL).await;
    cluster.write(2, FOR_LOG).await;

    miss_writes(&mut cluster, 1, 2).await;
    cluster.chapter("a fetch");
    cluster.node(3).start();
    cluster.write(5, SMALL).await;

    miss_writes(&mut cluster, 2, 1).await;
    cluster.chapter("a kill in a swap");
    cluster.node(3).start();
    kill_before(&mut cluster, "R state.sqlite", SMALL).await;
    cluster.write(5, FOR_LOG).await;
    cluster.node(3).shut_down().await.unwrap();
    cluster
}

/// Node 3 of three needs the entries that its donor has applied during the check of the copy.
pub(crate) async fn late_copy() -> Cluster {
    let mut cluster = Cluster::start(3, Some(3)).await;
    cluster.lead(1);
    cluster.node(2).shut_down().await.unwrap();
    miss_writes(&mut cluster, 1, 2).await;
    cluster.node(1).start();
    cluster.chapter("a late copy");
    let directory = cluster.node(3).directory().to_owned();
    File::create(hold_of(&directory)).unwrap();
    cluster.node(3).start();
    let has_begun = || {
        directory
            .join("state.new")
            .metadata()
            .is_ok_and(|it| it.len() > 0)
    };
    until("the copy has begun", has_begun).await;
    // The leader's first snapshot can be as old as the copy. By the third, it has offered the second.
    let leader = cluster.node(2).directory().to_owned();
    for _ in 0..3 {
        let old = snapshots_in(&leader);
        while snapshots_in(&leader).is_subset(&old) {
            assert!(cluster.written < 500, "the leader takes no snapshot");
            cluster.write(1, FOR_LOG).await;
        }
    }
    let old = snapshots_in(&directory);
    fs::remove_file(hold_of(&directory)).unwrap();
    // The node can answer a read from its copy before it has the leader's snapshot.
    let has_snapshot = || !snapshots_in(&directory).is_subset(&old);
    until("the node has stored the snapshot", has_snapshot).await;
    cluster.lead(2);
    cluster.node(3).kill();
    cluster
}

fn snapshots_in(directory: &Path) -> BTreeSet<String> {
    let files = directory.join("store").read_dir().unwrap().flatten();
    let names = files.filter_map(|file| file.file_name().into_string().ok());
    names.filter(|name| name.starts_with("snapshot-")).collect()
}

/// Kills node 3, and writes without it. A leader keeps its log for node 3, so the other node takes over.
async fn miss_writes(cluster: &mut Cluster, leader: u64, other: u64) {
    cluster.node(3).kill();
    cluster.node(other).start();
    cluster.lead(leader);
    cluster.write(1, FOR_WAL).await;
    cluster.write(10, FOR_LOG).await;
    cluster.lead(other);
    cluster.node(leader).shut_down().await.unwrap();
}

/// Writes until the recorded node is killed right before a call, as `shim.c` names it. Then the node starts again.
async fn kill_before(cluster: &mut Cluster, call: &str, size: Size) {
    let id = cluster.recorded;
    cluster.node(id).set_fault(&format!("0 {call}"));
    let (status, output) = cluster.write_until_end_of(id, size).await;
    assert_eq!(status.code(), None, "{output}");
}
