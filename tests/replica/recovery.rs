//! Recovery from quorum loss: one surviving node becomes the only member.

use raftbare::replica::{Replica, ReplicaOptions, Start, Stored, StoredError};
use raftbare_tests::values::{at, config, id, ids, index, with_non_voters};

use crate::cluster::{Cluster, options};

/// Three nodes with 20 committed commands, and one more command that only node 1 has.
fn with_commands(options: &ReplicaOptions) -> Cluster {
    let mut cluster = Cluster::bootstrapped(3, options);
    for number in 0..20 {
        cluster.propose(1, &[number]);
        cluster.settle();
    }
    cluster.fire_timer(1);
    cluster.isolated.insert(1);
    cluster.propose(1, b"x");
    cluster.run(1);
    cluster.isolated.clear();
    cluster.in_flight.clear();
    cluster
}

/// The content of a node's store.
fn stored(cluster: &Cluster, node: u64) -> Stored<Vec<u8>> {
    cluster.members[&node].store.stored(index(0))
}

fn recover(cluster: &Cluster, node: u64, others: &[u64]) -> Result<Replica<Vec<u8>>, StoredError> {
    let stored = stored(cluster, node);
    Replica::recover(id(node), cluster.options.clone(), stored, &ids(others))
}

/// Stops all nodes, and recovers this node with `others` declared as lost.
fn recover_only(cluster: &mut Cluster, node: u64, others: &[u64]) {
    cluster.members.retain(|&id, _| id == node);
    cluster.in_flight.clear();
    cluster.crash(node);
    *cluster.replica(node) = recover(cluster, node, others).expect("all others are named");
    cluster.settle();
}

#[track_caller]
fn add(cluster: &mut Cluster, leader: u64, new: u64) {
    let ticket = cluster.replica(leader).add_member(id(new));
    assert!(ticket.is_ok(), "{ticket:?}");
    cluster.settle();
    cluster.fire_timer(leader);
    let config = cluster.replica(new).node().config();
    assert!(config.voters.contains(&id(new)) && !config.is_joint_consensus());
}

#[test]
fn all_other_members_must_be_named_and_nobody_else() {
    let mut cluster = with_commands(&options());
    cluster.propose_config(1, with_non_voters(&[1, 2, 3], &[4]));
    cluster.settle();
    let error = |others: &[u64]| recover(&cluster, 2, others).map(|_| ()).err();
    assert_eq!(error(&[]), Some(StoredError::MemberNotLost(id(1))));
    assert_eq!(error(&[1, 3]), Some(StoredError::MemberNotLost(id(4))));
    assert_eq!(error(&[1, 3, 4, 5]), Some(StoredError::NoMember(id(5))));
    assert_eq!(error(&[1, 2, 3, 4]), Some(StoredError::NoMember(id(2))));
    assert_eq!(error(&[4, 3, 1]), None);
}

/// The members of both halves of a joint configuration count.
#[test]
fn a_member_that_was_to_join_must_be_named_too() {
    let mut cluster = with_commands(&options());
    cluster.isolated.extend([2, 3]);
    let config = cluster.replica(1).node().config();
    let joint = config.to_joint_consensus(&[id(4)], &[id(2)]);
    cluster.propose_config(1, joint);
    cluster.run(1);
    let error = |others: &[u64]| recover(&cluster, 1, others).map(|_| ()).err();
    assert_eq!(error(&[2, 3]), Some(StoredError::MemberNotLost(id(4))));
    assert_eq!(error(&[3, 4]), Some(StoredError::MemberNotLost(id(2))));
    assert_eq!(error(&[2, 3, 4]), None);
}

#[test]
fn a_store_that_does_not_know_its_node_is_refused() {
    let empty = Replica::<Vec<u8>>::recover(id(1), options(), Stored::default(), &[]);
    assert_eq!(empty.map(|_| ()).err(), Some(StoredError::NoMember(id(1))));
}

