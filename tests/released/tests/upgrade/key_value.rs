//! Released key-value servers in one cluster with today's.

use crate::clients::{Clients, RetriedWrite};
use crate::nodes::End::{Killed, Stopped};
use crate::nodes::Nodes;
use crate::programs::Program::{self, Of};
use crate::versions::Version::Today;
use crate::versions::{V0_1_4, V0_1_8, pairs_since, since};

/// Released nodes and today's replace each other under load, and both lead.
#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn a_cluster_in_the_new_format_is_upgraded_and_rolled_back() {
    for released in since(V0_1_4) {
        upgrade_and_roll_back(Of(released)).await;
    }
}

async fn upgrade_and_roll_back(released: Program) {
    let mut nodes = Nodes::start(&[released, released, Of(Today)]);
    nodes.expect_new_format().await;
    let retried = RetriedWrite::write(&nodes).await;
    let clients = Clients::start(&nodes);
    for (id, end, program, leaders) in [
        (2, Killed, Of(Today), [2, 1]),
        (1, Stopped, Of(Today), [3, 1]),
        (2, Killed, released, [2, 3]),
    ] {
        nodes.replace(id, end, program).await;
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
async fn a_node_that_was_away_takes_the_address_of_a_new_member_from_its_handshake() {
    for (away, added) in pairs_since(V0_1_8) {
        let mut nodes = Nodes::start(&[Of(away); 3]);
        nodes.expect_new_format().await;
        nodes.expect_applied(3).await;
        nodes.processes[3].shut_down();
        let address = nodes.start_another(4, Of(added));
        let mut client = nodes.client();
        client.add_node(4, &address).await.unwrap();
        client.remove_node(1).await.unwrap();
        nodes.hand_over_to(4).await;
        nodes.processes[1].kill();
        nodes.processes[2].kill();
        // A read now needs nodes 3 and 4, and node 3 has no other source for the address.
        nodes.processes.addresses.remove(&4);
        nodes.start_node(3, Of(away));
        assert_eq!(client.get("color").await.unwrap(), None);
    }
}
