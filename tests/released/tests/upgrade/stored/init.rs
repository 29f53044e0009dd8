//! The stores that `raftbare-kv init` of 0.1.13 has written, and that no node has opened.

use super::key_value::Stored;
use crate::nodes::End::Killed;

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn the_store_of_init_is_discarded_and_init_runs_again() {
    for (name, voters) in [("only-voter", &[1][..]), ("two-voters", &[1, 2])] {
        let mut nodes = Stored::unpack(&format!("0.1.13/init/{name}"), voters.len() as u64);
        nodes.start(voters);
        nodes.processes[1].wait_for_log("discarded a store of an earlier release");
        nodes.administer(1, "init").await;
        nodes.write(1).await;
        nodes.expect_voters(voters).await;
        nodes.end_all(Killed);
        nodes.start(voters);
        nodes.expect_all_writes().await;
    }
}
