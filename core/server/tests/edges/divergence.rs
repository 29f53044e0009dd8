//! A node whose state in memory has diverged.

use std::collections::HashSet;
use std::fs;

use raftbare_kit::log::logged;
use raftbare_kit::wait::{until, until_some};
use raftbare_server::{Context, Error, Service, StateMachine, restore};
use serde::{Deserialize, Serialize, Serializer};

use crate::edited_apply::stock::{Command, Old, Rebuilt};
use crate::numbers::{Cluster, agree, assert_invalid, push, running};

fn named<M: StateMachine + Send>(node: &Service<M>, kind: &str) -> Vec<u64> {
    let findings = node.status().findings().into_iter();
    findings
        .filter(|it| it.kind == kind)
        .filter_map(|it| it.node)
        .collect()
}

async fn until_diverged(cluster: &Cluster, ids: &[u64]) {
    let is_named = || {
        cluster
            .nodes
            .values()
            .all(|it| named(it, "diverged") == ids)
    };
    until("all nodes have the verdict", is_named).await;
}

async fn running_without_quarantine() -> Cluster {
    let mut cluster = Cluster::new(3).configure(|_, builder| builder.quarantine(false));
    cluster.start_all().await;
    cluster[1].write(push(0)).await.unwrap();
    cluster
}

#[tokio::test]
async fn a_quarantined_node_only_votes_until_its_resync() {
    let mut cluster = Cluster::running(3).await;
    cluster[1].write(push(0)).await.unwrap();
    let mut watch = cluster[1].watch(|it| it.0.clone());
    watch.next().await.unwrap();
    cluster[1].write((1, "differ at 1".into())).await.unwrap();
    until_diverged(&cluster, &[1]).await;
    assert!(matches!(watch.next().await, Err(Error::Excluded(_))));
    drop(watch);
    assert_invalid(cluster[1].resync(2).await, "state of the majority");
    assert_invalid(cluster[1].resync(9).await, "no node 9");

    cluster.kill_all().await;
    cluster.start(1).await;
    assert_eq!(named(&cluster[1], "quarantined"), [1]);
    cluster.start(2).await;
    until("node 2 leads", || cluster[2].status().leader == Some(2)).await;
    assert!(matches!(
        cluster[1].read(|_| ()).await,
        Err(Error::Excluded(_))
    ));
    assert!(matches!(
        cluster[1].write(push(9)).await,
        Err(Error::Excluded(_))
    ));
    cluster[1].backup(cluster.path("backup")).await.unwrap();
    let good = cluster.path("good");
    fs::write(&good, "good").unwrap();
    let error = cluster[1].backup(&good).await.unwrap_err().to_string();
    assert!(error.contains("does not replace the backup"), "{error}");
    assert_eq!(fs::read(good).unwrap(), b"good");
    assert!(cluster[1].monitor().ready().await.is_err());
    assert_eq!(cluster.client([1, 2]).await.write(push(2)).await, Ok(2));

    let earlier = cluster.path(1).join("diverged-1-1.backup");
    fs::write(&earlier, "earlier").unwrap();
    let file = cluster[2].resync(1).await.unwrap();
    assert_eq!(fs::read(earlier).unwrap(), b"earlier");
    assert_eq!(cluster[1].read(|it| it.0.clone()).await, Ok(vec![0, 1, 2]));
    // A replay of the log would repeat the mistake.
    cluster.kill(1).await;
    cluster.start(1).await;
    cluster.start(3).await;
    until_diverged(&cluster, &[]).await;
    assert_eq!(agree(&cluster).await, [0, 1, 2]);

    for (id, file) in [(7, file), (8, cluster.path("backup"))] {
        restore(file, id, cluster.path(id)).unwrap();
        let restored = cluster.standalone(id).start().await.unwrap();
        let numbers = restored.read(|numbers| numbers.0[..3].to_vec()).await;
        assert_eq!(numbers, Ok(vec![0, 1, 1]));
    }
}

