//! A cluster of 0.1.4, whose databases have format 1. `add 0` adds 0 in that format and 1 in format 2, so a replay in the
//! wrong format changes the sum.

use raftbare_kit::wait;

use crate::sum::Cluster;
use crate::versions::Version::Today;

/// Node 3 lacks five `add 0`. Only node 1 has the last write.
const APART: &str = "0.1.4/clusters/sqlite-apart";
const APART_SUM: u64 = 150;
const APART_UNACKNOWLEDGED: u64 = 1_000;

#[test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
fn a_lagging_database_gets_the_old_results_from_the_longest_log() {
    upgrade_beside_node_3(1, 2);
}

#[test]
#[ignore = "needs the servers' binaries: run `cargo xtask released`"]
fn a_lagging_database_gets_the_old_results_without_the_longest_log() {
    upgrade_beside_node_3(2, 1);
}

/// Format 2 begins while the last node is still down.
fn upgrade_beside_node_3(first: usize, last: usize) {
    let mut cluster = Cluster::with_sqlite().with_files(APART, APART_SUM);
    let [mut lagging, first] = [3, first].map(|id| cluster.start_initial(Today, id, 3));
    cluster.settle(&mut lagging, APART_UNACKNOWLEDGED);
    wait::blocking("the database has format 2", || {
        cluster.has_format_2(&mut lagging).then_some(())
    });
    let last = cluster.start_initial(Today, last, 3);
    cluster.expect_no_divergence(&mut [lagging, first, last]);
}
