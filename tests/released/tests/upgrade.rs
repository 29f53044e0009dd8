//! Released servers beside today's: in one cluster, as client and server, and on the command line.
//!
//! `cargo xtask released` builds the programs, and runs these tests.

#[path = "upgrade/clients.rs"]
mod clients;
#[path = "upgrade/command_line.rs"]
mod command_line;
#[path = "upgrade/nodes.rs"]
mod nodes;
#[path = "upgrade/programs.rs"]
mod programs;
#[path = "upgrade/services.rs"]
mod services;
#[path = "upgrade/sum.rs"]
mod sum;

use clients::{Clients, Once};
use nodes::End::{Killed, Stopped};
use nodes::{Nodes, block_on};
use programs::Program::{Released, Today, TodayWithRedb};

/// Three released nodes are replaced by nodes of today, one by one and under load; one of them is rolled back to the
/// released program, after its store, and upgraded again. Both programs lead while both run, and leaders are replaced, too.
#[test]
fn a_cluster_is_upgraded_and_rolled_back() {
    block_on(async {
        let mut nodes = Nodes::start(&[Released, Released, Released]);
        let once = Once::write(&nodes).await;
        let clients = Clients::start(&nodes);
        // A node to replace, and those that lead one after the other then.
        for (id, end, program, leaders) in [
            (2, Stopped, Today, [1, 2]),
            (3, Killed, Today, [2, 1]),
            (1, Killed, Today, [1, 2]),
            (2, Killed, TodayWithRedb, [1, 2]),
            (2, Stopped, Released, [1, 2]),
            (2, Killed, Today, [3, 2]),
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
    });
}
