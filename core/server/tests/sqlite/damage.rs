//! A damaged database is reported, and never replaces a healthy file.

use std::fs;
use std::path::Path;
use std::time::Duration;

use raftbare_kit::log::logged;
use raftbare_kit::wait::{until, until_some};
use raftbare_server::restore;
use raftbare_server::sqlite::rusqlite::Connection;
use tokio::time::timeout;

use crate::cluster::{
    Cluster, Node, blames, compact, database, has_problem, names, reports, running, start,
};
use crate::scripts::{add, script, with_steps};

/// Zeroes the root page of a table that the commands of these tests do not use. The node must be stopped.
pub(crate) fn damage(path: &Path) {
    zero_root(path, "stamps");
}

fn zero_root(path: &Path, name: &str) {
    let root = "SELECT rootpage, page_size FROM sqlite_schema, pragma_page_size WHERE name = ?";
    let (page, size): (usize, usize) = Connection::open(path)
        .unwrap()
        .query_one(root, [name], |row| row.try_into())
        .unwrap();
    let mut bytes = fs::read(path).unwrap();
    bytes[(page - 1) * size..][..size].fill(0);
    fs::write(path, bytes).unwrap();
}

/// Stops node 3, lets the others drop the entries that it lacks, damages these nodes, and starts all with node 1 as leader.
async fn with_lagging_member(damaged: &[u64]) -> (Cluster, [Node; 3]) {
    let (cluster, [one, two, three]) = running().await;
    one.write(add("milk")).await.unwrap();
    // The nodes must not find the damage themselves, and wait a second for each MiB before they look.
    let grow = script(&["UPDATE items SET data = zeroblob(30000000)"]);
    one.write(grow).await.unwrap();
    assert_eq!(names(&three).await, "milk");
    three.shutdown().await.unwrap();
    one.write(add("tea")).await.unwrap();
    // Only a follower compacts its log while a member is down.
    for (leader, follower) in [(2, 1), (1, 2)] {
        lead(leader, [&one, &two]).await;
        compact(&cluster, &one, &[follower]).await;
    }
    // A command that is applied after the damage would stop the node, because its checksum reads that page.
    names(&two).await;
    one.shutdown().await.unwrap();
    two.shutdown().await.unwrap();
    for id in damaged {
        damage(&database(&cluster, *id));
    }
    let (one, two) = (start(&cluster, 1).await, start(&cluster, 2).await);
    lead(1, [&one, &two]).await;
    let three = start(&cluster, 3).await;
    (cluster, [one, two, three])
}

async fn lead(id: u64, nodes: [&Node; 2]) {
    let has_moved = async || {
        let leader = nodes.into_iter().find(|it| it.status().role.is_leader())?;
        // Raft abandons a transfer if the target does not catch up within an election timeout.
        let transfer = timeout(Duration::from_secs(2), leader.transfer_leadership(id));
        transfer.await.ok()?.ok()
    };
    until_some("the leadership has moved", has_moved).await;
    names(nodes[id as usize - 1]).await;
}

const STAMPS: &str = "SELECT count(*) FROM stamps";
#[tokio::test]
async fn a_lagging_member_copies_a_follower_if_the_leader_is_damaged() {
    let (_cluster, [_one, _two, three]) = with_lagging_member(&[1]).await;
    assert_eq!(names(&three).await, "milk,tea");
    assert_eq!(three.query(STAMPS.into()).await.unwrap(), "0");
    logged("node 1 has sent a damaged database").await;
    until("the problem ends", || {
        !has_problem(&three, "database_corrupt")
    })
    .await;
}

#[tokio::test]
async fn a_lagging_member_keeps_its_file_if_all_others_are_damaged() {
    let (cluster, [one, _two, three]) = with_lagging_member(&[1, 2]).await;
    let applied = one.status().applied;
    for id in [1, 2] {
        until("a copy has arrived", || {
            blames(&three, id, "database_corrupt") || three.status().applied >= applied
        })
        .await;
    }
    three.shutdown().await.unwrap();
    let kept = Connection::open(database(&cluster, 3)).unwrap();
    assert_eq!(kept.query_one(STAMPS, [], |row| row.get(0)), Ok(0));
}

