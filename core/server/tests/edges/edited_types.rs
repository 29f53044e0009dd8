//! A binary with edited nested types starts on an existing data directory.

use std::fmt::Debug;
use std::fs;
use std::path::{Path, PathBuf};

use raftbare_kit::wait::TIMEOUT;
use raftbare_server::{Context, Service, StateMachine, Stop, restore};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use self::shop::*;
use crate::edited_commands::files;

mod shop;

/// The data of the first edition.
struct Deployed {
    /// A data directory without a snapshot.
    log: PathBuf,
    /// A data directory that was restored from a backup, and has never been started.
    restored: PathBuf,
    state: String,
    _dir: TempDir,
}

async fn deploy() -> Deployed {
    let dir = TempDir::new().unwrap();
    let log = dir.path().join("log");
    let restored = dir.path().join("restored");
    let builder = Service::<first::Shop>::builder(1, &log).timeout(TIMEOUT);
    let node = builder.start().await.unwrap();
    for command in commands() {
        node.write(command).await.unwrap();
    }
    node.backup(log.join("backup")).await.unwrap();
    // The watch waits for the read copy, so the shutdown has little left to do.
    let state = node
        .watch(|shop| format!("{shop:?}"))
        .next()
        .await
        .unwrap()
        .clone();
    node.shutdown().await.unwrap();
    restore(log.join("backup"), 1, &restored).unwrap();
    Deployed {
        log,
        restored,
        state,
        _dir: dir,
    }
}

/// Runs a node, and returns its state.
async fn run<M: StateMachine + Debug + Send>(dir: &Path, accepted: &str) -> Result<String, Stop> {
    let builder = Service::<M>::builder(1, dir)
        .timeout(TIMEOUT)
        .hold_upgrades(true);
    let node = builder.accept_command_order(accepted).start().await?;
    match node.read(|shop| format!("{shop:?}")).await {
        Ok(state) => node.shutdown().await.map(|()| state),
        Err(_) => Err(node.stopped().await),
    }
}

async fn assert_refused<M: StateMachine + Debug + Send>(
    dir: &Path,
    accepted: &str,
    parts: &[&str],
) {
    let before = files(dir);
    let stop = run::<M>(dir, accepted).await.unwrap_err();
    assert_eq!((stop.is_unreadable_data(), stop.exit_code()), (true, 3));
    for part in parts {
        assert!(stop.to_string().contains(part), "{part}: {stop}");
    }
    assert!(files(dir) == before);
}

#[tokio::test]
async fn moved_names_and_changed_numbers_are_refused() {
    let Deployed { log, state, .. } = &deploy().await;
    let parts = [
        "`User.role`",
        "is Admin,Member",
        "has Guest,Admin,Member",
        "`AddV2`",
    ];
    assert_refused::<inserted_role::Shop>(log, "", &parts).await;
    assert_refused::<sorted_user::Shop>(log, "", &["`User`", "has email,name,role"]).await;
    assert_refused::<signed::Shop>(log, "", &["`Command::Pay.amount`", "is u32", "has i32"]).await;
    assert_refused::<swapped_payment::Shop>(log, "", &["is from,to", "has to,from"]).await;
    assert_eq!(&run::<first::Shop>(log, "").await.unwrap(), state);
}

#[tokio::test]
async fn harmless_edits_and_their_rollbacks_start() {
    let deployed = deploy().await;
    for dir in [&deployed.log, &deployed.restored] {
        assert_eq!(run::<first::Shop>(dir, "").await.unwrap(), deployed.state);
        assert_eq!(
            run::<harmless::Shop>(dir, "").await.unwrap(),
            deployed.state
        );
        assert_eq!(run::<first::Shop>(dir, "").await.unwrap(), deployed.state);
    }
}