#[test]
fn all_entries_of_the_log_become_committed() {
    for asynchronous in [false, true] {
        let mut options = options();
        options.node.asynchronous_storage = asynchronous;
        let mut cluster = with_commands(&options);
        recover_only(&mut cluster, 1, &[2, 3]);
        assert_eq!(*cluster.replica(1).node().config(), config(&[1]));
        assert_eq!(cluster.member(1).state.len(), 21);
        cluster.crash(1);
        cluster.fire_timer(1);
        assert_eq!(cluster.member(1).state.len(), 21);
        cluster.propose(1, b"y");
        cluster.settle();
        assert_eq!(cluster.member(1).state.last(), Some(&b"y".to_vec()));
    }
}

#[test]
fn recovery_changes_nothing_until_its_batch_is_stored() {
    let mut cluster = with_commands(&options());
    let mut replica = recover(&cluster, 1, &[2, 3]).expect("all others are named");
    let batch = replica.next_batch().expect("there is something to store");
    assert!(batch.hard_state().is_some() && batch.records().count() == 3);
    // The power fails before it is stored.
    cluster.crash(1);
    assert_eq!(*cluster.replica(1).node().config(), config(&[1, 2, 3]));
    assert!(recover(&cluster, 1, &[2, 3]).is_ok());
}

#[test]
fn last_position_identifies_the_most_up_to_date_survivor() {
    let mut cluster = with_commands(&options());
    assert_eq!(stored(&cluster, 1).last_position(), at(1, 23));
    assert_eq!(stored(&cluster, 2).last_position(), at(1, 22));
    // A later term is higher than a longer log.
    cluster.isolated.insert(1);
    cluster.elect(2);
    assert_eq!(stored(&cluster, 2).last_position(), at(2, 23));
    cluster.propose(2, b"y");
    cluster.settle();
    assert!(cluster.snapshot(2));
    assert_eq!(stored(&cluster, 2).last_position(), at(2, 24));
}

/// Entries that do not continue the snapshot are dropped in a restart.
#[test]
fn the_last_position_is_that_of_the_log_after_a_restart() {
    use crate::restarts::{snapshot, valid_records};
    for position in [at(1, 3), at(2, 3), at(2, 5), at(2, 9)] {
        let mut stored = Stored::<Vec<u8>>::default();
        stored.current_term = raftbare::Term::new(2);
        stored.snapshot = Some(snapshot(position));
        for record in &valid_records()[1..] {
            stored.push(record).expect("it fits");
        }
        let last = stored.last_position();
        let replica = Replica::restart(id(1), options(), stored, Start::Later).expect("it fits");
        assert_eq!(replica.node().log().last_position(), last);
    }
}

/// Against the advice: the shorter log is taken, and the node with the longer one comes back with its old store.
#[test]
fn a_survivor_that_rejoins_adopts_the_recovered_log() {
    let mut cluster = with_commands(&options());
    let survivor = cluster.members.remove(&1).expect("a member");
    recover_only(&mut cluster, 2, &[1, 3]);
    cluster.members.insert(1, survivor);
    cluster.crash(1);
    cluster.propose(2, b"y");
    add(&mut cluster, 2, 1);
    cluster.assert_equal_states();
    assert_eq!(cluster.member(1).state.len(), 21);
}

#[test]
fn a_cluster_is_rebuilt_after_losing_two_of_three_nodes() {
    let mut cluster = with_commands(&ReplicaOptions::default());
    let rows = cluster.member(1).store.rows.clone();
    let refused = [recover(&cluster, 1, &[2]), recover(&cluster, 1, &[2, 3, 4])];
    assert!(refused.iter().all(Result::is_err));
    assert_eq!(cluster.member(1).store.rows, rows);
    recover_only(&mut cluster, 1, &[2, 3]);
    for new in [4, 5] {
        cluster.add(new);
        add(&mut cluster, 1, new);
    }
    assert_eq!(*cluster.replica(1).node().config(), config(&[1, 4, 5]));
    cluster.assert_equal_states();
    assert_eq!(cluster.member(5).state.len(), 21);
    // The rebuilt cluster tolerates the loss of a node.
    cluster.isolated.insert(1);
    cluster.fire_timer(5);
    cluster.fire_timer(4);
    cluster.propose(4, b"y");
    cluster.settle();
    assert_eq!(cluster.member(4).state.len(), 22);
}