#[tokio::test]
async fn without_a_quarantine_a_diverged_node_serves_but_gives_its_state_to_nobody() {
    let cluster = running_without_quarantine().await;
    cluster[1].write((1, "differ at 1".into())).await.unwrap();
    until_diverged(&cluster, &[1]).await;
    cluster[1].backup(cluster.path("backup")).await.unwrap();
    logged("this backup has the state of a node that has diverged").await;
    cluster[2].write((2, "panic at 3".into())).await.unwrap();
    assert_eq!(cluster[3].read(|it| it.0.clone()).await, Ok(vec![0, 1, 2]));

    let load = async {
        loop {
            cluster[2].write(push(3)).await.unwrap();
        }
    };
    tokio::select! { file = cluster[1].resync(1) => drop(file.unwrap()), () = load => {} }
    assert_eq!(agree(&cluster).await[..4], [0, 1, 2, 3]);
    let is_equal = || named(&cluster[2], "states_differ").is_empty();
    until("the checksums are equal", is_equal).await;
}

#[tokio::test]
async fn a_copy_of_a_wrong_state_is_not_a_majority_after_a_restart() {
    let mut cluster = running(3).await;
    cluster[3].read(|_| ()).await.unwrap();
    cluster.kill(3).await;
    // No checksum comes between the divergence and the panic.
    let both = (1, "differ at 1, panic at 2".into());
    cluster[1].write(both).await.unwrap();
    cluster[1].write(push(2)).await.unwrap();
    assert_eq!(
        cluster[2].read(|it| it.0.clone()).await,
        Ok(vec![0, 1, 1, 2])
    );
    let files = || cluster.path(2).join("store").read_dir().unwrap().flatten();
    let is_stored = || files().any(|it| it.file_name().to_string_lossy().starts_with("snapshot-"));
    until("the copy is stored", is_stored).await;
    cluster.kill(2).await;
    cluster.start(2).await;
    assert_eq!(
        cluster[2].read(|it| it.0.clone()).await,
        Ok(vec![0, 1, 1, 2])
    );
    // Only node 1 has the whole log for node 3.
    if cluster[2].status().leader == Some(2) {
        cluster[2].transfer_leadership(1).await.unwrap();
    }
    cluster.start(3).await;
    let differs = || named(&cluster[3], "states_differ") == [1, 2];
    until("node 3 has both checksums", differs).await;
    assert_eq!(named(&cluster[3], "divergence_undecided"), [3]);

    cluster[1].resync_from(2, 3).await.unwrap();
    until_diverged(&cluster, &[1]).await;
    cluster[1].resync(1).await.unwrap();
    assert_eq!(agree(&cluster).await, [0, 1, 2]);
}

#[tokio::test]
async fn of_two_servers_the_one_that_has_panicked_resyncs_only_on_request() {
    let cluster = running(2).await;
    cluster[1].write((1, "panic at 2".into())).await.unwrap();
    until("node 2 waits", || named(&cluster[2], "keeps_state") == [2]).await;
    assert_eq!(cluster[1].write(push(2)).await, Ok(2));
    assert_invalid(cluster[1].resync(2).await, "applies no commands");
    assert_eq!(cluster[1].resync_from(2, 1).await, Ok(None));
    assert_eq!(agree(&cluster).await, [0, 1, 2]);
}

#[tokio::test]
async fn readers_and_watches_notice_a_resync_without_a_write() {
    let cluster = running_without_quarantine().await;
    cluster[1].write((1, "differ at 1".into())).await.unwrap();
    until_diverged(&cluster, &[1]).await;
    let (client, mut watch) = (
        cluster.client([1]).await,
        cluster[1].watch(|it| it.0.clone()),
    );
    assert_eq!(client.read(|it| it.0.clone()).await, Ok(vec![0, 1, 1]));
    assert_eq!(watch.next().await, Ok(&vec![0, 1, 1]));
    cluster[1].resync(1).await.unwrap();
    assert_eq!(client.read(|it| it.0.clone()).await, Ok(vec![0, 1]));
    assert_eq!(watch.next().await, Ok(&vec![0, 1]));
}

#[tokio::test]
async fn the_last_server_with_the_state_of_the_majority_is_not_removed() {
    let cluster = running(3).await;
    cluster[1].write((1, "differ at 1".into())).await.unwrap();
    until_diverged(&cluster, &[1]).await;
    cluster[2].remove_node(3).await.unwrap();
    for at in [1, 2] {
        until("node 3 is gone", || cluster[at].status().members.len() == 2).await;
        assert_invalid(cluster[at].remove_node(2).await, "resync 1");
    }
    cluster[2].resync(1).await.unwrap();
    cluster[1].remove_node(2).await.unwrap();
    assert_eq!(cluster[1].read(|it| it.0.clone()).await, Ok(vec![0, 1]));
}