#[tokio::test]
async fn the_state_is_checked_only_against_a_snapshot_that_no_upgrade_converts() {
    let Deployed {
        log,
        restored,
        state,
        ..
    } = &deploy().await;
    // Without a snapshot, only the replay check notices that this binary would misread the backups.
    assert_refused::<swapped_totals::Shop>(log, "", &["another state"]).await;
    fs::remove_file(log.join("store/replay-check-1")).unwrap();
    let swapped = run::<swapped_totals::Shop>(log, "").await.unwrap();
    assert!(swapped.contains("payments: 1, commands: 5"), "{swapped}");

    run::<first::Shop>(restored, "").await.unwrap();
    let parts = ["the snapshot", "`Totals`", "`upgrade`"];
    assert_refused::<swapped_totals::Shop>(restored, "", &parts).await;
    assert_eq!(run::<upgraded::Shop>(restored, "").await.unwrap(), swapped);
    assert_refused::<swapped_totals::Shop>(restored, "", &parts).await;
    assert_eq!(&run::<first::Shop>(restored, "").await.unwrap(), state);
}

/// Version 1 of an edition, with the default `upgrade`.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Raised<M>(M);

impl<M: StateMachine> StateMachine for Raised<M> {
    type Command = M::Command;
    type Answer = M::Answer;
    const VERSION: u32 = 1;

    fn apply(&mut self, command: M::Command, context: &Context) -> M::Answer {
        self.0.apply(command, context)
    }
}

#[tokio::test]
async fn a_raised_version_without_an_upgrade_is_still_checked() {
    type Swapped = Raised<swapped_totals::Shop>;
    let Deployed {
        restored, state, ..
    } = &deploy().await;
    run::<first::Shop>(restored, "").await.unwrap();
    let parts = ["the snapshot", "`Totals`", "the default `upgrade`"];
    assert_refused::<Swapped>(restored, "", &parts).await;
    let harmless = run::<Raised<harmless::Shop>>(restored, "").await;
    assert_eq!(harmless.unwrap(), format!("Raised({state})"));
    assert_refused::<Swapped>(restored, "", &parts).await;
    assert_eq!(&run::<first::Shop>(restored, "").await.unwrap(), state);

    // One start with the override is enough, although the snapshot keeps its version.
    for accepted in ["Totals=payments,commands", ""] {
        run::<Swapped>(restored, accepted).await.unwrap();
    }
}

#[tokio::test]
async fn a_binary_that_cannot_decode_the_snapshot_leaves_no_record() {
    let Deployed {
        restored, state, ..
    } = &deploy().await;
    run::<inserted_total::Shop>(restored, "").await.unwrap_err();
    assert_eq!(&run::<first::Shop>(restored, "").await.unwrap(), state);
    run::<appended_total::Shop>(restored, "").await.unwrap_err();
    assert_refused::<swapped_totals::Shop>(restored, "", &["is commands,payments, and"]).await;
}

#[tokio::test]
async fn a_missing_record_is_replaced() {
    let Deployed { log, state, .. } = &deploy().await;
    fs::remove_file(log.join("store/types")).unwrap();
    assert_eq!(&run::<reused_names::Shop>(log, "").await.unwrap(), state);
    assert_refused::<first::Shop>(log, "", &["has moved"]).await;
}

#[tokio::test]
async fn the_file_that_0_1_13_needs_beside_the_record_is_written_but_not_read() {
    let Deployed { log, .. } = &deploy().await;
    fs::remove_file(log.join("store/panicked-0")).unwrap();
    assert_refused::<reused_names::Shop>(log, "", &["has moved"]).await;
}

#[tokio::test]
async fn the_override_must_name_each_change() {
    let Deployed {
        restored, state, ..
    } = &deploy().await;
    run::<first::Shop>(restored, "").await.unwrap();
    let payment = "Payment=to,recipient";
    let role = "Role=Owner,Member,Admin";
    let both = &format!("{payment}+{role}");
    for other in ["true", "Payment", "to,recipient", role] {
        assert_refused::<reused_names::Shop>(restored, other, &[payment]).await;
    }
    assert_refused::<reused_names::Shop>(restored, payment, &[both]).await;
    for accepted in [both, ""] {
        assert_eq!(
            &run::<reused_names::Shop>(restored, accepted).await.unwrap(),
            state
        );
    }
    assert_refused::<first::Shop>(restored, both, &["Payment=from,to"]).await;
}

#[tokio::test]
async fn edits_that_keep_the_types_are_left_to_the_replay_check() {
    let Deployed { log, .. } = &deploy().await;
    assert_refused::<fixed_apply::Shop>(log, "", &["another state"]).await;
    assert_refused::<replaced_command::Shop>(log, "", &["another state"]).await;
}