#[tokio::test]
async fn a_replaced_database_is_marked_as_a_copy_until_all_servers_agree() {
    let (cluster, [one, two, three]) = running().await;
    one.write(add("milk")).await.unwrap();
    compact(&cluster, &one, &[2]).await;
    names(&three).await;
    three.shutdown().await.unwrap();
    two.shutdown().await.unwrap();
    let file = database(&cluster, 2);
    let marker = file.with_file_name("store").join("copied");
    assert!(!marker.exists());
    fs::remove_file(file).unwrap();
    let two: Node = start(&cluster, 2).await;
    assert_eq!(names(&two).await, "milk");
    until("the copy is marked", || marker.exists()).await;
    let _three: Node = start(&cluster, 3).await;
    until("the copy is confirmed", || !marker.exists()).await;
}

#[tokio::test]
async fn a_corrupt_page_that_nothing_reads_is_reported() {
    let (cluster, [node]) = running().await;
    node.shutdown().await.unwrap();
    zero_root(&database(&cluster, 1), "sqlite_autoindex_items_1");
    let node: Node = start(&cluster, 1).await;
    let problem = "node 1 has a corrupt page in the table \"items\"";
    until("the page is reported", || reports(&node, problem)).await;
    let status = serde_json::to_string(&node.status()).unwrap();
    assert_eq!(status.matches("database_corrupt").count(), 1, "{status}");
    assert_eq!(node.query(STAMPS.into()).await.unwrap(), "0");
}

#[tokio::test]
async fn a_node_with_a_corrupt_page_is_quarantined_while_another_node_is_intact() {
    let (cluster, [one, two]) = running().await;
    one.shutdown().await.unwrap();
    damage(&database(&cluster, 1));
    let one: Node = start(&cluster, 1).await;
    until("node 1 is quarantined", || has_problem(&one, "quarantined")).await;
    assert!(one.query(STAMPS.into()).await.is_err());
    assert_eq!(two.query(STAMPS.into()).await.unwrap(), "0");

    two.shutdown().await.unwrap();
    damage(&database(&cluster, 2));
    let two: Node = start(&cluster, 2).await;
    until("node 2 knows", || blames(&two, 2, "database_corrupt")).await;
    until("both serve", || {
        !has_problem(&one, "quarantined") && !has_problem(&two, "quarantined")
    })
    .await;
}

#[tokio::test]
async fn an_alarm_names_the_table_until_the_database_is_replaced() {
    let (cluster, [one, _two, three]) = running().await;
    let problem = "node 3 differs from this node in the table \"items\"";
    let write_until_reported = async |node: &Node, is_reported| {
        let has_changed = async || {
            node.write(Vec::new()).await.unwrap();
            (reports(node, problem) == is_reported).then_some(())
        };
        until_some("the alarm has changed", has_changed).await;
        let status = serde_json::to_string(&node.status()).unwrap();
        for kind in ["states_differ", "table_differs"] {
            assert_eq!(
                status.matches(kind).count(),
                usize::from(is_reported),
                "{status}"
            );
        }
    };
    one.write([add("milk"), script(&["differ at 3"])].concat())
        .await
        .unwrap();
    write_until_reported(&one, true).await;
    one.shutdown().await.unwrap();
    let one = start(&cluster, 1).await;
    write_until_reported(&one, true).await;
    // A node that panics alone copies the database of another member.
    one.write(script(&["panic at 3"])).await.unwrap();
    let index = one.status().applied;
    let is_equal = async || {
        one.write(Vec::new()).await.unwrap();
        (one.status().members[2].equal_at > index).then_some(())
    };
    until_some("the checksums are equal", is_equal).await;
    write_until_reported(&one, false).await;
    let serves = async || three.query("SELECT 'yes'".into()).await.ok();
    until_some("the quarantine has ended", serves).await;
}

