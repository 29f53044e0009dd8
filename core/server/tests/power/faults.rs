//! A full or broken disk under the database of one node.

use rustix::io::Errno;

use crate::cluster::{Cluster, FOR_LOG, FOR_WAL, SMALL, Size};
use crate::notes::inspect;

/// The error, the call as `shim.c` names it, commands that lead to this call, and words of the node's last sentence.
const FAULTS: [(Errno, &str, Size, &str); 6] = [
    (Errno::NOSPC, "W state.sqlite-wal", SMALL, "space"),
    (
        Errno::IO,
        "S state.sqlite-wal",
        FOR_LOG,
        "restart the machine",
    ),
    (Errno::IO, "W state.sqlite-wal", FOR_WAL, "I/O error"),
    (Errno::IO, "G state.sqlite*", FOR_WAL, "state.sqlite"),
    (Errno::NOSPC, "W state.sqlite", FOR_WAL, "space"),
    (Errno::IO, "S state.sqlite", FOR_WAL, "restart the machine"),
];

/// The leader has the fault, so the client is connected to it. `Cluster` checks each answer.
#[tokio::test]
async fn a_node_whose_database_fails_stops_and_the_others_go_on() {
    let mut cluster = Cluster::start(3, None).await;
    let count = if std::env::var_os("RAFTBARE_LONG").is_some() {
        FAULTS.len()
    } else {
        2
    };
    for (error, call, size, words) in &FAULTS[..count] {
        cluster.lead(1).await;
        cluster.write(3, SMALL).await;
        let fault = format!("{} {call}", error.raw_os_error());
        cluster.node(1).set_fault(&fault);
        let (status, output) = cluster.write_until_end_of(1, *size).await;
        assert_eq!(status.code(), Some(3), "{fault}:\n{output}");
        let sentence = output.rsplit_once("error: ").unwrap().1;
        println!("{fault}: {sentence}");
        assert!(sentence.contains(words), "{fault}:\n{output}");
        cluster.write(3, SMALL).await;
        cluster.node(1).start();
    }
    cluster.lead(1).await;
    for node in cluster.nodes.values_mut() {
        node.shut_down().await.unwrap();
        let numbers = inspect(node.folder()).unwrap();
        assert_eq!(numbers, Vec::from_iter(1..=cluster.written));
    }
}
