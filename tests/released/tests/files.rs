//! Opens the files of each released version: the current code must read all their data, and make progress from it.

#[path = "files/lone_nodes.rs"]
mod lone_nodes;
#[path = "files/records.rs"]
mod records;
#[path = "files/redb.rs"]
mod redb;
#[path = "files/tables.rs"]
mod tables;

use std::collections::BTreeSet;
use std::sync::Mutex;

use anyhow::Context as _;
use raftbare_kit::ports::port;
use raftbare_released::files::{directory, read, released, unpack, unpack_directory, unpack_store};
use raftbare_released::{
    applications, boards, degraded, marker, moved_store, replaced, server, servers, service,
    small_store, sqlite, tokens, transfer, types, witness, witness_board,
};
use raftbare_sim::notation::{parse_message, parse_node};
use raftbare_sim::script::Script;

use tables::{
    APPLICATIONS, BOARDS, CLUSTERS, COPIED, DATABASES, DATED, DEGRADED, DISMISSED, DIVERGED,
    FIRST_START, GRANTED, HANDSHAKES, LAST_COPY, MARKER, METADATA, MIGRATED, MOVED_STORE,
    NEW_SERVERS, NO_CLUSTER_ID, NPM_EXCEPTIONS, PEERS, RECORDINGS, REMOVED, REPLACED, REPLAY_CHECK,
    SCENARIOS, SEALED_BOARD, SEALED_REPLICA, SEGMENTS, SERVERS, SERVICES, SMALL_STORE, TOKENS,
    TRANSFER, TYPES, VERSIONED, WITNESS_BOARDS,
};

/// Held by each test that advances the simulated clock, which all threads share. A poisoned lock excludes others too.
static CLOCK: Mutex<()> = Mutex::new(());

/// Compares with an expected text, and names the first line that differs.
#[track_caller]
fn compare(name: &str, found: &str) {
    let expected = read(&directory().join(name)).expect("it is there");
    let lines = expected.lines().zip(found.lines());
    for (number, (expected, found)) in (1..).zip(lines) {
        assert_eq!(found, expected, "{name}, line {number}");
    }
    assert_eq!(found.len(), expected.len(), "{name}");
}

#[test]
fn released_server_stores_open_and_remain_usable() {
    for &(name, id) in SERVERS {
        let copies = tempfile::tempdir().expect("a directory");
        let copy = copies.path().join("node.redb");
        unpack_store(&directory().join(name), &copy).expect("it is there");
        let found = server::describe(&copy, id).unwrap_or_else(|error| panic!("{name}: {error:#}"));
        // Release 0.1.0 also stored the applied state, which no later server has used.
        let text = read(&directory().join(format!("{name}.txt"))).expect("it is there");
        let (head, rest) = text.split_once("state at ").expect("a stored state");
        let tail = &rest[rest.find("state when all").expect("a final state")..];
        assert_eq!(found, format!("{head}{tail}"), "{name}");
    }
}

#[test]
fn the_service_finds_all_pairs_in_the_stores_of_servers() {
    let describe = |name: &str, id| {
        let copies = tempfile::tempdir().expect("a directory");
        let copy = copies.path().join("node.redb");
        unpack_store(&directory().join(name), &copy).expect("it is there");
        server::describe_as_service(&copy, id).unwrap_or_else(|error| panic!("{name}: {error:#}"))
    };
    let pairs = |text: &str| -> Vec<String> {
        text.lines()
            .filter(|it| it.starts_with("  pairs "))
            .map(str::to_owned)
            .collect()
    };
    for &(name, id) in SERVERS {
        let text = read(&directory().join(format!("{name}.txt"))).expect("it is there");
        let expected = pairs(
            text.split_once("all of the log is applied")
                .expect("a state")
                .1,
        );
        assert!(!expected.is_empty(), "{name}");
        assert_eq!(pairs(&describe(name, id)), expected, "{name}");
    }
    for &(name, id) in NEW_SERVERS {
        compare(&format!("{name}.txt"), &describe(name, id));
    }
}

