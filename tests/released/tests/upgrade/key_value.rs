//! Released key-value servers in one cluster with today's.

use crate::clients::{Clients, RetriedWrite};
use crate::nodes::End::{Killed, Stopped};
use crate::nodes::Nodes;
use crate::programs::Program::{self, Of};
use crate::versions::Version::Today;
use crate::versions::{V0_1_4, since};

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
