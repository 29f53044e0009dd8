//! The admin protocol and the reports among servers, in both directions: the `raftbare-ctl` of one version connects to
//! a node of the other version, which in turn contacts members of the first version.

use raftbare_kit::wait;
use serde_json::Value;

use crate::sum::{Cluster, ask, expect_healthy};
use crate::versions::BOTH_ORDERS;

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn the_tool_administers_the_other_version() {
    for (tool, other) in BOTH_ORDERS {
        let mut cluster = Cluster::new();
        let mut nodes = [(1, other), (2, tool), (3, tool)]
            .map(|(id, version)| cluster.start_initial(version, id, 3));
        cluster.expect_progress(&mut nodes);
        for (command, text) in [
            ("status", "healthy"),
            ("doctor", "healthy"),
            ("wait", "any one member can fail"),
            ("transfer 2", "leads"),
            ("transfer 1", "leads"),
            ("backup by-tool --replace", "Wrote"),
        ] {
            cluster.expect_ctl(tool, &format!("{command} --dir 1"), 0, text);
        }
        cluster.expect_ctl(other, "verify by-tool", 0, "");
        cluster.expect_ctl(tool, "skip 1 --dir 1", 1, "does not wait");

        nodes[2].kill();
        cluster.expect_ctl(tool, "doctor --dir 1", 4, "Start node 3");
        cluster.expect_ctl(tool, "remove 3 --dir 1", 0, "removed");
        cluster.expect_progress(&mut nodes[..2]);
    }
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_diverged_state_is_named_and_repaired_by_the_other_version() {
    resync(Cluster::new);
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_diverged_database_is_named_and_repaired_by_the_other_version() {
    resync(Cluster::with_sqlite);
}

/// The majority has one node of each version, so their checksums must be equal.
fn resync(new_cluster: fn() -> Cluster) {
    for (tool, other) in BOTH_ORDERS {
        let mut cluster = new_cluster();
        let mut nodes = [(1, other), (2, tool), (3, tool)]
            .map(|(id, version)| cluster.start_initial(version, id, 3));
        cluster.expect_progress(&mut nodes);
        cluster.diverge(&mut nodes[0]);
        for node in [1, 3] {
            let status = format!("status --dir {node}");
            cluster.expect_ctl(tool, &status, 4, "node 3 has diverged");
        }
        cluster.expect_ctl(tool, "resync 3 --dir 1", 0, "diverged-3-1.backup");
        cluster.expect_progress(&mut nodes);
        nodes.iter_mut().for_each(expect_healthy);
    }
}

/// The migration step is finalized only if both versions compute the same hash for it.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_step_is_held_by_one_version_and_finalized_by_the_other() {
    for (holder, other) in BOTH_ORDERS {
        let mut cluster = Cluster::with_sqlite();
        let mut nodes =
            [(1, other), (2, holder)].map(|(id, version)| cluster.start_initial(version, id, 2));
        cluster.expect_progress(&mut nodes);
        for (id, version, role) in [(2, holder, "next hold"), (1, other, "next found")] {
            nodes[id - 1].kill();
            nodes[id - 1] = cluster.start_as(version, role, id, 2);
        }
        cluster.expect_progress(&mut nodes);
        cluster.expect_ctl(holder, "status --dir 1", 0, "An upgrade is held");
        cluster.expect_ctl(
            holder,
            "backup held --replace --dir 1",
            0,
            "needs version 2",
        );
        cluster.expect_ctl(holder, "finalize-upgrade --dir 1", 0, "is finalized");
        cluster.expect_progress(&mut nodes);
        wait::blocking("both nodes have run the step", || {
            let status = cluster.expect_ctl(holder, "status --json --dir 1", 0, "");
            let status: Value = serde_json::from_str(&status).unwrap();
            let version = |at: usize| &status["members"][at]["status"]["version"];
            (version(0) == 3 && version(1) == 3).then_some(())
        });
    }
}

/// The witness stores which server has dismissed it.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_witness_of_the_other_version_lets_only_one_server_recover() {
    for (servers, other) in BOTH_ORDERS {
        let mut cluster = Cluster::new();
        let mut nodes = [1, 2].map(|id| cluster.start_initial(servers, id, 2));
        cluster.expect_progress(&mut nodes);
        let _witness = cluster.witness_program(other, 1);
        cluster.expect_ctl(servers, "wait --dir 3", 0, "any one member can fail");
        cluster.expect_progress(&mut nodes);
        for node in &mut nodes {
            node.kill();
        }
        let recover = |id| format!("recover --accept-data-loss --dir {id}");
        cluster.expect_ctl(servers, &recover(1), 0, "the only member");
        cluster.expect_ctl(servers, &recover(2), 1, "already recovered on node 1");
        assert_ne!(ask(&mut cluster.start_initial(servers, 1, 1), "read"), 0);
    }
}
