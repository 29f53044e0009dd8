//! Nodes find each other after they have moved.

use std::time::{Duration, Instant};

use raftbare_kit::ports;
use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::{Client, Error, Service};

use crate::numbers::{Numbers, agree, prepared, push, running};

#[tokio::test]
async fn all_nodes_move_at_once() {
    let mut cluster = running(3).await;
    cluster.kill_all().await;
    for (id, host) in [(1, 4), (2, 5), (3, 1)] {
        cluster.relocate(id, host);
    }
    cluster.start_all().await;
    assert_eq!(agree(&cluster).await, [0]);
}

#[tokio::test]
async fn two_nodes_that_have_moved_hear_of_each_other_from_the_third() {
    let mut cluster = running(3).await;
    cluster.kill(2).await;
    cluster.kill(3).await;
    for (id, host) in [(2, 4), (3, 5)] {
        cluster.relocate(id, host);
        cluster.resume(id).await;
    }
    agree(&cluster).await;
    let address = || cluster[2].status().members[2].address.clone();
    until("node 2 knows where node 3 is", || {
        address() == cluster.address(3)
    })
    .await;
    cluster.kill(1).await;
    assert_eq!(cluster[2].write(push(1)).await, Ok(1));
}

#[tokio::test]
async fn a_node_with_two_addresses_is_not_a_duplicate() {
    let mut cluster = running(3).await;
    cluster.kill(3).await;
    // Its former address is a proxy, which still leads to it.
    let listen = cluster.host(3).listen.clone();
    cluster.start_with(3, cluster.base(3).address(listen)).await;
    agree(&cluster).await;
    // Each node checks the two addresses several times meanwhile. A slow machine can only hide a false alarm.
    let begun = Instant::now();
    until("the checks have run", || {
        for node in cluster.nodes.values() {
            let findings = node.status().findings();
            assert!(findings.iter().all(|it| it.kind != "duplicate_node"));
        }
        begun.elapsed() > Duration::from_secs(3)
    })
    .await;
}

#[tokio::test]
async fn a_node_remembers_its_address() {
    let cluster = running(1).await;
    let builder = || Service::<Numbers>::builder(2, cluster.path(2)).timeout(TIMEOUT);
    let joining = builder()
        .address(&cluster.host(2).listen)
        .join(cluster.address(1));
    joining.start().await.unwrap().shutdown().await.unwrap();
    assert_eq!(builder().start().await.unwrap().write(push(1)).await, Ok(1));
}

#[tokio::test]
async fn an_address_without_a_port_is_refused() {
    let cluster = prepared(0);
    let first = [(1, cluster.address(1)), (2, "127.0.0.1")];
    for builder in [
        cluster.standalone(1).join("127.0.0.1"),
        cluster.standalone(1).first_nodes(first),
    ] {
        let stop = builder.start().await.unwrap_err();
        assert!(stop.to_string().contains("HOST:PORT"), "{stop}");
    }
    let error = Client::<Numbers>::open(["127.0.0.1"]).await.unwrap_err();
    assert!(
        matches!(&error, Error::Invalid(text) if text.contains("HOST:PORT")),
        "{error}"
    );
}

#[tokio::test]
async fn clients_and_joining_nodes_take_the_addresses_of_a_peer_list() {
    let cluster = running(1).await;
    let url = format!("HTTP://{}/\r", cluster.address(1));
    // Releases have accepted an invalid address beside a valid one.
    let client = Client::<Numbers>::open([format!("127.0.0.1, {url}")]).await;
    client.unwrap().write(push(1)).await.unwrap();
    let own = format!("tcp://{}", cluster.host(2).listen);
    let builder = Service::<Numbers>::builder(2, cluster.path(2)).timeout(TIMEOUT);
    let node = builder.address(own).join(url).start().await.unwrap();
    assert_eq!(node.status().members[1].address, cluster.host(2).listen);
}

#[tokio::test]
async fn a_client_names_each_address_that_it_cannot_reach() {
    let closed = [ports::address(), ports::address()];
    let error = Client::<Numbers>::open(&closed).await.unwrap_err();
    assert!(matches!(error, Error::Unreachable(_)), "{error}");
    for address in closed {
        let cause = std::net::TcpStream::connect(&address).unwrap_err();
        // Windows takes two seconds to refuse a connection, and the client does not wait that long.
        let causes = [cause.to_string(), "no answer in time".to_owned()];
        let is_named = |cause| error.to_string().contains(&format!("{address}: {cause}"));
        assert!(causes.iter().any(is_named), "{error}");
    }
}
