//! A port without TLS listens only on loopback, unless the network is trusted.

use raftbare_kit::{Cluster, ports};
use raftbare_server::{Builder, Service, Stop, Witness};

use crate::processes::Numbers;

fn everywhere() -> String {
    format!("0.0.0.0:{}", ports::port())
}

#[track_caller]
fn assert_refused(stop: &Stop) {
    let text = stop.to_string();
    let names_both_ways = text.contains("TLS") && text.contains("`trusted_network`");
    assert!(stop.exit_code() == 2 && names_both_ways, "{text}");
}

#[tokio::test]
async fn no_port_of_a_server_opens_beyond_loopback() {
    let settings: [fn(Builder<Numbers>) -> Builder<Numbers>; 3] = [
        |builder| builder.listen(everywhere()),
        |builder| builder.json_api(everywhere()),
        |builder| builder.web(everywhere(), ["http://localhost:8000"]),
    ];
    for configure in settings {
        let cluster = Cluster::<Numbers>::new(1);
        assert_refused(&configure(cluster.builder(1)).start().await.unwrap_err());

        // The refusal comes before the node bootstraps a cluster, or replaces a member.
        let dir = cluster.path("listed");
        let listed = Service::with_peers(&dir, [cluster.address(1)]);
        assert_refused(&configure(listed).start().await.unwrap_err());
        assert!(!dir.join("store").exists());
    }
}

#[tokio::test]
async fn tls_does_not_protect_the_port_for_browsers() {
    let (cluster, authority) = crate::tls::prepared(1);
    let builder = cluster
        .builder(1)
        .tls(crate::tls::certify(&cluster, &authority, 1));
    let builder = builder.web(everywhere(), ["http://localhost:8000"]);
    assert_refused(&builder.start().await.unwrap_err());
}

#[tokio::test]
async fn a_witness_does_not_listen_beyond_loopback() {
    let dir = tempfile::tempdir().unwrap();
    let witness = Witness::builder(ports::address(), dir.path()).listen(everywhere());
    assert_refused(&witness.start().await.unwrap_err());
}
