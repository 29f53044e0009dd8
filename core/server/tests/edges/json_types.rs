//! Types that were written for a JSON API, and that do not survive the encoding of snapshots.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::path::Path;
use std::process::ExitCode;

use clap::Parser;
use raftbare_kit::Cluster;
use raftbare_kit::wait::{until, until_some};
use raftbare_server::{Context, Error, Service, StateMachine, ctl};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::numbers::assert_invalid;

const MEGABYTE: usize = 1_000_000;

trait Item: Default + Serialize + DeserializeOwned + Send + 'static {}

impl<T: Default + Serialize + DeserializeOwned + Send + 'static> Item for T {}

/// The faults of `T` show only while there is an item.
#[derive(Default, Serialize, Deserialize)]
struct List<T> {
    texts: HashMap<usize, String>,
    items: Vec<T>,
    writes: u64,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Add,
    Clear,
    /// Lengthens the state.
    Keep(String),
    /// Lengthens only the log.
    Drop(String),
}

impl<T: Item> StateMachine for List<T> {
    type Command = Command;
    type Answer = u64;

    fn apply(&mut self, command: Command, _: &Context) -> u64 {
        match command {
            Command::Add => self.items.push(T::default()),
            Command::Clear => self.items.clear(),
            Command::Keep(text) => drop(self.texts.insert(self.texts.len(), text)),
            Command::Drop(_) => {}
        }
        self.writes += 1;
        self.writes
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Plain {
    due: Option<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct Skipping {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    due: Option<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct Secret {
    #[serde(skip_serializing)]
    _password: String,
}

#[derive(Default, Serialize, Deserialize)]
struct Flattened {
    #[serde(flatten)]
    extra: BTreeMap<String, String>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    #[default]
    Open,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    #[default]
    Open,
}

/// `Close` is decoded as `Delete`.
#[derive(Default, Serialize, Deserialize)]
enum Shifted {
    #[serde(skip)]
    _Internal,
    #[default]
    Close,
    Delete,
}

fn problem<T: Item>(node: &Service<List<T>>) -> Option<String> {
    let mut findings = node.status().findings().into_iter();
    let finding = findings.find(|it| it.kind == "state_unreadable")?;
    Some(finding.fact)
}

fn snapshots(data_dir: &Path) -> Vec<String> {
    let files = fs::read_dir(data_dir.join("store")).unwrap();
    let names = files.map(|it| it.unwrap().file_name().into_string().unwrap());
    names.filter(|it| it.starts_with("snapshot-")).collect()
}

/// Writes more than the threshold of the first snapshot.
async fn fill<T: Item>(node: &Service<List<T>>, command: fn(String) -> Command) {
    write_megabytes(node, command, 22).await;
}

async fn write_megabytes<T: Item>(
    node: &Service<List<T>>,
    command: fn(String) -> Command,
    count: usize,
) {
    for _ in 0..count {
        node.write(command("x".repeat(MEGABYTE))).await.unwrap();
    }
}

async fn loses_nothing<T: Item>(is_large: bool, cause: &str) {
    let mut cluster = Cluster::<List<T>>::running(1).await;
    let backup = cluster.path("backup");
    if is_large {
        fill(&cluster[1], Command::Keep).await;
    }
    cluster[1].backup(&backup).await.unwrap();
    let sound_backup = fs::read(&backup).unwrap();

    cluster[1].write(Command::Add).await.unwrap();
    if is_large {
        // The next snapshot waits for the size of the state, and up to a quarter more.
        write_megabytes(&cluster[1], Command::Drop, 28).await;
    }
    let fact = until_some("the node reports it", async || problem(&cluster[1])).await;
    assert!(fact.contains(cause), "{fact}");
    fill(&cluster[1], Command::Drop).await;
    let error = cluster[1].backup(&backup).await.unwrap_err().to_string();
    assert!(error.contains(cause), "{error}");
    assert!(fs::read(&backup).unwrap() == sound_backup);
    let unfinished = cluster.path(1).join("store/own.new");
    until("the rejected snapshot is removed", || !unfinished.exists()).await;

    let writes = cluster[1].read(|it| it.writes).await.unwrap();
    cluster.kill(1).await;
    cluster.start(1).await;
    assert_eq!(cluster[1].write(Command::Clear).await, Ok(writes + 1));
    until("the problem ends", || problem(&cluster[1]).is_none()).await;
    cluster[1].backup(&backup).await.unwrap();
}

async fn no_kind_loses_anything(is_large: bool) {
    tokio::join!(
        loses_nothing::<Skipping>(is_large, "`skip_serializing_if` leaves out the field `due`"),
        loses_nothing::<Secret>(is_large, "`skip_serializing`"),
        loses_nothing::<Flattened>(is_large, "`flatten`"),
        loses_nothing::<Tagged>(is_large, "`tag`"),
        loses_nothing::<Untagged>(is_large, "`untagged`"),
        loses_nothing::<serde_json::Value>(is_large, "`serde_json::Value`"),
    );
}

#[tokio::test]
async fn a_small_state_that_cannot_be_decoded_keeps_its_log() {
    no_kind_loses_anything(false).await;
}

#[tokio::test]
async fn a_large_state_that_cannot_be_decoded_keeps_its_log() {
    no_kind_loses_anything(true).await;
}

#[tokio::test]
async fn a_state_whose_variant_would_change_keeps_its_log() {
    loses_nothing::<Shifted>(false, "`skip`").await;
}

#[tokio::test]
async fn a_rolling_restart_with_the_corrected_type_heals_the_cluster() {
    let mut cluster = Cluster::<List<Skipping>>::running(3).await;
    cluster[1].write(Command::Add).await.unwrap();
    fill(&cluster[1], Command::Drop).await;
    let mut corrected = Vec::new();
    for id in 1..=3 {
        until("the node reports it", || problem(&cluster[id]).is_some()).await;
        cluster.stop(id).await;
        assert_eq!(snapshots(&cluster.path(id)), [""; 0]);
        let node = cluster.builder_for::<List<Plain>>(id);
        let node = node.start().await.unwrap();
        assert_eq!(node.write(Command::Add).await, Ok(23 + id));
        until("it compacts", || !snapshots(&cluster.path(id)).is_empty()).await;
        corrected.push(node);
    }
    for node in &corrected {
        assert_eq!(node.read(|it| it.items.len()).await, Ok(4));
        until("it is healthy", || node.status().problems.is_empty()).await;
    }
}

#[tokio::test]
async fn writes_are_refused_before_the_kept_log_fills_the_memory() {
    let mut cluster = Cluster::<List<Skipping>>::running(1).await;
    let mut writes = cluster[1].write(Command::Add).await.unwrap();
    let refusal = loop {
        assert!(writes < 300, "the log has no limit");
        match cluster[1].write(Command::Drop("x".repeat(MEGABYTE))).await {
            Ok(count) => writes = count,
            Err(error) => break error,
        }
    };
    assert!(
        matches!(&refusal, Error::Excluded(text) if text.contains("skip_serializing_if")),
        "{refusal}"
    );
    assert_eq!(cluster[1].read(|it| it.writes).await, Ok(writes));
    cluster.stop(1).await;
    let corrected = cluster.builder_for::<List<Plain>>(1).start().await.unwrap();
    assert_eq!(corrected.write(Command::Add).await, Ok(writes + 1));
}

#[derive(Parser)]
struct Cli {
    #[command(subcommand)]
    command: ctl::Command,
}

#[tokio::test]
async fn verify_and_restore_decode_the_state_if_they_know_its_type() {
    let cluster = Cluster::<List<Plain>>::running(1).await;
    cluster[1].write(Command::Add).await.unwrap();
    let [backup, restored] = ["backup", "restored"].map(|it| cluster.path(it));
    cluster[1].backup(&backup).await.unwrap();
    let run = |run: fn(ctl::Command) -> ExitCode, words: &[&str]| {
        let cli = Cli::parse_from([&["ctl"], words, &[backup.to_str().unwrap()]].concat());
        std::thread::spawn(move || run(cli.command)).join().unwrap()
    };
    let (own, other) = (
        ctl::Command::run_for::<List<Plain>>,
        ctl::Command::run_for::<List<serde_json::Value>>,
    );
    assert_eq!(run(ctl::Command::run, &["verify"]), ExitCode::SUCCESS);
    assert_eq!(run(own, &["verify"]), ExitCode::SUCCESS);
    assert_eq!(run(other, &["verify"]), ExitCode::from(3));
    let restore = [
        "restore",
        "--accept-data-loss",
        "-d",
        restored.to_str().unwrap(),
    ];
    assert_eq!(run(other, &restore), ExitCode::from(3));
    assert_eq!(run(own, &restore), ExitCode::SUCCESS);
}

/// Takes the commands `T`.
#[derive(Default, Serialize, Deserialize)]
struct Sink<T>(Vec<T>);

impl<T: Item> StateMachine for Sink<T> {
    type Command = T;
    type Answer = ();

    fn apply(&mut self, _: T, _: &Context) {}
}

async fn is_refused<T: Item>(command: fn() -> T, cause: &str) {
    let cluster = Cluster::<Sink<T>>::running(1).await;
    assert_invalid(cluster[1].write(command()).await, cause);
    assert_invalid(cluster.client([1]).await.write(command()).await, cause);
}

#[tokio::test]
async fn a_refused_command_names_the_attribute() {
    // These bytes would decode, as an empty title without a place.
    #[derive(Default, Serialize, Deserialize)]
    struct Edit {
        #[serde(skip_serializing_if = "Option::is_none")]
        title: Option<String>,
        place: Option<(u8, u8)>,
    }
    let edit = || Edit {
        title: None,
        place: Some((0, 0)),
    };
    tokio::join!(
        is_refused(edit, "the field `title`"),
        is_refused(Shifted::default, "`skip`"),
        is_refused(Tagged::default, "`tag`"),
        is_refused(Flattened::default, "`flatten`"),
    );
}