#[test]
fn released_service_stores_open_and_remain_usable() {
    std::thread::scope(|scope| {
        for name in SERVICES {
            scope.spawn(move || compare_service(name));
        }
    });
}

#[tokio::main(flavor = "current_thread")]
async fn compare_service(name: &str) {
    let copy = tempfile::tempdir().expect("a directory");
    let store = directory().join(name).with_extension("store");
    unpack_directory(&store, &copy.path().join("store")).expect("it is there");
    let found = match name {
        VERSIONED => service::describe::<service::Versioned>(copy.path()).await,
        DATED | SEGMENTS => service::describe::<service::Dated>(copy.path()).await,
        _ => service::describe::<service::Numbers>(copy.path()).await,
    };
    let found = found.unwrap_or_else(|error| panic!("{name}: {error:#}"));
    compare(&format!("{name}.txt"), &found);
}

#[tokio::test]
async fn the_marker_of_a_log_reveals_a_lost_segment() -> anyhow::Result<()> {
    let copy = tempfile::tempdir()?;
    let (from, store) = (
        directory().join(format!("{SEGMENTS}.store")),
        copy.path().join("store"),
    );
    unpack_directory(&from, &store)?;
    std::fs::remove_file(store.join("log-2"))?;
    let found = service::describe::<service::Dated>(copy.path()).await;
    let error = found.expect_err("the store is refused").to_string();
    assert!(error.contains("the newest file of the log"), "{error}");
    Ok(())
}

#[test]
fn a_snapshot_marker_is_not_taken_for_an_empty_state() -> anyhow::Result<()> {
    let json = unpack(&directory().join(format!("{MARKER}.json.gz")))?;
    compare(&format!("{MARKER}.txt"), &marker::describe(&json)?);
    Ok(())
}

#[tokio::test]
async fn a_store_keeps_its_command_order_and_its_tokens() -> anyhow::Result<()> {
    let from = directory().join(TOKENS);
    let copy = tempfile::tempdir()?;
    unpack_directory(&from.with_extension("store"), &copy.path().join("store"))?;
    let requests = read(&from.with_extension("requests"))?;
    let found = tokens::describe(copy.path(), &requests).await?;
    compare(&format!("{TOKENS}.txt"), &found);
    Ok(())
}

#[tokio::test]
async fn a_type_record_admits_its_own_types_and_refuses_changed_numbers() -> anyhow::Result<()> {
    for name in TYPES {
        let from = directory().join(format!("{name}.store"));
        let copy = tempfile::tempdir()?;
        unpack_directory(&from, &copy.path().join("store"))?;
        let found = types::describe(copy.path()).await.context(name)?;
        compare(&format!("{name}.txt"), &found);
    }
    Ok(())
}

async fn compare_servers(
    name: &str,
    describe: impl AsyncFn(servers::Cluster) -> anyhow::Result<String>,
) -> anyhow::Result<()> {
    let cluster = servers::unpack(&directory().join(format!("{name}.store")))?;
    compare(&format!("{name}.txt"), &describe(cluster).await?);
    Ok(())
}

#[tokio::test]
async fn the_nodes_of_a_peer_list_keep_their_addresses_and_node_ids() -> anyhow::Result<()> {
    compare_servers(PEERS, servers::describe_peers).await
}

#[tokio::test]
async fn a_diverged_node_keeps_its_verdict() -> anyhow::Result<()> {
    compare_servers(DIVERGED, servers::describe_diverged).await
}

#[tokio::test]
async fn a_copied_state_still_makes_no_majority() -> anyhow::Result<()> {
    compare_servers(COPIED, servers::describe_copied).await
}

#[tokio::test]
async fn a_removed_node_stays_out() -> anyhow::Result<()> {
    compare_servers(REMOVED, servers::describe_removed).await
}

#[tokio::test]
async fn a_last_copy_stays_stopped_until_it_is_recovered() -> anyhow::Result<()> {
    compare_servers(LAST_COPY, servers::describe_last_copy).await
}

