//! `check-upgrade` runs the checks of a start, says what it has compared, and changes nothing.

use std::fs;
use std::path::Path;
use std::process::{ExitCode, exit};

use clap::Parser;
use raftbare_kit::process::{Process, child_settings, this_test};
use raftbare_kit::wait::until_some;
use raftbare_server::ctl;
use tempfile::TempDir;

use crate::nodes::*;
use crate::shop::*;

const SAME_STATE: &str = "gets the same state";

#[derive(Parser)]
struct Cli {
    #[command(subcommand)]
    command: ctl::Command,
}

#[test]
fn child() {
    let Some((edition, words)) = child_settings::<(String, Vec<String>)>() else {
        return;
    };
    let command = Cli::parse_from(words).command;
    let code = match &*edition {
        "tool" => command.run(),
        "v0" => command.run_for::<V0>(),
        "v2" => command.run_for::<V2>(),
        "v3" => command.run_for::<V3>(),
        "fee" => command.run_for::<Shop<2, FEE, New>>(),
        "no upgrade" => command.run_for::<Shop<2, FEE_WITHOUT_UPGRADE, New>>(),
        "no coupons" => command.run_for::<Shop<1, NO_COUPONS, ()>>(),
        "panics" => command.run_for::<Shop<1, PANICS_AT_ORDERS, ()>>(),
        _ => unreachable!(),
    };
    exit(
        (0..=5)
            .find(|it| ExitCode::from(*it) == code)
            .unwrap()
            .into(),
    );
}

/// Runs a subcommand with the binary of an edition, and asserts its exit code and a part of its output.
pub(crate) async fn expect(edition: &str, subcommand: &str, dir: &Path, code: i32, text: &str) {
    let words = ["shop", subcommand, "--data-dir", dir.to_str().unwrap()];
    let mut tool = Process::start(&mut this_test("check_upgrade::child", &(edition, words)));
    let status = until_some("the subcommand ends", async || tool.status()).await;
    let output = Vec::from_iter(std::iter::from_fn(|| tool.next_line())).join("\n") + &tool.log();
    assert!(
        status.code() == Some(code) && output.contains(text),
        "{edition}: {status}: {output}"
    );
}

/// Checks a directory without a running node.
async fn check(edition: &str, dir: &TempDir, code: i32, text: &str) {
    let before = files(dir);
    expect(edition, "check-upgrade", dir.path(), code, text).await;
    assert!(files(dir) == before);
}

#[tokio::test]
async fn it_judges_the_files_of_a_stopped_node() {
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    node.write(Command::Coupon(Coupon(1))).await.unwrap();
    stop(node).await;
    // A copy need not have it.
    fs::remove_file(dir.path().join("store/lock")).unwrap();
    check("v2", dir, 0, SAME_STATE).await;
    check("v0", dir, 0, "this binary has run here last").await;
    check("fee", dir, 3, "another state").await;
    check("no coupons", dir, 3, "cannot read the stored command").await;
    check(
        "no upgrade",
        dir,
        3,
        "cannot read the state of the previous",
    )
    .await;
    check("panics", dir, 3, "panics at the stored command").await;
    check("v3", dir, 3, "below `OLDEST_VERSION`").await;

    as_after_a_kill(dir);
    check("fee", dir, 0, "Not checked:\n- The state, because").await;
}

#[tokio::test]
async fn it_reads_the_snapshot_even_if_no_command_follows() {
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    node.take_snapshot().await.unwrap();
    stop(node).await;
    check("no upgrade", dir, 3, "let `upgrade` read it").await;
    check("v2", dir, 0, "Not checked:").await;
}

#[tokio::test]
async fn it_lets_a_rollback_pass_until_the_upgrade_is_finalized() {
    let dir = &deployed().await;
    run::<V2>(dir).await;
    check("v0", dir, 0, "a lower `VERSION`").await;
    let node = start::<V2>(dir).await;
    node.finalize_upgrade().await.unwrap();
    node.take_snapshot().await.unwrap();
    stop(node).await;
    check("v0", dir, 3, "too late for a rollback").await;
}

#[tokio::test]
async fn it_needs_the_binary_of_a_service_and_a_store() {
    let dir = TempDir::new().unwrap();
    expect(
        "tool",
        "check-upgrade",
        dir.path(),
        2,
        "new binary of your service",
    )
    .await;
    expect("v2", "check-upgrade", dir.path(), 3, "has no store").await;
    assert_eq!(dir.path().read_dir().unwrap().count(), 0);
}

#[cfg(unix)]
#[tokio::test]
async fn it_gets_the_state_of_a_running_node_under_writes() {
    let dir = &TempDir::new().unwrap();
    let node = open_shop(dir).await;
    let writes = async {
        loop {
            node.write(V0::order("ann", 1)).await.unwrap();
        }
    };
    let checks = async {
        for _ in 0..3 {
            expect("fee", "check-upgrade", dir.path(), 3, "another state").await;
            expect("v2", "check-upgrade", dir.path(), 0, SAME_STATE).await;
        }
    };
    tokio::select! {
        () = writes => {}
        () = checks => {}
    }
    assert!(!left_state(dir).exists());
}
