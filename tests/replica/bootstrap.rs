//! Bootstrapping a cluster from existing data.

use raftbare::replica::{NewSnapshot, Replica, ReplicaOptions, Stored, StoredError};
use raftbare::{LogIndex, LogPosition, NodeId};
use raftbare_tests::values::{id, ids, term};

use crate::checks::encode_state;
use crate::cluster::{Cluster, options};

const FIRST: LogIndex = LogIndex::new(1);

type Start = fn(&mut Cluster, u64, &[NodeId]);

fn imported() -> Vec<Vec<u8>> {
    vec![b"imported".to_vec(), b"rows".to_vec()]
}

fn in_memory(cluster: &mut Cluster, node: u64, voters: &[NodeId]) {
    let options = cluster.options.clone();
    let member = cluster.member(node);
    let mut first = NewSnapshot::for_new_cluster(voters);
    first.write(&encode_state(&imported()));
    member
        .store
        .local_snapshots
        .insert(first.position(), encode_state(&imported()));
    let stored = member.store.stored(LogIndex::ZERO);
    member.replica = Replica::bootstrap(id(node), options, stored, first).unwrap();
}

fn on_disk(cluster: &mut Cluster, node: u64, voters: &[NodeId]) {
    let options = cluster.options.clone();
    let member = cluster.member(node);
    member.state = imported();
    member.applied = FIRST;
    let stored = member.store.stored(FIRST);
    member.replica = Replica::bootstrap_on_disk(id(node), options, stored, voters).unwrap();
}

fn catch_up(cluster: &mut Cluster) {
    for _ in 0..4 {
        cluster.fire_timer(1);
        if cluster.replica(1).wants_copy() {
            assert!(cluster.snapshot(1));
        }
    }
}

/// Bootstraps the first `holders` voters with the data, and checks that all other nodes receive it.
/// With `restarts`, the holders restart before the first election.
fn assert_data_is_replicated(
    start: Start,
    options: &ReplicaOptions,
    voters: u64,
    holders: u64,
    restarts: bool,
) {
    let mut cluster = Cluster::new(voters + 1, options);
    for node in 1..=holders {
        start(&mut cluster, node, &Vec::from_iter((1..=voters).map(id)));
        cluster.run(node);
        assert_eq!(cluster.member(node).store.hard_state, (1, None));
        if restarts {
            cluster.restart(node);
        }
    }
    cluster.elect(1);
    let lacks_data = holders < voters;
    assert!(lacks_data || !cluster.replica(1).wants_copy());
    cluster.propose(1, b"a");
    catch_up(&mut cluster);
    cluster.replica(1).add_member(id(voters + 1)).unwrap();
    catch_up(&mut cluster);
    assert!(
        cluster
            .replica(1)
            .node()
            .config()
            .voters
            .contains(&id(voters + 1))
    );
    assert_eq!(cluster.member(1).state, [&b"imported"[..], b"rows", b"a"]);
    cluster.assert_equal_states();
}

#[test]
fn all_voters_and_later_members_get_the_data() {
    let mut options = options();
    // The whole log is retained, so a new member needs the snapshot only for the imported data.
    options.keep_bytes = 1 << 20;
    for start in [in_memory, on_disk] {
        for voters in 1..=5 {
            for holders in 1..=voters {
                for is_asynchronous in [false, true] {
                    options.node.asynchronous_storage = is_asynchronous;
                    assert_data_is_replicated(start, &options, voters, holders, false);
                    assert_data_is_replicated(start, &options, voters, holders, true);
                }
            }
        }
    }
}

/// In a shard split, the new group can ask a host for its vote before that host has applied the split.
#[test]
fn bootstrap_preserves_an_earlier_vote() {
    let voters = ids(&[1, 2, 3]);
    let mut cluster = Cluster::new(3, &options());
    on_disk(&mut cluster, 1, &voters);
    cluster.elect(1);
    let stored = cluster.member(2).store.stored::<Vec<u8>>(FIRST);
    assert_eq!(stored.last_position(), LogPosition::ZERO);
    on_disk(&mut cluster, 2, &voters);
    let node = cluster.replica(2).node();
    assert_eq!(
        (node.current_term(), node.voted_for()),
        (term(2), Some(id(1)))
    );
    cluster.propose(1, b"a");
    (0..4).for_each(|_| cluster.fire_timer(1));
    assert_eq!(cluster.member(2).state.len(), 3);
}

#[test]
fn bootstrap_refuses_a_used_store_a_non_voter_and_a_wrong_index() {
    let refusal = |stored: Stored<Vec<u8>>, voters: &[u64]| {
        Replica::bootstrap_on_disk(id(1), options(), stored, &ids(voters)).unwrap_err()
    };
    let empty = |applied| {
        let mut stored = Stored::default();
        stored.applied = LogIndex::new(applied);
        stored
    };
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(1, &options());
    assert_eq!(
        refusal(cluster.member(1).store.stored(FIRST), &[1]),
        StoredError::NotEmpty
    );
    assert_eq!(refusal(empty(1), &[2, 3]), StoredError::NotAVoter(id(1)));
    assert_eq!(refusal(empty(1), &[]), StoredError::NotAVoter(id(1)));
    assert!(matches!(
        refusal(empty(0), &[1]),
        StoredError::StateBehind { .. }
    ));
    // A member that has lost its log, but not its state.
    assert!(matches!(
        refusal(empty(2), &[1]),
        StoredError::AppliedAhead { .. }
    ));
}