#[tokio::test]
async fn a_backup_has_the_state_of_its_store() -> anyhow::Result<()> {
    let (name, copy) = (directory().join(VERSIONED), tempfile::tempdir()?);
    let backup = copy.path().join("backup");
    std::fs::write(&backup, unpack(&name.with_extension("backup.gz"))?)?;
    raftbare_server::restore(backup, 1, copy.path())?;
    let found = service::describe::<service::Versioned>(copy.path()).await?;
    assert_eq!(
        found.lines().nth(1),
        read(&name.with_extension("txt"))?.lines().nth(1)
    );
    Ok(())
}

#[test]
fn released_databases_and_backups_open_and_remain_usable() {
    // Each start of a node waits for an election, so the cases run in parallel.
    std::thread::scope(|scope| {
        for (name, endings) in DATABASES {
            scope.spawn(move || compare_database(name, endings).expect(name));
        }
    });
}

#[tokio::main(flavor = "current_thread")]
async fn compare_database(name: &str, endings: &[&str]) -> anyhow::Result<()> {
    let (from, copy) = (directory().join(name), tempfile::tempdir()?);
    let (node, restored) = (copy.path().join("node"), copy.path().join("restored"));
    unpack_directory(&from.with_extension("store"), &node.join("store"))?;
    for ending in endings {
        let bytes = unpack(&from.with_extension(format!("{ending}.gz")))?;
        std::fs::write(node.join("state").with_extension(ending), bytes)?;
    }
    raftbare_server::restore(node.join("state").with_extension(endings[0]), 1, &restored)?;
    for directory in [node, restored] {
        let found = match name {
            MIGRATED => sqlite::describe::<sqlite::DatedRows>(&directory).await?,
            _ => sqlite::describe::<sqlite::Rows>(&directory).await?,
        };
        compare(&format!("{name}.txt"), &found);
    }
    Ok(())
}

#[tokio::test]
async fn a_node_joins_with_a_copy_and_the_entries_after_it() -> anyhow::Result<()> {
    let (from, copy) = (directory().join(TRANSFER), tempfile::tempdir()?);
    unpack_directory(&from.with_extension("store"), &copy.path().join("1/store"))?;
    let database = unpack(&from.with_extension("sqlite.gz"))?;
    std::fs::write(copy.path().join("1/state.sqlite"), database)?;
    let recorded = unpack(&from.with_extension("bin.gz"))?;
    let found = transfer::describe(copy.path(), recorded).await?;
    compare(&format!("{TRANSFER}.txt"), &found);
    Ok(())
}

#[tokio::test]
async fn a_witness_keeps_its_grant_and_its_servers_go_on() -> anyhow::Result<()> {
    let (from, copy) = (
        directory().join(format!("{GRANTED}.store")),
        tempfile::tempdir()?,
    );
    for (node, to) in [("1", "1/store"), ("2", "2/store"), ("3", "witness")] {
        unpack_directory(&from.join(node), &copy.path().join(to))?;
    }
    let cluster = witness::Cluster::new(copy.path(), &[port(), port(), port()]);
    compare(&format!("{GRANTED}.txt"), &cluster.describe().await?);
    Ok(())
}

#[tokio::test]
async fn a_dismissed_witness_joins_another_cluster() -> anyhow::Result<()> {
    for name in DISMISSED {
        let (from, copy) = (
            directory().join(format!("{name}.store")),
            tempfile::tempdir()?,
        );
        unpack_directory(&from, &copy.path().join("witness"))?;
        let cluster = witness::Cluster::new(copy.path(), &[port(), port(), port()]);
        let _witness = cluster.witness().await?;
        let [one, two] = cluster.bootstrap().await?;
        two.shutdown().await?;
        assert_eq!(one.write(7).await?, 7);
        one.shutdown().await?;
    }
    Ok(())
}

