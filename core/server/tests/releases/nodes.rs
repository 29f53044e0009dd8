//! Runs editions of the shop on a data directory.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use raftbare_kit::wait::{TIMEOUT, until_some};
use raftbare_server::{Builder, Service, StopKind};
use tempfile::TempDir;

use crate::shop::{Edition, V0};

/// The sales of [`deployed`].
pub(crate) const SALES: u64 = 2_100;

pub(crate) fn builder<M: Edition>(dir: impl AsRef<Path>) -> Builder<M> {
    let builder = Service::builder(1, dir.as_ref()).timeout(TIMEOUT);
    builder.hold_upgrades(true)
}

pub(crate) async fn start<M: Edition>(dir: impl AsRef<Path>) -> Service<M> {
    builder(dir).start().await.unwrap()
}

/// Returns the sales. The watch waits for the read copy, so the shutdown has little left to do.
pub(crate) async fn stop<M: Edition>(node: Service<M>) -> u64 {
    let sales = *node.watch(M::sales).next().await.unwrap();
    node.shutdown().await.unwrap();
    sales
}

/// Starts a node, and returns its sales.
pub(crate) async fn run<M: Edition>(dir: impl AsRef<Path>) -> u64 {
    stop(start::<M>(dir).await).await
}

/// Starts the first edition, and writes seven orders, of which one has no price.
pub(crate) async fn open_shop(dir: impl AsRef<Path>) -> Service<V0> {
    let node = start::<V0>(dir).await;
    for number in 0..7 {
        let order = V0::order(&format!("customer {}", number % 5), 100 * number);
        node.write(order).await.unwrap();
    }
    node
}

/// Returns the data directory that the first edition has left.
pub(crate) async fn deployed() -> TempDir {
    let dir = TempDir::new().unwrap();
    assert_eq!(stop(open_shop(&dir).await).await, SALES);
    dir
}

pub(crate) fn left_state(dir: impl AsRef<Path>) -> PathBuf {
    dir.as_ref().join("store/replay-check-1.state")
}

/// Leaves the files of a node that was killed after it had recorded its last command.
pub(crate) fn as_after_a_kill(dir: impl AsRef<Path>) {
    fs::remove_file(left_state(dir)).unwrap();
}

/// Returns the files of a store.
pub(crate) fn files(dir: impl AsRef<Path>) -> BTreeMap<PathBuf, Vec<u8>> {
    let entries = fs::read_dir(dir.as_ref().join("store")).unwrap();
    let read = |path: PathBuf| Some((path.clone(), fs::read(path).ok()?));
    entries.filter_map(|it| read(it.unwrap().path())).collect()
}

/// Writes a command to a node with a large state, and waits until the node has recorded that command.
pub(crate) async fn write_and_record(node: &Service<V0>, dir: impl AsRef<Path>) {
    node.write(V0::order("last", 0)).await.unwrap();
    let (record, applied) = (
        dir.as_ref().join("store/replay-check-1"),
        node.status().applied,
    );
    // The store, the binary, the version, three digests of types, and the range of the record.
    let last = async || {
        let numbers: [u64; 8] = postcard::from_bytes(&fs::read(&record).ok()?).ok()?;
        (numbers[7] >= applied).then_some(())
    };
    until_some("the record has the command", last).await;
}

/// Asserts that this edition does not start, says this, and changes no file.
pub(crate) async fn assert_refused<M: Edition>(dir: impl AsRef<Path>, text: &str) {
    let before = files(&dir);
    let stop = builder::<M>(&dir).start().await.unwrap_err();
    assert_eq!(
        (stop.kind(), stop.exit_code()),
        (StopKind::UnreadableData, 3)
    );
    assert!(stop.to_string().contains(text), "{stop}");
    assert!(files(&dir) == before);
}
