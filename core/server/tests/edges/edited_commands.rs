//! A binary with an edited command type starts on an existing data directory, or connects as a client.

use std::collections::BTreeMap;
use std::fs;
use std::marker::PhantomData;
use std::path::{Path, PathBuf};

use raftbare_kit::Cluster;
use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::{Builder, Client, Context, Error, Service, StateMachine, Stop, StopKind};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

trait Command: Default + Serialize + DeserializeOwned + Send + 'static {}

impl<C: Default + Serialize + DeserializeOwned + Send + 'static> Command for C {}

/// Counts its commands.
#[derive(Default, Serialize, Deserialize)]
struct Counter<C>(u64, PhantomData<C>);

impl<C: Command> StateMachine for Counter<C> {
    type Command = C;
    type Answer = u64;

    fn apply(&mut self, _: C, _: &Context) -> u64 {
        self.0 += 1;
        self.0
    }
}

#[derive(Default, Serialize, Deserialize)]
enum First {
    #[default]
    Add,
    Delete,
    Done,
}

#[derive(Default, Serialize, Deserialize)]
enum Extended {
    #[default]
    #[serde(alias = "Create", alias = "New")]
    Add,
    Remove,
    Done,
    Archive,
}

#[derive(Default, Serialize, Deserialize)]
enum Sorted {
    #[default]
    Add,
    Archive,
    Delete,
    Done,
}

fn builder<C: Command>(dir: &TempDir) -> Builder<Counter<C>> {
    Service::builder(1, dir.path()).timeout(TIMEOUT)
}

/// Runs a node for one write, and returns the number of all writes.
async fn run<C: Command>(builder: Builder<Counter<C>>) -> Result<u64, Stop> {
    let node = builder.start().await?;
    let count = node.write(C::default()).await.unwrap();
    node.shutdown().await.map(|()| count)
}

pub(crate) fn files(data_dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let entries = fs::read_dir(data_dir.join("store")).unwrap();
    let paths = entries.map(|it| it.unwrap().path());
    paths
        .map(|it| (it.clone(), fs::read(it).unwrap()))
        .collect()
}

#[tokio::test]
async fn an_inserted_variant_is_refused_before_anything_is_changed() {
    let dir = TempDir::new().unwrap();
    assert_eq!(run(builder::<First>(&dir)).await, Ok(1));
    let before = files(dir.path());
    let stop = run(builder::<Sorted>(&dir)).await.unwrap_err();
    assert_eq!(
        (stop.kind(), stop.exit_code()),
        (StopKind::UnreadableData, 3)
    );
    for part in ["Add,Delete,Done", "Add,Archive,Delete,Done", "`Delete`"] {
        assert!(stop.to_string().contains(part), "{stop}");
    }
    assert!(files(dir.path()) == before);
    assert_eq!(run(builder::<First>(&dir)).await, Ok(2));
}

#[tokio::test]
async fn appending_renaming_and_rolling_back_work_also_without_a_record() {
    let dir = TempDir::new().unwrap();
    assert_eq!(run(builder::<First>(&dir)).await, Ok(1));
    assert_eq!(run(builder::<Extended>(&dir)).await, Ok(2));
    assert_eq!(run(builder::<First>(&dir)).await, Ok(3));
    fs::remove_file(dir.path().join("store/commands")).unwrap();
    assert_eq!(run(builder::<Extended>(&dir)).await, Ok(4));
    assert!(run(builder::<Sorted>(&dir)).await.is_err());
}

#[tokio::test]
async fn the_override_accepts_only_the_order_that_it_names() {
    let dir = TempDir::new().unwrap();
    assert_eq!(run(builder::<First>(&dir)).await, Ok(1));
    for other in ["", "true", "Add,Delete,Done", "Add,Archive,Delete"] {
        let builder = builder::<Sorted>(&dir).accept_command_order(other);
        assert!(run(builder).await.is_err(), "{other}");
    }
    let order = "\"Add, Archive, Delete, Done\"\r\n";
    assert_eq!(
        run(builder::<Sorted>(&dir).accept_command_order(order)).await,
        Ok(2)
    );
    assert_eq!(run(builder::<Sorted>(&dir)).await, Ok(3));
    assert!(
        run(builder::<First>(&dir).accept_command_order(order))
            .await
            .is_err()
    );
}

async fn refusal<C: Command>(address: &str) -> String {
    match Client::<Counter<C>>::open([address]).await {
        Err(Error::Invalid(reason)) => reason,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_client_whose_commands_would_be_misread_is_refused() {
    #[derive(Default, Serialize, Deserialize)]
    struct Transfer<A> {
        action: A,
        amount: u32,
    }
    let cluster = Cluster::<Counter<First>>::running(1).await;
    let reason = refusal::<Sorted>(cluster.address(1)).await;
    for part in [
        "`Delete` has moved",
        "client has Add,Archive,Delete,Done",
        "node has Add,Delete,Done",
    ] {
        assert!(reason.contains(part), "{reason}");
    }
    let client = Client::<Counter<Extended>>::open([cluster.address(1)]).await;
    assert_eq!(client.unwrap().write(Extended::Remove).await, Ok(1));

    let nested = Cluster::<Counter<Transfer<First>>>::running(1).await;
    let reason = refusal::<Transfer<Sorted>>(nested.address(1)).await;
    assert!(reason.contains("`Transfer.action`"), "{reason}");
}

#[tokio::test]
async fn the_override_admits_the_old_clients_too() {
    let mut cluster = Cluster::<Counter<First>>::running(1).await;
    let client = cluster.client([1]).await;
    assert_eq!(client.write(First::Add).await, Ok(1));
    cluster.stop(1).await;
    let order = "Add,Archive,Delete,Done";
    let edited = || cluster.builder_for::<Counter<Sorted>>(1);
    let node = edited().accept_command_order(order).start().await.unwrap();
    assert_eq!(client.write(First::Add).await, Ok(2));
    node.shutdown().await.unwrap();

    let _node = edited().start().await.unwrap();
    let reason = refusal::<First>(cluster.address(1)).await;
    assert!(reason.ends_with(order), "{reason}");
}

#[tokio::test]
async fn a_new_field_in_a_command_is_not_blamed_on_an_old_binary() {
    #[derive(Serialize, Deserialize)]
    enum WithField {
        Add { due: u64 },
    }
    impl Default for WithField {
        fn default() -> Self {
            Self::Add { due: 0 }
        }
    }
    let mut cluster = Cluster::<Counter<First>>::running(3).await;
    cluster[1].write(First::Add).await.unwrap();
    cluster.stop(1).await;
    // As on a new node. With its record, the node would refuse this binary.
    fs::remove_file(cluster.path(1).join("store/replay-check-1")).unwrap();
    let node = cluster.builder_for::<Counter<WithField>>(1);
    let node = node.start().await.unwrap();
    let is_halted = || format!("{:?}", node.status().problems).contains("CommandUnreadable");
    until("apply halts", is_halted).await;
    let error = node.write(WithField::default()).await.unwrap_err();
    assert!(error.to_string().contains("`AddV2`"), "{error}");
}
