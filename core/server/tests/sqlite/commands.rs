//! Commands that fail, panic, or differ between nodes.

use raftbare_kit::wait::until;
use raftbare_server::sqlite::Sqlite;
use raftbare_server::{Problem, StateMachine as _};

use crate::cluster::{assert_invalid, names, redeploy, running, start, until_version};
use crate::scripts::{NAMES, Scripts, add, script};

#[tokio::test]
async fn a_command_that_fails_changes_nothing_and_says_why() {
    let (cluster, [one, two, three]) = running().await;
    let client = cluster.client([2]).await;
    assert_eq!(client.write(add("milk")).await, Ok(1));
    let twice = [add("bread"), add("milk")].concat();
    assert_invalid(
        client.write(twice.clone()).await,
        "UNIQUE constraint failed: items.name",
    );
    assert_invalid(
        one.write(twice).await,
        "UNIQUE constraint failed: items.name",
    );
    assert_eq!(
        client.write(add("milk")).await.unwrap_err().sqlite_code(),
        Some(2067)
    );
    assert_eq!(client.write(add("tea")).await, Ok(2));
    assert_eq!(client.query(NAMES.into()).await.unwrap(), "milk,tea");
    for node in [&one, &two, &three] {
        assert_eq!(names(node).await, "milk,tea");
    }
}

#[tokio::test]
async fn statements_that_would_differ_between_nodes_are_refused_by_name() {
    let (_cluster, [node]) = running().await;
    let rule = "Change the schema only in SCHEMA";
    for (sql, text) in [
        ("SELECT random()", "random() differs between nodes"),
        ("SELECT hex(randomblob(4))", "randomblob() differs"),
        (
            "SELECT datetime('NOW')",
            "datetime('now') differs between nodes: put the time into the command",
        ),
        ("SELECT date('n' || 'ow', '+1 day')", "date('now') differs"),
        ("SELECT unixepoch()", "unixepoch() differs"),
        ("SELECT unixepoch('subsec')", "unixepoch('subsec') differs"),
        ("SELECT strftime('%s')", "strftime() differs"),
        (
            "SELECT time(0, 'unixepoch', 'localtime')",
            "time('localtime') differs",
        ),
        (
            "INSERT INTO stamps (note) VALUES ('by default')",
            "current_timestamp() differs",
        ),
        ("SELECT total_changes()", "total_changes() differs"),
        ("COMMIT", rule),
        ("RELEASE raftbare", rule),
        ("PRAGMA page_count", rule),
        ("DROP TABLE stamps", rule),
        ("CREATE TEMP TABLE scratch (a)", rule),
        ("ATTACH ':memory:' AS other", rule),
        ("SELECT applied FROM raftbare", rule),
        ("DELETE FROM raftbare_sessions", rule),
    ] {
        assert_invalid(
            node.write([add("lost"), script(&[sql])].concat()).await,
            text,
        );
    }
    let date = "INSERT INTO items (name) VALUES (datetime(86400, 'unixepoch', '+1 hour'))";
    assert_eq!(node.write(script(&[date])).await, Ok(1));
    assert_eq!(names(&node).await, "1970-01-02 01:00:00");
    node.query("SELECT datetime('now') || random()".into())
        .await
        .unwrap();
}

#[tokio::test]
async fn a_command_sees_nothing_of_the_statements_before_it() {
    let (_cluster, [node]) = running().await;
    let note = "INSERT INTO items (name) VALUES (last_insert_rowid() || ' ' || changes())";
    node.write(script(&["INSERT INTO items (name) VALUES ('a'), ('b')"]))
        .await
        .unwrap();
    node.write(script(&[note, note])).await.unwrap();
    assert_eq!(names(&node).await, "a,b,0 1,3 1");
}

#[tokio::test]
async fn a_command_that_all_nodes_panic_at_is_skipped_with_its_changes() {
    let (_cluster, nodes) = running::<3>().await;
    // The first command is in the same transaction.
    let bad = [add("half"), script(&["panic at 1 2 3"])].concat();
    let (good, bad) = tokio::join!(biased; nodes[0].write(add("before")), nodes[0].write(bad));
    good.unwrap();
    assert_invalid(bad, "skip");
    for node in &nodes {
        assert_eq!(names(node).await, "before");
    }
}

