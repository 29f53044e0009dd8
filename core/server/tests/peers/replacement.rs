//! Empty nodes that replace members, and members that must not be replaced.

use std::fs;

use raftbare_kit::log::logged;
use raftbare_kit::wait::until;
use raftbare_server::sqlite::rusqlite::{self, Connection};
use raftbare_server::sqlite::{Database, Sqlite};
use raftbare_server::{Context, StopKind, Witness};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::authority::Authority;
use crate::hosts::Hosts;

#[tokio::test]
async fn an_old_volume_is_refused_even_by_members_that_it_has_never_seen() {
    let mut hosts = Hosts::running(3).await;
    hosts.configure = Box::new(|it| it.allow_bootstrap(false));
    hosts.unmount(0, "old").await;
    hosts.start([0]).await;
    hosts.await_voters(&[2, 3, 4]).await;
    for (host, id) in [(1, 2), (2, 3)] {
        hosts[0].remove_node(id).await.unwrap();
        assert_eq!(hosts[host].stopped().await.kind(), StopKind::Removed);
        // A removed member stays out until its data is moved aside.
        assert_eq!(hosts.refusal(host).await.kind(), StopKind::Removed);
        hosts.lose_volume(host).await;
        hosts.start([host]).await;
    }
    hosts.await_voters(&[4, 5, 6]).await;

    hosts.unmount(0, "new").await;
    fs::rename(hosts.path("old"), hosts.path(0)).unwrap();
    let stop = hosts.refusal(0).await;
    assert_eq!((stop.kind(), stop.exit_code()), (StopKind::Removed, 3));
    let text = stop.to_string();
    assert!(
        text.contains("peer lists") && !text.contains("`join`"),
        "{text}"
    );
    assert!(hosts.has_store(0));
    hosts.assert_numbers(&[7]).await;
}

#[tokio::test]
async fn two_of_five_nodes_are_replaced_at_once() {
    let mut hosts = Hosts::running(5).await;
    hosts.lose_volume(0).await;
    hosts.lose_volume(3).await;
    hosts.start([0, 3]).await;
    hosts.await_voters(&[2, 3, 5, 6, 7]).await;
    hosts.assert_numbers(&[7]).await;
}

#[tokio::test]
async fn a_member_that_has_moved_is_kept() {
    let mut hosts = Hosts::running(3).await;
    hosts.listed = 4;
    hosts.unmount(2, 3).await;
    hosts.start([3]).await;
    hosts.start([2]).await;
    hosts.await_voters(&[1, 2, 3, 4]).await;
    assert_eq!((hosts.id(2), hosts.id(3)), (4, 3));
}

#[tokio::test]
async fn the_lost_member_is_replaced_when_volumes_change_places() {
    let mut hosts = Hosts::running(3).await;
    hosts.lose_volume(2).await;
    hosts.unmount(1, 2).await;
    hosts.start([1, 2]).await;
    hosts.await_voters(&[1, 2, 4]).await;
    assert_eq!((hosts.id(1), hosts.id(2)), (4, 2));
    hosts.assert_numbers(&[7]).await;
}

#[tokio::test]
async fn a_node_that_the_leader_cannot_reach_replaces_nobody() {
    let mut hosts = Hosts::running(3).await;
    hosts.unmount(2, "old").await;
    hosts.begin_with(2, hosts.builder(2).listen(&hosts.addresses[5]));
    logged(&format!(
        "does not reach this node at {}",
        hosts.addresses[2]
    ))
    .await;
    hosts.lose_volume(2).await;
    fs::rename(hosts.path("old"), hosts.path(2)).unwrap();
    hosts.start([2]).await;
    hosts.assert_numbers(&[7]).await;
    hosts.await_voters(&[1, 2, 3]).await;
}

#[tokio::test]
async fn a_member_that_answers_over_old_connections_is_kept() {
    let mut hosts: Hosts = Hosts::new(2);
    // The address of host 1 acts like a name: each new connection goes where the name points at that time.
    let name = TcpListener::bind(&hosts.addresses[1]).await.unwrap();
    let (point, target) = watch::channel(hosts.addresses[4].clone());
    tokio::spawn(async move {
        while let Ok((mut from, _)) = name.accept().await {
            let target = target.borrow().clone();
            tokio::spawn(async move {
                copy_bidirectional(&mut from, &mut TcpStream::connect(target).await?).await
            });
        }
    });
    hosts.begin_with(1, hosts.builder(1).listen(&hosts.addresses[4]));
    hosts.start([0]).await;
    hosts[1].write(7).await.unwrap();
    point.send_replace(hosts.addresses[5].clone());
    let builder = hosts.builder(3).address(&hosts.addresses[1]);
    hosts.begin_with(3, builder.listen(&hosts.addresses[5]));
    let reason = format!("node 2 had the address {}", hosts.addresses[1]);
    tokio::select! {
        () = logged(&reason) => {}
        // On a busy machine, the leader can change. The new node then finds no leader.
        () = until("node 2 leads", || hosts[0].status().leader == Some(2)) => {}
    }
    hosts[1].write(8).await.unwrap();
    assert!(!hosts.has_store(3));
    hosts.await_voters(&[1, 2]).await;
}

