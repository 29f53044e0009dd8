//! Released key-value servers in one cluster with today's.

use crate::clients::{Clients, RetriedWrite};
use crate::nodes::End::{Killed, Stopped};
use crate::nodes::Nodes;
use crate::versions::BOTH_ORDERS;
use crate::versions::Version::{Released, Today};

/// Replaces one node after the other under load. Both versions lead.
#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn a_cluster_is_upgraded_and_rolled_back() {
    let mut nodes = Nodes::start(&[Released; 3]);
    nodes.expect_new_format().await;
    let retried = RetriedWrite::write(&nodes).await;
    let clients = Clients::start(&nodes);
    for (id, end, version, leaders) in [
        (2, Killed, Today, [1, 2]),
        (3, Stopped, Today, [1, 3]),
        (2, Killed, Released, [2, 3]),
        (2, Stopped, Today, [2, 1]),
        (1, Killed, Today, [3, 1]),
    ] {
        nodes.replace(id, end, version).await;
        for leader in leaders {
            nodes.hand_over_to(leader).await;
            retried.retry(&nodes).await;
            clients.expect_progress().await;
        }
    }
    clients.stop().await;
    nodes.expect_equal_states().await;
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn both_versions_bootstrap_a_cluster_together() {
    for (first, second) in BOTH_ORDERS {
        let nodes = Nodes::start(&[first, second, second]);
        nodes.expect_new_format().await;
        let retried = RetriedWrite::write(&nodes).await;
        for leader in [2, 1] {
            nodes.hand_over_to(leader).await;
            retried.retry(&nodes).await;
        }
    }
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn a_node_that_was_away_takes_the_address_of_a_new_member_from_its_handshake() {
    for (away, added) in BOTH_ORDERS {
        let mut nodes = Nodes::start(&[away; 3]);
        nodes.expect_new_format().await;
        nodes.expect_applied(3).await;
        nodes.processes[3].shut_down();
        let address = nodes.start_another(4, added);
        let mut client = nodes.client();
        client.add_node(4, &address).await.unwrap();
        client.remove_node(1).await.unwrap();
        nodes.hand_over_to(4).await;
        nodes.processes[1].kill();
        nodes.processes[2].kill();
        // A read now needs nodes 3 and 4, and node 3 has no other source for the address.
        nodes.processes.addresses.remove(&4);
        nodes.start_node(3, away);
        assert_eq!(client.get("color").await.unwrap(), None);
    }
}