#[test]
fn flash_images_of_applications_open_and_remain_usable() {
    let _clock = CLOCK.lock();
    for name in APPLICATIONS {
        let image = unpack(&directory().join(format!("{name}.bin.gz"))).expect("it is there");
        let found = applications::describe(image);
        let found = found.unwrap_or_else(|error| panic!("{name}: {error:#}"));
        compare(&format!("{name}.txt"), &found);
    }
}

fn three_images(name: &str) -> [Vec<u8>; 3] {
    let image = |id| unpack(&directory().join(format!("{name}.{id}.bin.gz")));
    [1, 2, 3].map(|id| image(id).expect("it is there"))
}

#[test]
fn a_replacement_keeps_its_state_and_its_vote() {
    let _clock = CLOCK.lock();
    let found = replaced::describe(three_images(REPLACED)).expect(REPLACED);
    compare(&format!("{REPLACED}.txt"), &found);
}

#[test]
fn boards_report_an_unfinished_replacement_and_announced_damage() -> anyhow::Result<()> {
    let _clock = CLOCK.lock();
    let announcement = std::fs::read(directory().join(format!("{DEGRADED}.damage.bin")))?;
    let found = degraded::describe(three_images(DEGRADED), &announcement)?;
    compare(&format!("{DEGRADED}.txt"), &found);
    Ok(())
}

#[test]
fn a_small_store_opens_with_a_longer_snapshot_than_planned() -> anyhow::Result<()> {
    let _clock = CLOCK.lock();
    let image = unpack(&directory().join(format!("{SMALL_STORE}.bin.gz")))?;
    let found = small_store::describe(image)?;
    compare(&format!("{SMALL_STORE}.txt"), &found);
    Ok(())
}

#[test]
fn a_store_that_has_worked_since_its_move_opens() -> anyhow::Result<()> {
    let _clock = CLOCK.lock();
    let image = unpack(&directory().join(format!("{MOVED_STORE}.bin.gz")))?;
    assert_eq!(moved_store::sums(image, 25)?, Vec::from_iter(20..45));
    Ok(())
}

#[test]
fn flash_images_of_witnesses_open_and_remain_usable() {
    for name in WITNESS_BOARDS {
        let image = unpack(&directory().join(format!("{name}.bin.gz"))).expect("it is there");
        let found = witness_board::describe(image);
        let found = found.unwrap_or_else(|error| panic!("{name}: {error:#}"));
        compare(&format!("{name}.txt"), &found);
    }
}

#[test]
fn flash_images_of_boards_open_and_remain_usable() {
    for &(name, id, word) in BOARDS {
        let image = unpack(&directory().join(format!("{name}.bin.gz"))).expect("it is there");
        let found = match word {
            1 => boards::describe::<1>(image, id),
            _ => boards::describe::<4>(image, id),
        };
        let found = found.unwrap_or_else(|error| panic!("{name}: {error:#}"));
        compare(&format!("{name}.txt"), &found);
    }
}

#[test]
fn scenarios_are_played_to_the_same_end() {
    for name in SCENARIOS {
        let played = format!("{name}.played.txt");
        for text in [&format!("{name}.txt"), &played] {
            let script = read(&directory().join(text)).expect("it is there");
            let script = Script::parse(&script).unwrap_or_else(|error| panic!("{text}: {error}"));
            let found = script
                .play()
                .unwrap_or_else(|error| panic!("{text}: {error}"));
            compare(&played, &found);
        }
    }
}

/// `wasm/visualizer/test/released.test.ts` tests how the visualizer reads the recordings.
#[test]
fn recordings_are_in_the_notation() {
    for name in RECORDINGS {
        let text = read(&directory().join(format!("{name}.jsonl"))).expect("it is there");
        for line in text.lines() {
            let event: serde_json::Value = serde_json::from_str(line).expect(line);
            if let Some(now) = event["now"].as_str() {
                let node =
                    parse_node(now).unwrap_or_else(|error| panic!("{name}: {error}: {line}"));
                assert!(now.ends_with(&format!(" {}", node.log)), "{name}: {line}");
            }
            if let Some(message) = event["message"]
                .as_str()
                .filter(|it| !it.starts_with("snapshot "))
            {
                let parsed = parse_message(message).map(|it| it.to_string());
                assert_eq!(parsed.as_deref(), Ok(message), "{name}");
            }
        }
    }
}

