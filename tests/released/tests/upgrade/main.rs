//! Released servers beside today's: in one cluster, as client and server, and on the command line.
//!
//! `cargo xtask released` builds the binaries, names them in environment variables, and runs these tests.

mod clients;
mod command_line;
mod nodes;
mod programs;
mod services;
mod sum;

use clients::{Clients, Once};
use nodes::End::{Killed, Stopped};
use nodes::Nodes;
use programs::Program::{Later, Latest, Released, Today, TodayInOldFormat, TodayWithRedb};

/// Three released nodes are replaced by nodes of today, one by one and under load. One of them is rolled back to each
/// released program, and upgraded again. All programs lead, and leaders are replaced, too. With the last node, the cluster
/// gets the new format, and the sessions of its clients go on.
#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn a_cluster_is_upgraded_and_rolled_back() {
    let mut nodes = Nodes::start(&[Released, Released, Later]);
    let once = Once::write(&nodes).await;
    let clients = Clients::start(&nodes);
    // A node to replace, and those that lead one after the other then.
    for (id, end, program, leaders) in [
        (2, Stopped, TodayInOldFormat, [3, 2]),
        (3, Killed, Today, [2, 1]),
        (1, Killed, Today, [1, 2]),
        (2, Stopped, Later, [1, 2]),
        (2, Killed, TodayWithRedb, [1, 2]),
        (2, Stopped, Released, [1, 2]),
        (2, Killed, Today, [3, 2]),
        (3, Killed, Today, [1, 3]),
    ] {
        nodes.replace(id, end, program).await;
        for leader in leaders {
            nodes.hand_over_to(leader).await;
            once.write_again(&nodes).await;
            clients.expect_progress().await;
        }
    }
    nodes.expect_new_format().await;
    once.write_again(&nodes).await;
    clients.end().await;
    nodes.expect_equal_states().await;
}

/// The same in the new format: nodes of 0.1.4 and of today replace each other, and both lead.
#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn a_cluster_in_the_new_format_is_upgraded_and_rolled_back() {
    let mut nodes = Nodes::start(&[Latest, Latest, Today]);
    nodes.expect_new_format().await;
    let once = Once::write(&nodes).await;
    let clients = Clients::start(&nodes);
    for (id, end, program, leaders) in [
        (2, Killed, Today, [2, 1]),
        (1, Stopped, Today, [3, 1]),
        (2, Killed, Latest, [2, 3]),
    ] {
        nodes.replace(id, end, program).await;
        for leader in leaders {
            nodes.hand_over_to(leader).await;
            once.write_again(&nodes).await;
            clients.expect_progress().await;
        }
    }
    clients.end().await;
    nodes.expect_equal_states().await;
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn a_released_server_is_added_only_while_the_cluster_has_its_format() {
    for (first, is_added) in [(TodayInOldFormat, true), (Today, false)] {
        let mut nodes = Nodes::start(&[first]);
        if !is_added {
            nodes.expect_new_format().await;
        }
        let address = nodes.start_another(2, Later);
        let added = nodes.client().add_node(2, &address).await;
        match is_added {
            true => added.unwrap(),
            false => assert!(added.unwrap_err().message.ends_with("update it")),
        }
    }
}
