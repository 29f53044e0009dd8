//! Clients and nodes that speak the protocol of an earlier release.

use raftbare_kit::ports;
use raftbare_kit::wait::{TIMEOUT, until};
use tempfile::TempDir;
use tokio::net::TcpListener;

use super::Numbers;
use crate::net::frames::{read_frame, read_value, write_value};
use crate::net::handshake::{Details, Hello, PeerInfo, Welcome, dial, read_hello};
use crate::protocol::{MAX_FRAME, Request, Response};
use crate::{Client, Error, Queries, Service};

impl Queries for Numbers {
    type Query = ();
    type Found = usize;

    fn find(&self, (): ()) -> usize {
        self.0.len()
    }
}

async fn running() -> (TempDir, Service<Numbers>, String) {
    let (directory, address) = (TempDir::new().unwrap(), ports::address());
    let builder = Service::builder(1, directory.path()).address(&address);
    let node = builder.queries().timeout(TIMEOUT).start().await.unwrap();
    node.write(1).await.unwrap();
    (directory, node, address)
}

#[tokio::test]
async fn a_query_moves_on_from_a_node_that_predates_queries() {
    let (_directory, _node, new) = running().await;
    let old = ports::address();
    let listener = TcpListener::bind(&old).await.unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (mut stream, _) = read_hello(stream, None).await.unwrap();
            let welcome = Welcome::Ok(PeerInfo::legacy(2));
            write_value(&mut stream, &welcome, MAX_FRAME).await.unwrap();
        }
    });
    let query = async |seeds: &[&str]| {
        let client = Client::<Numbers>::open(seeds.to_vec()).await?;
        client.with_timeout(TIMEOUT).query(()).await
    };
    assert_eq!(query(&[&old, &new]).await, Ok(1));
    let refused = tokio::time::timeout(TIMEOUT / 2, query(&[&old])).await;
    assert!(matches!(refused, Ok(Err(Error::Invalid(it))) if it.contains("upgrade all nodes")));
}

#[tokio::test]
async fn only_a_client_that_sends_its_version_gets_keepalives() {
    let (_directory, node, address) = running().await;
    // Once the node has registered its address, the log is idle.
    let identity = &node.handle.peers.identity;
    until("the node is registered", || {
        !identity.member_addresses().is_empty()
    })
    .await;
    node.read(|_| ()).await.unwrap();
    let watch = async |version| {
        let own = Details {
            version,
            ..Details::default()
        };
        let (mut stream, ..) = dial(&address, &Hello::Client, &own, None).await.unwrap();
        let request = Request::Watch {
            known: node.status().applied,
        };
        write_value(&mut stream, &request, MAX_FRAME).await.unwrap();
        stream
    };
    let (mut old, mut new) = (watch(None).await, watch(Some(0)).await);
    for _ in 0..2 {
        assert!(read_frame(&mut new, MAX_FRAME).await.unwrap().is_empty());
    }
    node.write(2).await.unwrap();
    let response = read_value(&mut old, MAX_FRAME).await;
    assert!(matches!(response, Ok(Response::State { .. })));
}
