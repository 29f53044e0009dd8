//! Nodes find each other after they have moved.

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
    let error = Client::<Numbers>::connect(["127.0.0.1"]).await.unwrap_err();
    assert!(
        matches!(&error, Error::Invalid(text) if text.contains("HOST:PORT")),
        "{error}"
    );
}
