//! Servers whose stores were deleted while they run.

use raftbare::NodeId;
use raftbare_service::engine::Change;
use raftbare_sim::service::cluster::WITNESS;

use super::cluster::{Cluster, config, servers};

fn delete_stores(cluster: &mut Cluster, ids: &[u64]) {
    for &id in ids {
        cluster.host(id).config.lacks_store = true;
    }
    cluster.pass(500);
}

/// Returns whether a write at this node is acknowledged. A read must succeed in either case.
#[track_caller]
fn writes(cluster: &mut Cluster, id: u64) -> bool {
    let write = cluster.call(id, |it, now_ms| it.write_command(&(), now_ms));
    let read = cluster.call(id, raftbare_service::engine::Engine::read);
    cluster.pass(10_001);
    assert!(cluster.answers[&(id, read.unwrap())].is_ok());
    cluster.answers[&(id, write.unwrap())].is_ok()
}

#[track_caller]
fn change(cluster: &mut Cluster, change: Change) {
    let request = cluster.call(1, |it, now_ms| it.change_members(change, now_ms));
    cluster.pass(3_000);
    assert!(cluster.answers[&(1, request.unwrap())].is_ok());
}

#[test]
fn commands_need_a_majority_of_stores_wherever_they_are_sent() {
    for (size, deleted, expected) in [
        (1, &[1][..], false),
        (3, &[1], true),
        (3, &[1, 2], false),
        (3, &[2, 3], false),
        (4, &[3, 4], false),
        (5, &[1, 2], true),
    ] {
        let mut cluster = servers(1, size);
        delete_stores(&mut cluster, deleted);
        for id in [1, size] {
            assert_eq!(writes(&mut cluster, id), expected, "{deleted:?} of {size}");
            assert_eq!(cluster.problems(id).is_empty(), expected);
        }
        // A store can be moved back.
        cluster.host(deleted[0]).config.lacks_store = false;
        assert!(writes(&mut cluster, size));
    }
}

#[test]
fn neither_a_silent_server_nor_a_new_leader_brings_a_store_back() {
    let mut cluster = servers(1, 3);
    delete_stores(&mut cluster, &[1, 2]);
    cluster.crash(1);
    assert!(!writes(&mut cluster, 3));
}

#[test]
fn commands_resume_once_enough_voters_are_replaced() {
    let mut cluster = servers(1, 3);
    delete_stores(&mut cluster, &[2, 3]);
    change(&mut cluster, Change::Remove(2));
    assert!(!writes(&mut cluster, 1));
    cluster.start(4);
    let (id, address, store) = (4, "four".into(), 4);
    change(&mut cluster, Change::Add { id, address, store });
    assert!(writes(&mut cluster, 1));
}

#[test]
fn both_sets_of_a_joint_configuration_need_their_stores() {
    let mut cluster = servers(1, 3);
    delete_stores(&mut cluster, &[2]);
    let replica = cluster.engine(1).replica_mut();
    replica.remove_member(NodeId::new(3)).unwrap();
    assert!(replica.node().config().is_joint_consensus());
    assert!(!writes(&mut cluster, 1));
}

#[test]
fn a_witness_is_not_a_substitute_for_the_store_of_the_leader() {
    for (deleted, is_follower_up, expected) in [
        (&[1][..], true, false),
        (&[1], false, false),
        (&[2], true, true),
        (&[2], false, true),
        (&[1, 2], true, false),
    ] {
        let mut cluster = Cluster::new(1, config(400));
        cluster.config.has_witness = true;
        cluster.bootstrap(&[1, 2, WITNESS]);
        cluster.pass(1_000);
        delete_stores(&mut cluster, deleted);
        if !is_follower_up {
            cluster.crash(2);
            cluster.pass(1_000);
        }
        let case = format!("{deleted:?}, {is_follower_up}");
        assert_eq!(writes(&mut cluster, 1), expected, "{case}");
        if deleted == [1] && is_follower_up {
            let replica = cluster.engine(1).replica_mut();
            replica.transfer_leadership(NodeId::new(2)).unwrap();
            assert!(writes(&mut cluster, 1));
        }
    }
}