/// Returns the number of other nodes whose state is known to be equal at this index. A node that has just started lists none.
fn equal_peers<M: StateMachine + Send + Sync>(node: &Service<M>, index: u64) -> usize {
    let status = node.status();
    let peers = status
        .members
        .iter()
        .filter(|member| member.id != status.id);
    peers.filter(|member| member.equal_at >= index).count()
}

#[tokio::test]
async fn neither_the_order_of_a_hash_map_nor_another_response_is_a_difference() {
    let mut cluster = raftbare_kit::Cluster::<Old>::running(3).await;
    cluster[1].write(Command::Add(1)).await.unwrap();
    cluster.stop(3).await;
    let rebuilt = cluster.builder_for::<Rebuilt>(3).start().await.unwrap();
    // Nodes 1 and 2 first have equal checksums, and then different checksums.
    for command in [Command::Pad(String::new()), Command::Tag(50)] {
        cluster[1].write(command).await.unwrap();
        cluster[1].read(|_| ()).await.unwrap();
        let index = cluster[1].status().applied;
        let is_compared =
            || equal_peers(&rebuilt, index) == 2 || !named(&rebuilt, "states_differ").is_empty();
        until("the states are compared", is_compared).await;
        assert_eq!(named(&rebuilt, "states_differ"), [0; 0]);
        assert_eq!(rebuilt.read(|stock| stock.count).await, Ok(1));
    }
}

/// Hides from the digest that the order is arbitrary.
fn as_list<S: Serializer>(set: &HashSet<u8>, to: S) -> Result<S::Ok, S::Error> {
    Vec::from_iter(set).serialize(to)
}

/// Each command picks one of two orders at random, so two of three nodes always agree.
#[derive(Default, Serialize, Deserialize)]
struct Unordered(#[serde(serialize_with = "as_list")] HashSet<u8>);

impl StateMachine for Unordered {
    type Command = ();
    type Answer = ();

    fn apply(&mut self, (): (), _: &Context) {
        self.0 = HashSet::from([1, 2]);
    }
}

#[tokio::test]
async fn a_hidden_order_of_a_hash_set_leaves_no_verdict() {
    let cluster = raftbare_kit::Cluster::<Unordered>::running(3).await;
    let differs = async || {
        cluster[1].write(()).await.unwrap();
        cluster[1].read(|_| ()).await.unwrap();
        let index = cluster[1].status().applied;
        let differs = || !named(&cluster[1], "states_differ").is_empty();
        let is_equal = || equal_peers(&cluster[1], index) == 2;
        until("the states are compared", || differs() || is_equal()).await;
        differs().then_some(())
    };
    until_some("one node has another order", differs).await;
    logged("equal states have different digests").await;
    let is_undecided = || {
        cluster
            .nodes
            .values()
            .all(|it| named(it, "diverged").is_empty())
    };
    until("nobody counts as diverged", is_undecided).await;
}

/// No two nodes have the same order. The command says whether node 3 panics.
#[derive(Default, Serialize, Deserialize)]
struct Shuffled(#[serde(serialize_with = "as_list")] HashSet<u8>);

impl StateMachine for Shuffled {
    type Command = bool;
    type Answer = ();

    fn apply(&mut self, panics: bool, _: &Context) {
        let is_third = std::thread::current().name().unwrap().ends_with('3');
        assert!(!(panics && is_third), "a planted panic");
        self.0.extend(0..100);
    }
}

#[tokio::test]
async fn a_hidden_order_of_a_hash_set_does_not_prevent_a_copy_after_a_panic() {
    let cluster = raftbare_kit::Cluster::<Shuffled>::running(3).await;
    cluster[1].write(false).await.unwrap();
    let differs = || named(&cluster[3], "states_differ") == [1, 2];
    until("the states differ", differs).await;
    cluster[1].write(true).await.unwrap();
    assert_eq!(cluster[3].read(|it| it.0.len()).await, Ok(100));
}