/// Interrupts a join as soon as the node has a store. The node gets no entry before that, so it cannot be a voter.
async fn interrupt_join(hosts: &mut Hosts, host: usize) {
    let start = hosts.builder(host).start();
    let has_store = async {
        while !hosts.has_store(host) {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        biased;
        () = has_store => {}
        _ = start => panic!("the start has ended without a store"),
    }
    hosts.kill(host).await;
}

#[tokio::test]
async fn an_interrupted_join_resumes_or_is_replaced_in_turn() {
    let mut hosts = Hosts::running(3).await;
    hosts.lose_volume(2).await;
    interrupt_join(&mut hosts, 2).await;
    // The lost voter is gone already, so the other two still have a majority.
    hosts[0].write(8).await.unwrap();
    hosts.lose_volume(2).await;
    interrupt_join(&mut hosts, 2).await;
    hosts.start([2]).await;
    hosts.await_voters(&[1, 2, 5]).await;
    hosts.assert_numbers(&[7, 8]).await;
}

#[tokio::test]
async fn a_server_is_replaced_with_the_vote_of_a_witness() {
    let mut hosts: Hosts = Hosts::new(2);
    let endpoint = hosts.addresses[5].clone();
    let witness = Witness::builder(&endpoint, hosts.path("witness")).start();
    let _witness = witness.await.unwrap();
    hosts.configure = Box::new(move |it| it.witness(2, &endpoint));
    hosts.start(0..2).await;
    hosts.await_voters(&[1, 2, 3]).await;
    hosts[0].write(7).await.unwrap();
    hosts.assert_numbers(&[7]).await;
    hosts.lose_volume(1).await;
    hosts.start([1]).await;
    hosts.await_voters(&[1, 2, 4]).await;
    hosts.assert_numbers(&[7]).await;
}

struct Blobs;

impl Database for Blobs {
    type Command = u32;
    type Answer = ();
    const SERVICE_NAME: &str = "blobs";
    const SCHEMA: &[&str] = &["CREATE TABLE blobs (data BLOB)"];

    fn apply(tables: &Connection, len: u32, _: &Context) -> rusqlite::Result<()> {
        let inserted = tables.execute("INSERT INTO blobs VALUES (zeroblob(?))", [len]);
        inserted.map(drop)
    }
}

#[tokio::test]
async fn a_database_is_replaced_over_tls() {
    let mut hosts = Hosts::<Sqlite<Blobs>>::new(3);
    let tls = Authority::new(&hosts.path("tls"), "peers").certify("node", "127.0.0.1", 2100);
    hosts.configure = Box::new(move |it| it.tls(tls.clone()));
    // An interrupted bootstrap leaves a database without data, which must not be in the way.
    hosts.begin_with(0, hosts.builder(0).listen(&hosts.addresses[5]));
    hosts.begin(1);
    hosts.begin(2);
    let database = hosts.path(0).join("state.sqlite");
    until("the first node has a database", || database.exists()).await;
    for host in 0..3 {
        hosts.kill(host).await;
    }
    hosts.start(0..3).await;
    hosts[0].write(10).await.unwrap();
    hosts[1].read(|_| ()).await.unwrap();
    hosts[2].read(|_| ()).await.unwrap();

    // A database without its log can be the last copy, so its node does not count as empty.
    hosts.kill(0).await;
    fs::remove_dir_all(hosts.path(0).join("store")).unwrap();
    let stop = hosts.refusal(0).await;
    assert!(stop.to_string().contains("has no log"), "{stop}");
    assert!(database.exists() && !hosts.has_store(0));

    hosts.lose_volume(0).await;
    hosts.start([0]).await;
    hosts.await_voters(&[2, 3, 4]).await;
    let count = |it: &Sqlite<Blobs>| {
        it.query_one("SELECT count(*) FROM blobs", [], |row| row.get::<_, u32>(0))
    };
    assert_eq!(hosts[0].read(count).await.unwrap(), Ok(1));
}

#[tokio::test]
async fn all_nodes_move_at_once() {
    let mut hosts = Hosts::running(3).await;
    for host in 0..3 {
        hosts.kill(host).await;
    }
    hosts.addresses.reverse();
    hosts.start(0..3).await;
    hosts.assert_numbers(&[7]).await;
    hosts.await_voters(&[1, 2, 3]).await;
}
