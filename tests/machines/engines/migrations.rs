//! Versions that a runtime with a database finalizes.

use raftbare::NodeId;
use raftbare::replica::Problem;
use raftbare_service::engine::{Finalization, Mismatch};

use crate::fleet::{Fleet, version};

/// Restarts a node with one step for each byte.
fn start(fleet: &mut Fleet, id: u64, steps: &[u8]) {
    fleet.deploy(id, version(steps.len() as u32));
    let hashes = steps.iter().map(|it| [*it; 4]).collect();
    fleet.engine(id).set_step_hashes(hashes);
}

fn at_version_one() -> Fleet {
    let mut fleet = Fleet::new([version(1); 3]);
    assert_eq!(fleet.write(1, 1, 0), Ok(1));
    fleet.settle();
    fleet
}

#[test]
fn hashes_count_only_for_the_process_that_sent_them() {
    let mut fleet = at_version_one();
    (1..=3).for_each(|id| start(&mut fleet, id, b"abc"));
    fleet.pass(2_000);
    assert_eq!(fleet.engine(1).compare_steps(), (3, None));
    assert_eq!(fleet.problems(1), []);

    let node = NodeId::new(3);
    start(&mut fleet, 3, b"abx");
    fleet.pass(2_000);
    let differs = Mismatch::Differs { node, step: 3 };
    assert_eq!(fleet.engine(1).compare_steps(), (2, Some(differs)));

    fleet.crash(3);
    fleet.pass(3_000);
    assert_eq!(fleet.engine(1).compare_steps(), (0, None));
    let waits = Problem::NotUpgraded { node, version: 3 };
    assert_eq!(fleet.problems(1), [waits]);
}

/// Node 3 lacks the third step, so the leader would take commands all the time.
#[test]
fn no_command_comes_between_the_check_of_a_drained_leader_and_its_version() {
    let mut fleet = at_version_one();
    (1..=3).for_each(|id| start(&mut fleet, id, &b"abc"[..if id == 3 { 2 } else { 3 }]));
    fleet.pass(3_000);
    let id = (1..=3).find(|id| fleet.engine(*id).is_drained()).unwrap();
    let write = |fleet: &mut Fleet| {
        let request = fleet.begin(id, 1, 0).unwrap();
        fleet.pass(10);
        request
    };
    fleet
        .engine(id)
        .set_finalization(Finalization::Blocked, true);
    let earlier = write(&mut fleet);
    assert!(!fleet.engine(id).is_drained());

    fleet
        .engine(id)
        .set_finalization(Finalization::Draining, false);
    let later: Vec<_> = (0..20).map(|_| write(&mut fleet)).collect();
    assert!(fleet.engine(id).is_drained());
    fleet.call(id, |it, now_ms| it.finalize(2, now_ms));
    fleet.engine(id).set_finalization(Finalization::Idle, false);
    assert_eq!(fleet.answer(id, earlier), Ok(1));
    later
        .into_iter()
        .for_each(|it| assert_eq!(fleet.answer(id, it), Ok(2)));
}

/// Until it has accepted a snapshot, a new member knows its leader, but no members to ask.
#[test]
fn a_node_that_cannot_ask_its_leader_does_not_report_a_lack_of_donors() {
    let mut fleet = at_version_one();
    (1..=2).for_each(|id| start(&mut fleet, id, b"a"));
    start(&mut fleet, 3, b"ab");
    fleet.pass(3_000);
    let applied = fleet.engine(3).applied();
    assert!(!fleet.engine(3).lacks_donor(applied));
    assert!(fleet.engine(3).lacks_donor(applied + 1));

    fleet.crash(3);
    fleet.hosts.remove(&3);
    start(&mut fleet, 3, b"ab");
    for _ in 0..300 {
        let mut packets = std::mem::take(&mut fleet.network.packets);
        let replica = fleet.engine(3).replica();
        packets.retain(|it| it.to != 3 || replica.snapshot_in(&it.bytes).is_none());
        fleet.network.packets = packets;
        fleet.pass(10);
    }
    let engine = fleet.engine(3);
    assert!(engine.replica().node().leader_id().is_some());
    assert!(!engine.lacks_donor(applied));
}