#[tokio::test]
async fn a_damaged_node_keeps_the_older_backup() {
    let (cluster, [node]) = running().await;
    let backup = cluster.path("backup");
    node.backup(&backup).await.unwrap();
    let good = fs::read(&backup).unwrap();
    node.shutdown().await.unwrap();
    damage(&database(&cluster, 1));

    let node: Node = start(&cluster, 1).await;
    let error = node.backup(&backup).await.unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::InvalidData);
    let error = error.to_string();
    assert!(error.contains("database is damaged"), "{error}");
    assert!(fs::read(&backup).unwrap() == good);
    let files = cluster.path("").read_dir().unwrap();
    assert_eq!(files.count(), 2, "the data directory and the backup");
}

#[tokio::test]
async fn a_backup_does_not_replace_a_file_of_the_database() {
    let (cluster, [node]) = running().await;
    for name in [
        "state.sqlite",
        "state.sqlite-wal",
        "state.sqlite-journal",
        "store/../state.sqlite-shm",
        "state.ready",
    ] {
        let error = node.backup(cluster.path(1).join(name)).await.unwrap_err();
        assert!(error.to_string().contains("choose another path"), "{error}");
    }
    node.backup(cluster.path("state.sqlite")).await.unwrap();
    assert_eq!(node.write(add("milk")).await, Ok(1));
}

#[tokio::test]
async fn a_stale_full_text_index_does_not_count_as_damage() {
    with_steps!(
        Indexed,
        Scripts::<1>::SCHEMA[0],
        "CREATE VIRTUAL TABLE words USING fts4 (name, content=items)"
    );
    let cluster = Cluster::new(1);
    let one = start::<Indexed>(&cluster, 1).await;
    one.write(add("milk")).await.unwrap();
    compact(&cluster, &one, &[1]).await;
    let two = start::<Indexed>(&cluster, 2).await;
    assert_eq!(two.write(add("tea")).await, Ok(2));
    two.backup(cluster.path("backup")).await.unwrap();
    restore(cluster.path("backup"), 1, cluster.path("new")).unwrap();
}

/// Changes the name `marmalade` in its index, which `quick_check` misses. The node must be stopped.
fn damage_index(cluster: &Cluster, id: u64) {
    let mut bytes = fs::read(database(cluster, id)).unwrap();
    let in_index = bytes.windows(9).rposition(|it| it == b"marmalade").unwrap();
    bytes[in_index] = b'M';
    fs::write(database(cluster, id), bytes).unwrap();
}

/// Restarts a node with a damaged index.
async fn with_damaged_index(cluster: &Cluster, node: Node) -> Node {
    let id = node.status().id;
    assert!(names(&node).await.contains("marmalade"));
    node.shutdown().await.unwrap();
    damage_index(cluster, id);
    start(cluster, id).await
}

const IN_INDEX: &str = "SELECT count(*) FROM items WHERE name = 'marmalade'";

async fn until_intact(node: &Node) {
    let finds = async || {
        node.query(IN_INDEX.into())
            .await
            .ok()
            .filter(|it| it == "1")
    };
    until_some("the node finds the row", finds).await;
}

#[tokio::test]
async fn a_single_server_with_a_damaged_index_serves_but_replaces_no_backup() {
    let (cluster, [node]) = running().await;
    node.write(add("marmalade")).await.unwrap();
    let nightly = cluster.path("nightly");
    node.backup(&nightly).await.unwrap();
    let good = fs::read(&nightly).unwrap();
    let node = with_damaged_index(&cluster, node).await;
    until("the table is named", || {
        reports(&node, "corrupt page in the table \"items\"")
    })
    .await;
    assert_eq!(node.write(add("tea")).await, Ok(2));
    let refusal = node.backup(&nightly).await.unwrap_err();
    assert!(refusal.to_string().contains("corrupt page"), "{refusal}");
    #[cfg(unix)]
    {
        let words = ["backup", nightly.to_str().unwrap(), "--replace"];
        let mut tool = crate::ctl::start(&cluster, 1, &words);
        assert!(!crate::ctl::succeeds(&mut tool).await && tool.log().contains("corrupt page"));
    }
    assert!(fs::read(&nightly).unwrap() == good);
    node.backup(cluster.path("another")).await.unwrap();
}

