//! Maintenance: the consistency check, and the expiry of sessions and their answers.

use raftbare::NodeId;
use raftbare::replica::Problem;
use raftbare_service::engine::{
    Checksum, ClientWrite, ConsistencyCheck, Error, Fingerprint, SessionExpiry,
};
use raftbare_sim::service::cluster::bytes_of;

use crate::fleet::{Fleet, version};

fn leader_limits(fleet: &mut Fleet) -> &mut SessionExpiry {
    fleet
        .process(1)
        .control()
        .maintenance_mut()
        .session_expiry_mut()
}

fn check(fleet: &mut Fleet, index: u64, values: [u32; 3]) {
    for (id, value) in (1..).zip(values) {
        let node = fleet.process(id);
        let check = node.control.as_mut().unwrap().consistency_check_mut();
        check.record(&mut node.engine, Checksum { index, value });
        fleet.pass(3_000);
    }
}

#[test]
fn a_divergence_is_reported_with_its_index_range_until_it_ends() {
    let mut fleet = Fleet::new([0, 0, 1].map(version));
    fleet.pass(500);
    // The third node has another version, so its checksums do not count.
    check(&mut fleet, 10, [1, 1, 9]);
    check(&mut fleet, 20, [2, 3, 9]);
    check(&mut fleet, 30, [4, 5, 9]);
    for (id, other) in [(1, 2), (2, 1)] {
        assert_eq!(
            fleet.problems(id),
            [
                Problem::StatesDiffer {
                    node: NodeId::new(other),
                    after: 10,
                    at: 20
                },
                Problem::Troubled {
                    node: NodeId::new(id),
                    trouble: ConsistencyCheck::UNDECIDED
                }
            ]
        );
    }
    check(&mut fleet, 40, [6, 6, 9]);
    assert_eq!(fleet.problems(1), []);
}

/// Returns the check of node 1, which has the checksum 1 and the digest 1 at index 10. Nodes 2 and 3 have announced this checksum,
/// followed by these bytes, and whether node 1 differs from them.
fn after_announcements(checksum: u8, accuses: bool, digest: &[u8]) -> ConsistencyCheck {
    let mut fleet = Fleet::new([version(0); 3]);
    fleet.pass(500);
    let engine = &mut fleet.process(1).engine;
    let mut check = ConsistencyCheck::default();
    check.use_digests();
    let own = Fingerprint {
        checksum: Checksum {
            index: 10,
            value: 1,
        },
        digest: Some(1),
    };
    check.record(engine, own);
    let head = [0x27, 0x43, 0, 1, 10, 0, checksum, 0, 0, 10, 0];
    let verdict: &[u8] = if accuses { &[1, 10, 0] } else { &[0] };
    let announcement = [&head, verdict, &[0], digest].concat();
    for from in [2, 3] {
        check.on_packet(engine, NodeId::new(from), &announcement);
    }
    check
}

#[test]
fn only_a_digest_shows_a_difference_and_either_hash_shows_equality() {
    for (checksum, accuses, digest, equal_at, diverged_at) in [
        (2, false, &[0][..], 0, None),
        (1, false, &[0], 10, None),
        (2, false, &[1, 1], 10, None),
        (1, false, &[1, 2], 10, None),
        (2, false, &[1, 2], 0, Some(10)),
        (2, true, &[0], 0, Some(10)),
    ] {
        let check = after_announcements(checksum, accuses, digest);
        let found = (check.equal_at(NodeId::new(2)), check.diverged_at());
        assert_eq!(found, (equal_at, diverged_at), "{checksum} {digest:?}");
        let differs = checksum == 2 && digest == [1, 2];
        assert_eq!(check.problems().count(), if differs { 2 } else { 0 });
    }
}

fn write(fleet: &mut Fleet, session: u8, number: u64) -> Result<(), Error> {
    let write = ClientWrite {
        session: session.into(),
        number,
        open_from: number,
        command: vec![0, session],
    };
    let request = fleet.call(2, |it, now_ms| it.write_for_client(write, now_ms))?;
    fleet.answer(2, request).map(drop)
}

#[test]
fn the_oldest_answers_are_evicted_and_their_commands_are_not_applied_again() {
    let mut fleet = Fleet::new([version(0); 3]);
    leader_limits(&mut fleet).max_answer_bytes = 2;
    // As long as a client can be asking again, it keeps its answer.
    [1, 2, 1, 2]
        .into_iter()
        .for_each(|session| write(&mut fleet, session, 1).unwrap());
    fleet.pass(12_000);
    assert_eq!(write(&mut fleet, 2, 1), Ok(()));
    assert_eq!(write(&mut fleet, 1, 1), Err(Error::TimedOut));
    assert_eq!(write(&mut fleet, 1, 2), Ok(()));
    assert_eq!(fleet.settle(), [[1, 0], [2, 0], [1, 0]]);
}

#[test]
fn many_sessions_expire_early_once_all_members_can_read_that() {
    let mut fleet = Fleet::new([version(0); 3]);
    let expiry = leader_limits(&mut fleet);
    (expiry.max_sessions, expiry.idle_ms) = (5, 4_000);
    (0..10).for_each(|session| write(&mut fleet, session, 1).unwrap());
    let len = bytes_of(fleet.engine(1).replicated()).len();
    fleet.crash(3);
    fleet.pass(10_000);
    assert_eq!(bytes_of(fleet.engine(1).replicated()).len(), len);
    fleet.deploy(3, version(0));
    fleet.settle();
    assert_eq!(write(&mut fleet, 9, 2), Err(Error::UnknownSession));
}
