//! A certificate that is limited to `clientAuth` works for a client, and not for a node.

use raftbare_kit::wait::{TIMEOUT, until};
use raftbare_server::{Problem, Tls, Witness};
use rcgen::ExtendedKeyUsagePurpose::ClientAuth;

use super::authority::Authority;
use super::{certify, connect, prepared, start};

const REFUSAL: &str = "limited to clientAuth";

pub(super) fn client_files(authority: &Authority) -> Tls {
    authority.certify_with("client", "127.0.0.1", |params| {
        params.extended_key_usages = vec![ClientAuth];
    })
}

#[tokio::test]
async fn a_client_writes_but_does_not_join() {
    let (mut cluster, authority) = prepared(1);
    start(&mut cluster, &authority, 1).await;
    let files = client_files(&authority);
    let client = connect(&cluster, files.clone()).await.unwrap();
    assert_eq!(client.write(vec![7]).await, Ok(1));

    let server = cluster.builder(2).join(cluster.address(1));
    let refused = tokio::time::timeout(TIMEOUT, server.tls(files).start()).await;
    let refused = refused.expect("the join ends").unwrap_err();
    assert!(refused.to_string().contains(REFUSAL), "{refused}");
    assert_eq!(cluster[1].status().members.len(), 1);
}

#[tokio::test]
async fn a_member_with_a_client_certificate_is_refused() {
    let (mut cluster, authority) = prepared(2);
    start(&mut cluster, &authority, 1).await;
    start(&mut cluster, &authority, 2).await;
    assert_eq!(cluster[2].write(vec![7]).await, Ok(1));
    cluster.stop(2).await;
    let builder = cluster.builder(2).tls(client_files(&authority));
    cluster.start_with(2, builder).await;
    let is_refused = || {
        let problems = cluster[2].status().problems;
        problems
            .iter()
            .any(|problem| matches!(problem, Problem::RefusedBy { .. }))
    };
    until("node 1 refuses node 2", is_refused).await;
}

#[tokio::test]
async fn a_client_cannot_dismiss_a_witness() {
    let (mut cluster, authority) = prepared(1);
    let own = start(&mut cluster, &authority, 1).await;
    let witness = Witness::builder(cluster.address(2), cluster.path("witness"))
        .join(2, cluster.address(1))
        .timeout(TIMEOUT)
        .tls(certify(&cluster, &authority, 2));
    let _witness = witness.start().await.unwrap();
    assert_eq!(cluster[1].write(vec![7]).await, Ok(1));
    cluster.stop(1).await;

    let recover = |files| cluster.builder(1).tls(files).recover(&[2]);
    let refused = recover(client_files(&authority)).await.unwrap_err();
    assert!(refused.to_string().contains(REFUSAL), "{refused}");
    recover(own).await.unwrap();
}
