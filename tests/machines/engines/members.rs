//! Changes of the members, asked for at any node.

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions};
use raftbare_service::engine::{
    Change, Error, Member, MemberState, NodeInfo, Refused, RequestId, member_entry,
    membership_in_log,
};

use crate::diary::{Cluster, node_info, three_nodes};

/// Starts a node with an empty store.
fn start(cluster: &mut Cluster, id: u64) {
    cluster.host(id).config.options.about = Some(node_info(id));
    cluster.start(id);
}

fn add(id: u64) -> Change {
    let NodeInfo { address, store } = node_info(id);
    Change::Add { id, address, store }
}

fn begin(cluster: &mut Cluster, at: u64, change: Change) -> RequestId {
    let id = cluster.call(at, |it, now_ms| it.change_members(change, now_ms));
    id.expect("there is room")
}

/// Asks node `at` for a change, and waits for its end.
fn change(cluster: &mut Cluster, at: u64, change: Change) -> Result<(), Error> {
    let id = begin(cluster, at, change);
    for _ in 0..200 {
        cluster.pass(50);
        if let Some(end) = cluster.answers.remove(&(at, id)) {
            return end.map(drop);
        }
    }
    panic!("no end: {}", cluster.engine(at).replica().node());
}

fn voters(cluster: &mut Cluster) -> Vec<u64> {
    let leader = cluster.leader().expect("somebody leads");
    let config = cluster.engine(leader).replica().node().config();
    config.voters.iter().map(|id| id.get()).collect()
}

#[test]
fn the_initial_nodes_record_all_stores_and_addresses_in_the_membership() {
    let mut cluster = three_nodes();
    cluster.pass(500);
    let stores = [1, 2, 3].map(|id| node_info(id).store);
    for id in 1..=3 {
        let membership = cluster.engine(id).replicated().membership().clone();
        let listed: Vec<_> = membership.members().iter().map(|it| it.store).collect();
        assert_eq!(listed, stores);
        assert!(stores.contains(&membership.cluster().expect("it has an identity")));
        let addresses = membership.members().iter().map(|it| &it.address);
        assert!(addresses.eq(["node-1", "node-2", "node-3"]));
    }
}

#[test]
fn a_node_is_added_at_any_member() {
    for at in 1..=3 {
        let mut cluster = three_nodes();
        start(&mut cluster, 4);
        let new = add(4);
        assert_eq!(change(&mut cluster, at, new.clone()), Ok(()));
        assert_eq!(voters(&mut cluster), [1, 2, 3, 4]);
        // The same again finds it done.
        assert_eq!(change(&mut cluster, 4, new), Ok(()));
        let membership = cluster.engine(4).replicated().membership();
        assert_eq!(
            membership.get(4).expect("it is listed").standing,
            MemberState::Member
        );
    }
}

#[test]
fn a_removal_wins_in_each_step_of_an_addition() {
    for delay_ms in (0..600).step_by(25) {
        let mut cluster = three_nodes();
        // Like a witness, it does not introduce itself. That would end the addition sooner.
        cluster.start(4);
        begin(&mut cluster, 2, add(4));
        cluster.pass(delay_ms);
        assert_eq!(change(&mut cluster, 3, Change::Remove(4)), Ok(()));
        cluster.pass(1_000);
        assert_eq!(voters(&mut cluster), [1, 2, 3], "{delay_ms}");
    }
}

#[test]
fn a_used_node_id_is_refused() {
    let mut cluster = three_nodes();
    cluster.pass(500);
    let other = Change::Add {
        id: 3,
        address: "elsewhere".into(),
        store: 5,
    };
    let refused = Err(Error::Refused(Refused::NumberUsed));
    assert_eq!(change(&mut cluster, 2, other.clone()), refused);
    assert_eq!(change(&mut cluster, 2, Change::Remove(3)), Ok(()));
    assert_eq!(change(&mut cluster, 2, other), refused);
    assert_eq!(change(&mut cluster, 2, add(3)), refused);
    assert_eq!(voters(&mut cluster), [1, 2]);
}

#[test]
fn a_silent_node_is_taken_out_again() {
    let mut cluster = three_nodes();
    let id = begin(&mut cluster, 1, add(4));
    cluster.pass(60_000);
    let refused = Err(Error::Refused(Refused::Silent));
    assert_eq!(cluster.answers.get(&(1, id)), Some(&refused));
    assert_eq!(voters(&mut cluster), [1, 2, 3]);
}

#[test]
fn a_change_continues_under_the_next_leader() {
    let mut cluster = three_nodes();
    start(&mut cluster, 4);
    let first = cluster.leader().expect("somebody leads");
    let at = first % 3 + 1;
    for steps in [1, 3, 5, 8, 13, 21, 120] {
        let id = begin(&mut cluster, at, add(4));
        cluster.pass(steps);
        cluster.restart(first);
        cluster.pass(5_000);
        assert_eq!(cluster.answers.remove(&(at, id)), Some(Ok(Vec::new())));
        assert_eq!(voters(&mut cluster), [1, 2, 3, 4]);
    }
}

#[test]
fn any_node_can_be_removed_but_not_the_last() {
    let mut cluster = three_nodes();
    for left in [2, 1] {
        // A leader hands over first.
        let leader = cluster.leader().expect("somebody leads");
        assert_eq!(change(&mut cluster, leader, Change::Remove(leader)), Ok(()));
        cluster.crash(leader);
        cluster.pass(2_000);
        assert_eq!(voters(&mut cluster).len(), left);
    }
    let last = voters(&mut cluster)[0];
    let refused = Err(Error::Refused(Refused::Impossible));
    assert_eq!(change(&mut cluster, last, Change::Remove(last)), refused);
}

#[test]
fn a_node_tells_its_new_address() {
    let mut cluster = three_nodes();
    cluster.pass(500);
    let node_info = cluster.host(2).config.options.about.as_mut();
    node_info.expect("it has an address").address = "new".into();
    cluster.restart(2);
    cluster.pass(2_000);
    let membership = cluster.engine(3).replicated().membership();
    assert_eq!(membership.get(2).expect("a member").address, "new");
}

/// Otherwise, a node that restarts with entries that get lost would refuse its own cluster.
#[test]
fn the_identity_of_a_cluster_comes_from_committed_entries_only() {
    let id = NodeId::new(1);
    let mut replica = Replica::<Vec<u8>>::start(id, ReplicaOptions::default());
    replica.create_cluster(&[id]);
    let member = Member {
        id: 1,
        address: "node-1".into(),
        store: 7,
        standing: MemberState::Member,
    };
    let entry = member_entry(member).expect("it can be written");
    assert!(replica.propose(entry).is_ok());
    let membership = membership_in_log(&replica, &[]);
    assert_eq!(membership.get(1).map(|it| it.store), Some(7));
    assert_eq!(membership.cluster(), None);
}
