//! Leaders that are removed: they hand over, and take no more commands.

use raftbare::replica::{Refusal, ReplicaOptions};
use raftbare_tests::values::{config, id, joint};

use crate::cluster::{Cluster, options};

#[test]
fn the_leader_hands_over_before_it_is_removed() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    // Node 3 has the longer log.
    cluster.isolated.insert(2);
    cluster.propose(1, b"a");
    cluster.settle();
    let handed_over = Err(Refusal::Transferring(id(3)));
    assert_eq!(cluster.replica(1).remove_member(id(1)), handed_over);
    assert_eq!(cluster.replica(1).remove_member(id(1)), handed_over);
    assert_eq!(cluster.replica(1).remove_member(id(2)), handed_over);
    cluster.isolated.clear();
    cluster.settle();
    assert!(cluster.replica(3).node().role().is_leader());
    assert!(cluster.replica(3).remove_member(id(1)).is_ok());
    cluster.settle();
    assert_eq!(*cluster.replica(3).node().config(), config(&[2, 3]));
}

#[test]
fn the_last_voter_cannot_be_removed() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(1, &options());
    let refused = cluster.replica(1).remove_member(id(1));
    assert_eq!(refused, Err(Refusal::Config));
}

/// Delivers step by step until node 1 has proposed the final configuration that lacks it.
fn leaving(options: &ReplicaOptions) -> Cluster {
    let mut cluster = Cluster::bootstrapped(3, options);
    cluster.propose_config(1, joint(&[1, 2, 3], &[2, 3]));
    cluster.propose(1, b"a"); // in joint consensus commands are taken
    while cluster.replica(1).node().config().is_joint_consensus() {
        cluster.run(1);
        cluster.deliver();
        (2..=3).for_each(|node| drop(cluster.run(node)));
        cluster.deliver();
    }
    cluster
}

#[test]
fn a_removed_leader_takes_no_commands() {
    let mut cluster = leaving(&options());
    assert!(cluster.replica(1).node().role().is_leader());
    let refused = cluster.replica(1).propose(b"b".to_vec());
    let reason = refused.map_err(|refused| refused.reason);
    assert_eq!(reason, Err(Refusal::ChangeInProgress));
    let refused = cluster.replica(1).add_member(id(4));
    assert_eq!(refused, Err(Refusal::ChangeInProgress));
    cluster.settle();
    // The command that the leader accepted earlier is still committed.
    assert!(
        cluster
            .take_events(1)
            .contains(&"apply 1/4 a for its client".to_owned())
    );
}

#[test]
fn a_removed_leader_tells_the_voter_with_its_whole_log_to_campaign() {
    for asynchronous in [false, true] {
        let mut options = options();
        options.node.asynchronous_storage = asynchronous;
        let mut cluster = leaving(&options);
        cluster.settle();
        // No timer has run out.
        let leaders = [1, 2, 3].map(|node| cluster.replica(node).node().role().is_leader());
        assert_eq!(
            leaders.iter().filter(|&&leads| leads).count(),
            1,
            "{leaders:?}"
        );
        assert!(!leaders[0]);
    }
}

#[test]
fn only_a_voter_is_told_to_campaign() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    let mut config = joint(&[1, 2, 3], &[2]);
    config.non_voters.insert(id(3));
    assert_eq!(
        cluster.replica(1).propose_config(config),
        Err(Refusal::Config)
    );
    cluster.propose_config(1, joint(&[1, 2, 3], &[2]));
    cluster.settle();
    assert!(cluster.replica(2).node().role().is_leader());
}

#[test]
fn the_ticket_of_propose_config_ends_with_the_joint_configuration() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    cluster.propose_config(1, joint(&[1, 2, 3], &[1, 2]));
    cluster.settle();
    let events = [
        "config 1/3 {1,2,3}->{1,2} for its client",
        "config 1/4 {1,2}",
    ];
    assert_eq!(cluster.take_events(1), events);
}