#[test]
fn every_released_file_is_in_a_table() {
    const THREE_BOARDS: [&str; 3] = ["1.bin.gz", "2.bin.gz", "3.bin.gz"];
    let forms = |name: &str, endings: &[&str]| {
        endings
            .iter()
            .map(|end| format!("{name}.{end}"))
            .collect::<Vec<_>>()
    };
    let servers = SERVERS
        .iter()
        .chain(NEW_SERVERS)
        .flat_map(|it| forms(it.0, &["redb.gz", "txt"]));
    let boards = BOARDS
        .iter()
        .map(|it| it.0)
        .chain(APPLICATIONS.iter().chain(WITNESS_BOARDS).copied());
    let boards = boards.flat_map(|name| forms(name, &["bin.gz", "txt"]));
    let scenarios = SCENARIOS
        .iter()
        .flat_map(|name| forms(name, &["txt", "played.txt"]));
    let recordings = RECORDINGS
        .iter()
        .flat_map(|name| forms(name, &["jsonl", "events.jsonl"]));
    let databases = DATABASES.iter().flat_map(|(name, endings)| {
        let files = endings.iter().map(move |end| format!("{name}.{end}.gz"));
        files.chain(forms(name, &["txt"]))
    });
    let services = SERVICES.iter().chain(DISMISSED).chain(TYPES);
    let services = services.chain(&[GRANTED, PEERS, DIVERGED, COPIED, REMOVED, LAST_COPY]);
    let services = services.flat_map(|name| forms(name, &["txt"]));
    // `wasm/js/test/service-node.test.mjs` tests these.
    let npm = [
        "0.1.2/npm/folder",
        "0.1.4/npm/member",
        "0.1.4/npm/versioned",
    ];
    let npm = npm.iter().flat_map(|name| forms(name, &["rows.gz", "txt"]));
    // `wasm/js/test/tabs-storage.test.mjs` tests these files.
    let tabs = [
        "0.1.4/npm/tabs",
        "0.1.5/npm/deleted",
        "0.1.5/npm/rejections",
        "0.1.8/npm/held",
    ];
    let npm = npm.chain(
        tabs.iter()
            .flat_map(|name| forms(name, &["json.gz", "txt"])),
    );
    let tested: BTreeSet<_> = servers
        .chain(services)
        .chain(forms(VERSIONED, &["backup.gz"]))
        .chain(boards)
        .chain(scenarios)
        .chain(recordings)
        .chain(databases)
        .chain(forms(TRANSFER, &["bin.gz", "sqlite.gz", "txt"]))
        .chain(forms(MARKER, &["json.gz", "txt"]))
        .chain(forms(TOKENS, &["requests", "txt"]))
        .chain(forms(REPLACED, &["1.bin.gz", "2.bin.gz", "3.bin.gz"]))
        .chain(forms(REPLACED, &["txt"]))
        .chain(forms(DEGRADED, &["1.bin.gz", "2.bin.gz", "3.bin.gz"]))
        .chain(forms(DEGRADED, &["damage.bin", "txt"]))
        .chain(forms(MOVED_STORE, &["bin.gz"]))
        .chain(forms(SMALL_STORE, &["bin.gz", "txt"]))
        .chain([FIRST_START, SEALED_REPLICA].map(|name| format!("{name}.json.gz")))
        .chain([METADATA, NO_CLUSTER_ID, SEALED_BOARD].map(|name| format!("{name}.bin.gz")))
        .chain(forms(REPLAY_CHECK, &["txt"]))
        .chain(npm)
        // `wasm/js/test/released.test.mjs` tests these.
        .chain(forms("0.1.6/npm/reject-on-error", &["json.gz", "txt"]))
        .chain(forms("0.1.6/npm/checksum", &["bin", "txt"]))
        .chain(forms("0.1.7/npm/backup", &["json.gz"]))
        .chain(forms("0.1.7/npm/backup-bytes", &["json.gz"]))
        .chain(forms("0.1.13/npm/record", &["json.gz"]))
        .chain(forms("0.1.13/npm/burst", &["json.gz"]))
        .chain(forms("0.1.13/npm/fingerprint", &["json.gz"]))
        .chain(forms("0.1.13/npm/replaces-log", &["json.gz"]))
        .chain(forms("0.1.13/npm/sealed", &["json.gz"]))
        .chain(
            NPM_EXCEPTIONS
                .iter()
                .flat_map(|name| forms(name, &["1.json.gz", "2.json.gz", "3.json.gz", "txt"])),
        )
        // `wasm/js/test/deploy.test.mjs` tests these.
        .chain(forms("0.1.6/npm/replay", &["json.gz"]))
        .chain(forms("0.1.6/npm/save-throws", &["json.gz"]))
        .chain(forms("0.1.6/npm/backup-and-log", &["json.gz"]))
        .chain(forms("0.1.7/npm/save-throws", &["json.gz"]))
        .chain(forms("0.1.7/npm/rejections", &["json.gz"]))
        // `wasm/visualizer/test/released.test.ts` tests this file.
        .chain(forms("0.1.0/links/page", &["txt"]))
        // `wasm/js/test/released-scenarios.test.mjs` tests these.
        .chain(forms("0.1.8/npm/scenarios", &["json.gz"]))
        .chain(forms("0.1.9/npm/resume", &["txt", "messages.txt"]))
        // `tests/upgrade/stored.rs` tests these.
        .chain(CLUSTERS.iter().flat_map(|name| forms(name, &["txt"])))
        .chain((3..=13).map(|patch| format!("0.1.{patch}/alone/key-value.txt")))
        .chain((3..=13).map(|patch| format!("0.1.{patch}/alone/sum.txt")))
        .chain((4..=13).map(|patch| format!("0.1.{patch}/alone/sum-sqlite.txt")))
        // No test reads these: a handshake is not stored data.
        .chain(HANDSHAKES.iter().flat_map(|name| forms(name, &["bin"])))
        // `xtask/src/compat/released/runtime.rs` tests these.
        .chain(forms("0.1.9/runtime/follower", &["tar.gz", "txt"]))
        .chain(forms("0.1.9/runtime/follower.request", &["bin"]))
        .chain(forms("0.1.9/runtime/follower.response", &["bin"]))
        // `tests/pico/test/released.test.ts` tests these.
        .chain(forms("0.1.6/picos/lights", &THREE_BOARDS))
        .chain(forms("0.1.6/picos/settings", &THREE_BOARDS))
        .chain(forms("0.1.6/picos/dead-member", &["1.bin.gz", "3.bin.gz"]))
        .chain(forms("0.1.6/picos/other-cluster", &["2.bin.gz"]))
        // `tests/chips/scenarios/test_lights.py` tests these.
        .chain(forms("0.1.11/nucleos/lights", &THREE_BOARDS))
        // The unit tests of `embedded-example` test these files.
        .chain(forms("0.1.6/link/hellos", &["bin"]))
        .chain(forms("0.1.7/replaced/announcements", &["bin"]))
        .chain(forms("0.1.7/replaced/stamped", &["bin"]))
        .collect();
    let there = released().expect("the directory can be read").into_iter();
    // The files in `NAME.store/` count as part of `NAME.txt`.
    let there = there.map(|file| match file.split_once(".store/") {
        Some((name, _)) => format!("{name}.txt"),
        None => file,
    });
    let there: BTreeSet<_> = there.collect();
    let others: Vec<_> = there.symmetric_difference(&tested).collect();
    assert!(others.is_empty(), "missing, or not in a table: {others:?}");
}