#[tokio::test]
async fn a_rollback_fails_only_its_command_while_a_node_is_down() {
    let (cluster, [one, two, three]) = running().await;
    three.shutdown().await.unwrap();
    let bad = || {
        one.write(script(&[
            "INSERT OR ROLLBACK INTO items (name) VALUES ('x'), ('x')",
        ]))
    };
    for name in ["a", "b", "c"] {
        let (good, first, second) = tokio::join!(biased; one.write(add(name)), bad(), bad());
        good.unwrap();
        assert_eq!(
            [first, second].map(|it| it.unwrap_err().sqlite_code()),
            [Some(2067); 2]
        );
    }
    for node in &[one, two, start(&cluster, 3).await] {
        assert_eq!(names(node).await, "a,b,c");
    }
}

#[tokio::test]
async fn commands_and_reads_have_math_functions_and_what_the_application_registers() {
    let (_cluster, [node]) = running().await;
    let value = "sqrt(4) || max('a' COLLATE backwards, 'b')";
    node.write(vec![format!("INSERT INTO items (name) VALUES ({value})")])
        .await
        .unwrap();
    assert_eq!(
        node.query(format!("SELECT name || {value} FROM items"))
            .await
            .unwrap(),
        "2.0a2.0a"
    );
}

#[tokio::test]
async fn all_nodes_store_the_date_of_the_leader_once_the_service_opts_in() {
    let (cluster, nodes) = running::<2>().await;
    let stamp = script(&["INSERT INTO stamps (note) VALUES (unixepoch('subsec'))"]);
    assert_invalid(nodes[0].write(stamp.clone()).await, "CALENDAR_TIME_SINCE");
    let nodes = redeploy::<Scripts<2>>(&cluster, nodes.into()).await;
    for node in &nodes {
        until_version(node, 2).await;
        node.write(stamp.clone()).await.unwrap();
    }
    let recent = "SELECT count(*) || ' ' || group_concat(note) FROM stamps WHERE abs(unixepoch(at) - unixepoch()) < 3600";
    let found = nodes[0].query(recent.into()).await.unwrap();
    assert!(found.starts_with("2 "), "{found}");
    assert_eq!(nodes[1].query(recent.into()).await, Ok(found));
}

#[tokio::test]
async fn a_node_that_panics_alone_takes_the_database_of_another() {
    let (_cluster, [one, _two, three]) = running().await;
    assert_eq!(
        one.write([add("milk"), script(&["panic at 3"])].concat())
            .await,
        Ok(1)
    );
    assert_eq!(one.write(add("tea")).await, Ok(2));
    assert_eq!(names(&three).await, "milk,tea");
    assert_eq!(three.write(add("rice")).await, Ok(3));
}

#[tokio::test]
async fn rows_that_differ_are_found_although_the_answers_are_equal() {
    let (_cluster, [one, _two, _three]) = running().await;
    one.write(add("milk")).await.unwrap();
    let write_until = async |holds: &dyn Fn() -> bool| {
        let write = async {
            loop {
                one.write(Vec::new()).await.unwrap();
            }
        };
        tokio::select! { () = until("the comparison has a result", holds) => {}, () = write => {} }
    };
    write_until(&|| one.status().members[1..].iter().all(|it| it.equal_at > 0)).await;
    one.write(script(&["differ at 2"])).await.unwrap();
    let index = one.status().applied;
    let differs =
        |it: &Problem| matches!(it, Problem::StatesDiffer { node, .. } if node.get() == 2);
    write_until(&|| {
        one.status().problems.iter().any(differs) && one.status().members[2].equal_at > index
    })
    .await;
}

#[tokio::test]
async fn a_database_runs_wake_without_a_command() {
    let (_cluster, [node]) = running().await;
    node.write(script(&["INSERT INTO alarms VALUES (300), (1e15)"]))
        .await
        .unwrap();
    let mut alarms = node.watch_query("SELECT count(*) FROM alarms".into());
    while alarms.next().await.unwrap() != "1" {}
}

#[test]
fn a_database_can_stop_the_time_without_a_quorum() {
    assert_eq!(Sqlite::<Scripts<3>>::QUORUM_TIME_SINCE, Some(2));
}

#[tokio::test]
async fn the_longest_pattern_overflows_no_stack() {
    let (_cluster, [node]) = running().await;
    let sql = format!(
        "SELECT '{}' LIKE '{}'",
        "a".repeat(25_000),
        "%a".repeat(25_000)
    );
    assert_eq!(
        node.write(script(&[&format!("INSERT INTO items (name) {sql}")]))
            .await,
        Ok(1)
    );
    assert_eq!(node.query(sql).await.unwrap(), "1");
}
