//! Stable leadership, which replicas have by default.

use raftbare::replica::ReplicaOptions;

use crate::cluster::Cluster;

/// Returns a cluster in which node 1 led at first, and node 3 has often timed out while it was isolated.
fn after_flapping(options: &ReplicaOptions) -> Cluster<Vec<u8>> {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, options);
    for _ in 0..20 {
        cluster.isolated.insert(3);
        cluster.replica(3).handle_timeout();
        cluster.settle();
        cluster.isolated.clear();
        cluster.fire_timer(3);
        cluster.fire_timer(1);
    }
    cluster
}

#[test]
fn a_replica_has_stable_leadership_unless_it_is_switched_off() {
    let mut options = ReplicaOptions::default();
    options.node.stable_leadership = None;
    assert!(
        after_flapping(&options)
            .replica(1)
            .node()
            .current_term()
            .get()
            > 1
    );

    // The pre-votes of a node that was isolated do not disrupt the leader.
    let mut cluster = after_flapping(&ReplicaOptions::default());
    assert_eq!(cluster.replica(3).node().current_term().get(), 1);
    assert!(cluster.replica(1).node().role().is_leader());
    // An isolated leader steps down. Its read fails, while the outcome of its write stays open.
    cluster.replica(1).read().expect("it leads");
    cluster.propose(1, b"a");
    for _ in 0..10 {
        cluster.replica(1).handle_timeout();
        cluster.run(1);
        cluster.in_flight.clear();
    }
    assert!(!cluster.replica(1).node().role().is_leader());
    let events = cluster.take_events(1);
    assert!(
        events.iter().any(|event| event.contains("lost")),
        "{events:?}"
    );
    assert!(
        !events.iter().any(|event| event.contains("reject")),
        "{events:?}"
    );
}