#[tokio::test]
async fn a_node_with_a_damaged_index_neither_answers_nor_leads_nor_donates() {
    let (cluster, [one, two, three]) = running().await;
    one.write(add("marmalade")).await.unwrap();
    compact(&cluster, &one, &[1, 2, 3]).await;
    let one = with_damaged_index(&cluster, one).await;
    until("node 1 is quarantined", || has_problem(&one, "quarantined")).await;
    until("node 2 knows", || blames(&two, 1, "diverged")).await;
    let _ = timeout(Duration::from_secs(2), two.transfer_leadership(1)).await;

    three.shutdown().await.unwrap();
    fs::remove_file(database(&cluster, 3)).unwrap();
    let three: Node = start(&cluster, 3).await;
    assert_eq!(three.query(IN_INDEX.into()).await.unwrap(), "1");
    assert!(two.write(add("marmalade")).await.is_err());
    assert!(one.query(IN_INDEX.into()).await.is_err());
    assert!(!has_problem(&two, "quarantined"));

    until_some("the resync works", async || two.resync(1).await.ok()).await;
    until_intact(&one).await;
}

#[tokio::test]
async fn a_restart_does_not_end_the_quarantine_but_a_copy_does() {
    let (cluster, [one, two, _three]) = running().await;
    one.write(add("marmalade")).await.unwrap();
    compact(&cluster, &one, &[1]).await;
    // The first round of an unsuspected file of this size begins after five seconds.
    let grow = script(&["INSERT INTO stamps VALUES (zeroblob(4200000), '')"]);
    one.write(grow).await.unwrap();
    let one = with_damaged_index(&cluster, one).await;
    until("node 1 is quarantined", || has_problem(&one, "quarantined")).await;
    one.shutdown().await.unwrap();

    let one: Node = start(&cluster, 1).await;
    let index = two.status().applied;
    let has_equal_checksum = async || {
        two.write(Vec::new()).await.unwrap();
        assert!(one.query(IN_INDEX.into()).await.is_err());
        (one.status().members[1].equal_at > index).then_some(())
    };
    until_some("the checksums are equal", has_equal_checksum).await;
    assert!(one.query(IN_INDEX.into()).await.is_err());

    one.shutdown().await.unwrap();
    fs::remove_file(database(&cluster, 1)).unwrap();
    until_intact(&start(&cluster, 1).await).await;
}

#[cfg(unix)]
#[tokio::test]
async fn the_doctor_has_a_way_on_if_the_last_intact_node_is_lost() {
    let (cluster, [one, two, three]) = running().await;
    one.write(add("marmalade")).await.unwrap();
    let one = with_damaged_index(&cluster, one).await;
    let two = with_damaged_index(&cluster, two).await;
    for node in [&one, &two] {
        until("the node is quarantined", || {
            has_problem(node, "quarantined")
        })
        .await;
    }
    three.shutdown().await.unwrap();
    let names_the_step = async || {
        let mut doctor = crate::ctl::start(&cluster, 1, &["doctor"]);
        crate::ctl::succeeds(&mut doctor).await;
        let output = String::from_iter(std::iter::from_fn(|| doctor.next_line()));
        output.contains("resync 1 --from 1").then_some(output)
    };
    let output = until_some("the doctor names the command", names_the_step).await;
    assert!(
        output.contains("corrupt page") && !output.contains("diverged from"),
        "{output}"
    );
    let keeps = async || one.resync_from(1, 1).await.ok();
    until_some("node 1 keeps its state", keeps).await;
    until_some("node 1 serves", async || one.write(add("tea")).await.ok()).await;
}
