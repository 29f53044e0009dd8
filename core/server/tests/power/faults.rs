//! A full or broken disk under the database of one node.

use rustix::io::Errno;

use crate::cluster::{Cluster, FOR_LOG, FOR_WAL, SMALL, Size};
use crate::notes::inspect;

/// The error, the call as `shim.c` names it, commands that lead to this call, and words of the node's last sentence.
type Fault = (Errno, &'static str, Size, &'static str);

const FAULTS: [Fault; 6] = [
    (Errno::NOSPC, "W state.sqlite-wal", SMALL, "Free some space"),
    // SQLite reports some failed reads as damage, and others as errors of the disk.
    (Errno::IO, "G state.sqlite*", FOR_WAL, "disk"),
    (Errno::IO, "S state.sqlite-wal", FOR_LOG, "restart the"),
    (Errno::IO, "W state.sqlite-wal", FOR_WAL, "I/O error"),
    (Errno::NOSPC, "W state.sqlite", FOR_WAL, "Free some space"),
    (Errno::IO, "S state.sqlite", FOR_WAL, "restart the"),
];

#[tokio::test]
async fn a_node_whose_database_fails_stops_and_the_others_go_on() {
    fail(3).await;
}

#[tokio::test]
async fn a_lone_node_whose_database_fails_stops_and_continues_later() {
    fail(1).await;
}

/// Node 1 leads and has the faults. `Cluster` checks each answer that the client gets.
async fn fail(nodes: u64) {
    let mut cluster = Cluster::start(nodes, None).await;
    let count = std::env::var_os("RAFTBARE_LONG").map_or(2, |_| FAULTS.len());
    for (error, call, size, words) in &FAULTS[..count] {
        cluster.lead(1).await;
        cluster.write(3, SMALL).await;
        let fault = format!("{} {call}", error.raw_os_error());
        cluster.node(1).set_fault(&fault);
        let (status, output) = cluster.write_until_end_of(1, *size).await;
        assert_eq!(status.code(), Some(3), "{fault}:\n{output}");
        let sentence = output.rsplit_once("error: ").unwrap().1;
        assert!(sentence.contains(words), "{fault}:\n{output}");
        cluster.write(3, SMALL).await;
        if !cluster.node(1).is_running() {
            cluster.node(1).start();
        }
    }
    cluster.lead(1).await;
    for node in cluster.nodes.values_mut() {
        node.shut_down().await.unwrap();
        let numbers = inspect(node.folder(), false).unwrap();
        assert_eq!(numbers, Vec::from_iter(1..=cluster.written));
    }
}
