//! A killed node of each server, from each release that has it. [`lone_stores`](super::lone_stores) has those of 0.1.0 to 0.1.2.

use super::key_value::Stored;
use crate::sum::Cluster;
use crate::versions::Version::Today;

/// The sum in each store of a service.
const SUM: u64 = 55;

/// The stores with this name of the releases from 0.1.`first` to 0.1.13.
fn since(first: u32, name: &str) -> impl Iterator<Item = String> {
    let names = (first..=13).map(move |patch| format!("0.1.{patch}/alone/{name}"));
    names.inspect(|name| println!("{name}"))
}

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn the_key_value_store_of_each_release_opens() {
    for name in since(3, "key-value") {
        let mut node = Stored::unpack(&name, 1);
        node.start(&[1]);
        node.write(1).await;
        node.expect_all_writes().await;
    }
}

/// Node 3 lacks the last five writes.
#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn a_cluster_whose_stores_have_no_ids_opens() {
    let mut cluster = Stored::unpack("0.1.3/clusters/key-value", 3);
    cluster.start(&[1, 2, 3]);
    cluster.write(1).await;
    cluster.expect_all_writes().await;
}

#[test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
fn the_store_of_a_service_of_each_release_opens() {
    since(3, "sum").for_each(|name| expect_sum(Cluster::new(), &name));
}

#[test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
fn the_database_of_each_release_opens() {
    since(4, "sum-sqlite").for_each(|name| expect_sum(Cluster::with_sqlite(), &name));
}

fn expect_sum(cluster: Cluster, name: &str) {
    let mut cluster = cluster.with_files(name, SUM);
    let mut node = cluster.start_initial(Today, 1, 1);
    cluster.expect_progress([&mut node]);
}
