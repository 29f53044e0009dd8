//! The cases of `tests/bootstrap.txt`, against a server after `init`.

use raftbare_kit::bootstrap::{Case, Outcome, Peers};
use raftbare_kit::wait;
use raftbare_kv::client::status;
use tokio::runtime::Runtime;

use crate::harness::{LISTED, Nodes};

#[test]
fn a_server_after_init_decides_as_the_table_says() {
    // The peers run on this runtime's threads, because the harness blocks.
    let runtime = Runtime::new().unwrap();
    for case in Case::all("kv") {
        println!("{}", case.row);
        let (id, peers) = (case.id, runtime.block_on(Peers::start(&case)));
        let mut nodes = Nodes::stopped(0);
        let address = &peers.addresses[&id];
        if case.has_data {
            nodes.addresses = [(id, address.clone())].into();
            nodes.bootstrap(id, &[id], &[]);
            nodes[id].wait_for_log(LISTED);
            nodes.run(&["put", "color", "red"]);
            nodes.stop(id);
        }
        nodes.addresses = peers.addresses.clone();
        let dir = nodes.dir.to_str().unwrap();
        let output = nodes.run(&["init", "--id", &id.to_string(), "--dir", dir]);
        let has_bootstrapped = output.contains("has a new cluster");
        nodes.start(id, &[]);
        if case.outcome == Outcome::Refuse {
            let (code, error) = nodes.exit_of(id);
            assert_eq!(code, Some(3), "{error}");
            assert!(error.contains("knows another node"), "{error}");
            continue;
        }
        let voters = wait::blocking("the node has a cluster", || {
            let voters = runtime.block_on(status(address)).ok()?.voters;
            (!voters.is_empty()).then_some(voters)
        });
        assert_eq!(has_bootstrapped, case.outcome == Outcome::Bootstrap);
        match has_bootstrapped {
            true => assert_eq!(voters, case.initial_cluster()),
            false => assert_eq!(voters, [id]),
        }
    }
}
