//! Today's binary on the single stores of the key-value server that `files.rs` describes, from 0.1.0 on.

use raftbare_kit::ports;
use raftbare_kv::pairs::{Outcome, Write};
use raftbare_released::files::{directory, read, unpack_store};
use raftbare_released::text;
use serde::Deserialize;

use super::key_value::{recover, recover_with_marker};
use crate::nodes::End::Killed;
use crate::nodes::Nodes;
use crate::session::Session;

/// The stores that each release has, with their node IDs. All but the first two are of members of a larger cluster.
const STORES: [(&str, u64); 5] = [
    ("alone-killed", 1),
    ("alone-stopped", 1),
    ("joined-and-stopped", 4),
    ("leader-killed", 1),
    ("member-stopped", 3),
];

/// A session in the text beside a store in the old format.
#[derive(Deserialize)]
struct LastWrite {
    number: u64,
    outcome: Outcome,
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn the_stores_of_0_1_0_open() {
    expect_all_whole("0.1.0").await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn the_stores_of_0_1_1_open() {
    expect_all_whole("0.1.1").await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn the_stores_of_0_1_2_open() {
    expect_all_whole("0.1.2").await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn the_stores_of_0_1_4_open() {
    expect_all_whole("0.1.4").await;
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn each_of_many_clients_keeps_its_session() {
    let sessions = expect_whole("0.1.2/server/many-clients", 1).await;
    assert_eq!(sessions, 520);
}

async fn expect_all_whole(release: &str) {
    for (name, id) in STORES {
        let sessions = expect_whole(&format!("{release}/server/{name}"), id).await;
        // The texts of 0.1.4 have no table of sessions.
        assert_eq!(sessions == 0, release == "0.1.4", "{name}");
    }
}

/// Compares all pairs with the text beside the store, after a retry of the last write of each session. Returns their number.
async fn expect_whole(name: &str, id: u64) -> usize {
    println!("{name}");
    let mut node = Nodes::stopped(0);
    node.processes.addresses.insert(id, ports::address());
    let files = directory().join(name);
    unpack_store(&files, &node.data_dir(id).with_extension("redb")).unwrap();
    let text = read(&files.with_extension("txt")).unwrap();
    let old_state = text.split_once("state when all of the log is applied");
    if text
        .lines()
        .any(|it| it.starts_with("members") && it.contains(','))
    {
        match old_state {
            Some(_) => recover_with_marker(&node, id),
            None => assert!(recover(&node, id).status.success()),
        }
    }
    let state = old_state.map_or(&*text, |(_, state)| state);
    let rows = |kind| state.lines().filter_map(move |it| it.strip_prefix(kind));

    // A restart reads what the new format has kept of the old one.
    node.start(&[id]);
    node.until_finalized(id).await;
    node.end_all(Killed);
    node.start(&[id]);

    let must_not_apply = Write::Put {
        key: "applied".into(),
        value: "twice".into(),
    };
    for row in rows("  sessions \"") {
        let (session, last) = row.split_once("\": ").unwrap();
        let last: LastWrite = serde_json::from_str(last).unwrap();
        let mut session = Session::resume(session.parse().unwrap(), node.addresses());
        let outcome = session.write(last.number, &must_not_apply).await;
        assert_eq!(outcome, last.outcome, "{row}");
    }
    let pairs = node.client().await.read(Clone::clone).await.unwrap().0;
    let row = |(key, value): (String, String)| {
        format!("\"{key}\": \"{}\"", text::bytes(value.as_bytes()))
    };
    assert_ne!(pairs.len(), 0);
    assert_eq!(
        Vec::from_iter(pairs.into_iter().map(row)),
        Vec::from_iter(rows("  pairs "))
    );
    rows("  sessions \"").count()
}
