//! The stores that `raftbare-kv init` has written, and that no node has opened.

use super::key_value::Stored;

#[tokio::test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
async fn the_store_of_init_creates_its_cluster() {
    for (name, voters) in [("only-voter", &[1][..]), ("two-voters", &[1, 2])] {
        let mut nodes = Stored::unpack(&format!("0.1.13/init/{name}"), voters.len() as u64);
        nodes.start(voters);
        nodes.write(1).await;
        nodes.expect_all_writes().await;
    }
}
