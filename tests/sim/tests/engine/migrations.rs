//! Versions that a runtime with a database finalizes. A node without step hashes behaves as version 0.1.4.

use raftbare::NodeId;
use raftbare::replica::Problem;
use raftbare_service::engine::{Finalization, Mismatch};

use crate::fleet::{Fleet, version};

/// Restarts a node with one step for each byte.
fn start(fleet: &mut Fleet, id: u64, steps: &[u8]) {
    fleet.start(id, version(steps.len() as u32));
    let hashes = steps.iter().map(|it| [*it; 4]).collect();
    fleet.node(id).engine.set_step_hashes(hashes);
}

fn at_version_one() -> Fleet {
    let mut fleet = Fleet::new([version(1); 3]);
    assert_eq!(fleet.write(1, 1, 0), Ok(1));
    fleet.settle();
    fleet
}

#[test]
fn a_leader_without_hashes_finalizes_nothing_for_members_that_have_them() {
    let mut fleet = at_version_one();
    fleet.start(1, version(2));
    fleet.start(2, version(2));
    start(&mut fleet, 3, b"ab");
    fleet.pass(3_000);
    for id in 2..=3 {
        let replica = fleet.node(id).engine.replica_mut();
        let _ = replica.transfer_leadership(NodeId::new(1));
    }
    fleet.pass(3_000);
    assert!(fleet.node(1).engine.replica().node().role().is_leader());
    assert_eq!(fleet.write(3, 1, 1), Ok(1));
    let node = NodeId::new(1);
    let compared = fleet.node(3).engine.compare_steps();
    assert_eq!(compared, (1, Some(Mismatch::NoHashes { node })));
}

#[test]
fn hashes_count_only_for_the_process_that_sent_them() {
    let mut fleet = at_version_one();
    (1..=3).for_each(|id| start(&mut fleet, id, b"abc"));
    fleet.pass(2_000);
    assert_eq!(fleet.node(1).engine.compare_steps(), (3, None));
    assert_eq!(fleet.problems(1), []);

    let node = NodeId::new(3);
    start(&mut fleet, 3, b"abx");
    fleet.pass(2_000);
    let differs = Mismatch::Differs { node, step: 3 };
    assert_eq!(fleet.node(1).engine.compare_steps(), (2, Some(differs)));

    fleet.start(3, version(3));
    fleet.pass(2_000);
    let compared = fleet.node(1).engine.compare_steps();
    assert_eq!(compared, (1, Some(Mismatch::NoHashes { node })));

    fleet.running.remove(&3);
    fleet.pass(3_000);
    assert_eq!(fleet.node(1).engine.compare_steps(), (0, None));
    let waits = Problem::NotUpgraded { node, version: 3 };
    assert_eq!(fleet.problems(1), [waits]);
}

/// Node 3 lacks the third step, so the leader would take commands all the time.
#[test]
fn no_command_comes_between_the_check_of_a_drained_leader_and_its_version() {
    let mut fleet = at_version_one();
    (1..=3).for_each(|id| start(&mut fleet, id, &b"abc"[..if id == 3 { 2 } else { 3 }]));
    fleet.pass(3_000);
    let id = (1..=3)
        .find(|id| fleet.node(*id).engine.is_drained())
        .unwrap();
    let write = |fleet: &mut Fleet| {
        let now_ms = fleet.now_ms;
        let request = fleet.node(id).engine.write(vec![1, 0], now_ms).unwrap();
        fleet.pass(10);
        request
    };
    fleet
        .node(id)
        .engine
        .set_finalization(Finalization::Blocked, true);
    let earlier = write(&mut fleet);
    assert!(!fleet.node(id).engine.is_drained());

    fleet
        .node(id)
        .engine
        .set_finalization(Finalization::Draining, false);
    let later: Vec<_> = (0..20).map(|_| write(&mut fleet)).collect();
    assert!(fleet.node(id).engine.is_drained());
    let now_ms = fleet.now_ms;
    fleet.node(id).engine.finalize(2, now_ms);
    fleet
        .node(id)
        .engine
        .set_finalization(Finalization::Idle, false);
    assert_eq!(fleet.answer(earlier), Ok(1));
    later
        .into_iter()
        .for_each(|it| assert_eq!(fleet.answer(it), Ok(2)));
}

/// Until it has accepted a snapshot, a new member knows its leader, but no members to ask.
#[test]
fn a_node_that_cannot_ask_its_leader_does_not_report_a_lack_of_donors() {
    let mut fleet = at_version_one();
    start(&mut fleet, 3, b"ab");
    fleet.pass(3_000);
    let applied = fleet.node(3).engine.applied();
    assert!(!fleet.node(3).engine.lacks_donor(applied));
    assert!(fleet.node(3).engine.lacks_donor(applied + 1));

    fleet.disks.remove(&3);
    start(&mut fleet, 3, b"ab");
    let newcomer = NodeId::new(3);
    for _ in 0..300 {
        let engine = &fleet.running[&3].engine;
        let is_admitted = |bytes: &[u8]| engine.replica().snapshot_in(bytes).is_none();
        fleet
            .wire
            .retain(|it| it.1 != newcomer || is_admitted(&it.2));
        fleet.pass(10);
    }
    let engine = &fleet.node(3).engine;
    assert!(engine.replica().node().leader_id().is_some());
    assert!(!engine.lacks_donor(applied));
}
