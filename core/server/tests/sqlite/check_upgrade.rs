//! `check-upgrade` compares the steps of a binary with those that a database has run.

use std::fs;
use std::path::Path;
use std::process::{ExitCode, exit};

use clap::Parser as _;
use raftbare_kit::process::{Process, child_settings, this_test};
use raftbare_kit::wait::until_some;
use raftbare_server::sqlite::Sqlite;

use crate::cluster::{names, running};
use crate::ctl::Cli;
use crate::scripts::{Scripts, add, with_steps};

#[test]
fn child() {
    with_steps!(Edited, "CREATE TABLE items (id INTEGER PRIMARY KEY)");
    with_steps!(
        Invalid,
        Scripts::<1>::SCHEMA[0],
        "CREATE TABEL notes (text)"
    );
    if let Some((edition, dir)) = child_settings::<(String, String)>() {
        let command = Cli::parse_from(["app", "check-upgrade", "--data-dir", &dir]).command;
        let code = match &*edition {
            "edited" => command.run_for::<Sqlite<Edited>>(),
            "invalid" => command.run_for::<Sqlite<Invalid>>(),
            "outdated" => command.run_for::<Sqlite<Scripts<1>>>(),
            _ => command.run_for::<Sqlite<Scripts<2>>>(),
        };
        exit(
            (0..=5)
                .find(|it| ExitCode::from(*it) == code)
                .unwrap()
                .into(),
        );
    }
}

async fn check_editions(dir: &Path) {
    for (edition, code, text) in [
        (
            "appended",
            0,
            "The steps up to 1, which have run here, are unchanged",
        ),
        ("edited", 3, "step 1 of SCHEMA has changed"),
        ("invalid", 3, "step 2 of SCHEMA has failed"),
    ] {
        check(edition, dir, code, text).await;
    }
}

async fn check(edition: &str, dir: &Path, code: i32, text: &str) {
    let mut tool = Process::start(&mut this_test("check_upgrade::child", &(edition, dir)));
    let status = until_some("the subcommand ends", async || tool.status()).await;
    let output = String::from_iter(std::iter::from_fn(|| tool.next_line())) + &tool.log();
    assert!(
        status.code() == Some(code) && output.contains(text),
        "{status}: {output}"
    );
}

#[tokio::test]
async fn it_checks_the_steps_beside_a_running_node_and_in_a_stopped_one() {
    let (cluster, [node]) = running().await;
    node.write(add("milk")).await.unwrap();
    check_editions(&cluster.path(1)).await;
    assert_eq!(names(&node).await, "milk");
    let wal = fs::read(cluster.path(1).join("state.sqlite-wal")).unwrap();
    node.shutdown().await.unwrap();

    let moved = cluster.path("50% of a copy?");
    fs::rename(cluster.path(1), &moved).unwrap();
    let files = || {
        let paths = moved.read_dir().unwrap().map(|it| it.unwrap().path());
        Vec::from_iter(paths.map(|path| (fs::read(&path).ok(), path)))
    };
    let before = files();
    check_editions(&moved).await;
    assert!(files() == before);

    fs::write(moved.join("state.sqlite-wal"), wal).unwrap();
    check("appended", &moved, 3, "without its `-shm` file").await;
}

#[tokio::test]
async fn it_refuses_a_binary_that_lacks_a_step_which_has_run() {
    let dir = tempfile::TempDir::new().unwrap();
    let node = raftbare_server::Service::<Sqlite<Scripts<2>>>::builder(1, dir.path());
    let node = node.start().await.unwrap();
    until_some("the step has run", async || {
        (node.finalize_upgrade().await == Ok(2)).then_some(())
    })
    .await;
    node.write(add("milk")).await.unwrap();
    node.shutdown().await.unwrap();
    check("outdated", dir.path(), 3, "too late for a rollback").await;
}
