//! Nodes find each other after they have moved.

use raftbare_server::{Client, Error, Service};

use crate::cluster::{Cluster, FOREVER, Numbers, push, until};

#[tokio::test]
async fn all_nodes_move_at_once() {
    let mut cluster = Cluster::new(3).await;
    cluster.kill_all().await;
    cluster.start_all(&[(1, 4), (2, 5), (3, 1)].into()).await;
    assert_eq!(cluster.agree().await, [0]);
}

#[tokio::test]
async fn two_nodes_that_have_moved_hear_of_each_other_from_the_third() {
    let mut cluster = Cluster::new(3).await;
    cluster.kill(2).await;
    cluster.kill(3).await;
    cluster.start(2, 4).await;
    cluster.start(3, 5).await;
    cluster.agree().await;
    let address = || cluster.nodes[&2].status().members[2].address.clone();
    until("node 2 knows where node 3 is", || {
        address() == cluster.wires[5].front
    })
    .await;
    cluster.kill(1).await;
    assert_eq!(cluster.nodes[&2].write(push(1)).await, Ok(1));
}

#[tokio::test]
async fn a_node_remembers_its_address() {
    let cluster = Cluster::new(1).await;
    let builder = || Service::<Numbers>::builder(2, cluster.path(2)).timeout(FOREVER);
    let joining = builder()
        .address(&cluster.wires[2].back)
        .join(&cluster.wires[1].front);
    joining.start().await.unwrap().shutdown().await.unwrap();
    assert_eq!(builder().start().await.unwrap().write(push(1)).await, Ok(1));
}

#[tokio::test]
async fn an_address_without_a_port_is_refused() {
    let cluster = Cluster::empty().await;
    let first = [(1, &cluster.wires[1].front[..]), (2, "127.0.0.1")];
    for builder in [
        cluster.at(1, 1).join("127.0.0.1"),
        cluster.at(1, 1).first_nodes(first),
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
