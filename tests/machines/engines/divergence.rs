//! A node that has diverged: the verdict, containment, quarantine and resyncs.

use raftbare::NodeId;
use raftbare::replica::{Problem, Trouble};
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::{Change, ConsistencyCheck, Error, Replicated, ResyncError};
use raftbare_sim::service::cluster::{Binary, bytes_of};

use crate::fleet::{FATAL, Fleet, POISON, version};

const PANICS: Binary = Binary {
    version: 0,
    oldest: 0,
    panics: true,
};

/// Three nodes with checksums and one command, led by node 1.
fn fleet(has_quarantine: bool) -> Fleet {
    let mut fleet = Fleet::new([version(0); 3]);
    fleet.write(1, 0, 0).unwrap();
    (fleet.config.has_checksums, fleet.config.has_quarantine) = (true, has_quarantine);
    for id in 1..=3 {
        fleet.host(id).config = fleet.config.clone();
        fleet.restart(id);
    }
    fleet.pass(5_000);
    lead(&mut fleet, 1);
    fleet
}

fn lead(fleet: &mut Fleet, id: u64) {
    let leader = fleet.leader().unwrap();
    if leader != id {
        fleet
            .engine(leader)
            .replica_mut()
            .transfer_leadership(NodeId::new(id))
            .unwrap();
    }
    fleet.pass(1_000);
}

fn state(fleet: &mut Fleet, id: u64) -> Vec<u8> {
    bytes_of(fleet.engine(id).replicated())
}

/// Gives each of these nodes its own result of a last command, also in its snapshot. No write follows.
fn diverge(fleet: &mut Fleet, ids: &[u64]) {
    fleet.write(1, 0, 1).unwrap();
    fleet.pass(500);
    for &id in ids {
        let (mut bytes, mut changed) = (state(fleet, id), Replicated::default());
        *bytes.last_mut().unwrap() = id as u8;
        changed.load(&bytes).unwrap();
        let node = fleet.process(id);
        node.copy.as_mut().unwrap().state.load(&bytes).unwrap();
        node.engine.continue_at(node.engine.applied(), changed);
        node.engine.save_soon();
    }
    fleet.pass(3_000);
}

fn named(fleet: &Fleet, by: u64, kind: Trouble) -> Vec<u64> {
    let node = |it| match it {
        Problem::Troubled { node, trouble } if trouble == kind => Some(node.get()),
        _ => None,
    };
    fleet.problems(by).into_iter().filter_map(node).collect()
}

#[track_caller]
fn assert_diverged(fleet: &Fleet, ids: &[u64]) {
    for (by, _) in fleet.processes() {
        assert_eq!(
            named(fleet, by, ConsistencyCheck::DIVERGED),
            ids,
            "at node {by}"
        );
    }
}

fn compact(fleet: &mut Fleet) {
    (0..70).for_each(|it| assert_eq!(fleet.write(1, 0, it), Ok(0)));
}

fn change(fleet: &mut Fleet, change: Change) {
    let request = fleet.call(1, |it, now_ms| it.change_members(change, now_ms));
    fleet.pass(8_000);
    assert_eq!(fleet.answers[&(1, request.unwrap())], Ok(Vec::new()));
}

fn remove(fleet: &mut Fleet, id: u64) {
    change(fleet, Change::Remove(id));
    fleet.crash(id);
}

fn resync(fleet: &mut Fleet, id: u64, from: Option<u64>) -> Result<(), ResyncError> {
    fleet.process(id).resync(from)?;
    fleet.pass(8_000);
    fleet.process(id).resync_result.unwrap()
}

#[test]
fn a_replacement_gets_the_state_of_the_former_majority() {
    let mut fleet = fleet(false);
    diverge(&mut fleet, &[1]);
    assert_diverged(&fleet, &[1]);
    compact(&mut fleet);
    remove(&mut fleet, 3);
    [1, 2].into_iter().for_each(|id| fleet.restart(id));
    fleet.pass(5_000);
    assert_diverged(&fleet, &[1]);
    assert_eq!(resync(&mut fleet, 2, None), Err(ResyncError::InMajority));
    lead(&mut fleet, 1);
    assert_eq!(fleet.leader(), Some(1));
    fleet.start(4);
    change(
        &mut fleet,
        Change::Add {
            id: 4,
            address: "four".into(),
            store: 4,
        },
    );
    assert_eq!(state(&mut fleet, 4), state(&mut fleet, 2));
    assert_diverged(&fleet, &[1]);
}

#[test]
fn a_node_that_has_missed_its_verdict_learns_it() {
    let mut fleet = fleet(false);
    diverge(&mut fleet, &[2]);
    remove(&mut fleet, 3);
    fleet.host(2).disk.diverged_at = None;
    fleet.restart(2);
    fleet.pass(3_000);
    assert_diverged(&fleet, &[2]);
}

#[test]
fn a_halted_node_adopts_the_state_of_the_majority() {
    for (odd, good) in [(1, 2), (2, 1)] {
        let mut fleet = fleet(false);
        diverge(&mut fleet, &[odd]);
        fleet.deploy(3, PANICS);
        fleet.write(1, POISON, 2).unwrap();
        fleet.pass(5_000);
        assert_eq!(state(&mut fleet, 3), state(&mut fleet, good));
    }
}

#[test]
fn a_quarantined_node_votes_and_hands_over() {
    let mut fleet = fleet(true);
    diverge(&mut fleet, &[1]);
    assert_eq!(named(&fleet, 1, ConsistencyCheck::QUARANTINED), [1]);
    assert_ne!(fleet.leader(), Some(1));
    // Only node 1 can win the next election.
    fleet.crash(2);
    fleet.write(3, 0, 2).unwrap();
    fleet.crash(3);
    fleet.start(2);
    fleet.pass(8_000);
    assert_eq!(fleet.leader(), Some(2));
    assert_eq!(fleet.write(2, 0, 3), Ok(0));
    assert_eq!(resync(&mut fleet, 1, None), Ok(()));
    assert_diverged(&fleet, &[]);
    fleet.settle();
}

#[test]
fn a_crash_during_a_resync_leaves_the_new_state_or_the_verdict() {
    let mut outcomes = [0, 0];
    for ms in (0..400).step_by(19) {
        let mut fleet = fleet(false);
        diverge(&mut fleet, &[2]);
        let old = state(&mut fleet, 2);
        fleet.process(2).resync(None).unwrap();
        assert_eq!(fleet.process(2).resync(None), Err(ResyncError::Running));
        fleet.pass(ms);
        let is_done = fleet.process(2).resync_result.is_some();
        fleet.restart(2);
        let has_verdict = fleet.process(2).has_diverged();
        fleet.pass(3_000);
        if state(&mut fleet, 2) != state(&mut fleet, 1) {
            assert!(has_verdict && !is_done, "{ms}");
            assert_eq!(resync(&mut fleet, 2, None), Ok(()));
        }
        outcomes[usize::from(is_done)] += 1;
        assert_eq!(fleet.settle(), [[0, 0], [1, 0]]);
        assert_eq!(fleet.host(2).disk.set_aside[0], old);
        (1..=3).for_each(|id| assert_eq!(fleet.problems(id), []));
    }
    assert!(!outcomes.contains(&0), "{outcomes:?}");
}

#[test]
fn a_rebuild_during_a_resync_does_not_bring_the_old_state_back() {
    for ms in (0..60).chain((60..400).step_by(19)) {
        let mut fleet = fleet(false);
        diverge(&mut fleet, &[2]);
        fleet.process(2).resync(None).unwrap();
        fleet.pass(ms);
        fleet.write(1, FATAL, 9).unwrap_err();
        fleet.pass(5_000);
        if fleet.process(2).resync_result != Some(Ok(())) {
            assert_eq!(resync(&mut fleet, 2, None), Ok(()), "{ms}");
        }
        assert_eq!(state(&mut fleet, 2), state(&mut fleet, 1), "{ms}");
    }
}

#[test]
fn without_a_majority_the_operator_names_the_donor() {
    let mut fleet = fleet(true);
    diverge(&mut fleet, &[2]);
    assert_eq!(resync(&mut fleet, 1, Some(3)), Err(ResyncError::InMajority));
    diverge(&mut fleet, &[3]);
    assert_diverged(&fleet, &[]);
    (1..=3).for_each(|id| assert_eq!(named(&fleet, id, ConsistencyCheck::UNDECIDED), [id]));
    assert_eq!(resync(&mut fleet, 2, None), Err(ResyncError::NoMajority));
    assert_eq!(resync(&mut fleet, 2, Some(7)), Err(ResyncError::BadDonor));
    assert_eq!(resync(&mut fleet, 2, Some(3)), Ok(()));
    assert_diverged(&fleet, &[1]);
    assert_eq!(resync(&mut fleet, 1, None), Ok(()));
    assert_eq!(fleet.settle(), [[0, 0], [1, 0], [1, 3]]);
}

#[test]
fn of_two_servers_neither_has_diverged() {
    let mut fleet = fleet(true);
    remove(&mut fleet, 3);
    diverge(&mut fleet, &[2]);
    assert_diverged(&fleet, &[]);
    assert_eq!(named(&fleet, 1, ConsistencyCheck::UNDECIDED), [1]);
}

#[test]
fn a_diverged_last_copy_is_replicated_only_on_request() {
    let mut fleet = fleet(false);
    diverge(&mut fleet, &[1]);
    assert_eq!(resync(&mut fleet, 1, Some(1)), Err(ResyncError::BadDonor));
    fleet.crash(2);
    compact(&mut fleet);
    fleet.crash(3);
    fleet.start(2);
    fleet.pass(5_000);
    assert_eq!(resync(&mut fleet, 1, None), Err(ResyncError::NoDonor));
    assert!(fleet.engine(2).applied() < fleet.engine(1).applied());
    assert_eq!(named(&fleet, 1, ConsistencyCheck::WITHHOLDS), [1]);
    assert_eq!(resync(&mut fleet, 1, Some(1)), Ok(()));
    assert_eq!(fleet.settle()[1], [1, 1]);
    assert_diverged(&fleet, &[]);
}

#[test]
fn the_verdict_ends_with_the_last_other_voter() {
    let mut fleet = fleet(false);
    diverge(&mut fleet, &[1]);
    remove(&mut fleet, 3);
    remove(&mut fleet, 2);
    assert_diverged(&fleet, &[]);
}

#[test]
fn a_resync_needs_a_donor_that_is_past_the_divergence() {
    let mut fleet = fleet(false);
    // As while all nodes replay their logs.
    let index = fleet.engine(3).applied() + 5;
    fleet.host(3).disk.diverged_at = Some(index);
    fleet.restart(3);
    fleet.pass(1_000);
    assert_eq!(resync(&mut fleet, 3, None), Err(ResyncError::NoDonor));
}

/// Node 2 diverges while node 3 is down, and `copy` gives that state to node 1.
fn assert_copy_outvotes_nobody(prepare: fn(&mut Fleet), copy: fn(&mut Fleet)) {
    let mut fleet = fleet(false);
    prepare(&mut fleet);
    lead(&mut fleet, 2);
    fleet.crash(3);
    diverge(&mut fleet, &[2]);
    copy(&mut fleet);
    fleet.pass(5_000);
    assert_eq!(state(&mut fleet, 1), state(&mut fleet, 2));
    fleet.restart(1);
    fleet.start(3);
    fleet.pass(8_000);
    assert_ne!(state(&mut fleet, 3), state(&mut fleet, 2));
    assert_diverged(&fleet, &[]);
    (1..=3).for_each(|id| assert_eq!(named(&fleet, id, ConsistencyCheck::UNDECIDED), [id]));
    assert_eq!(resync(&mut fleet, 3, None), Err(ResyncError::NoMajority));

    assert_eq!(resync(&mut fleet, 2, Some(3)), Ok(()));
    assert_diverged(&fleet, &[1]);
    assert_eq!(resync(&mut fleet, 1, None), Ok(()));
    fleet.settle();
    // The copies are confirmed, so they count again.
    diverge(&mut fleet, &[3]);
    assert_diverged(&fleet, &[3]);
}

#[test]
fn a_resync_from_an_unnoticed_divergence_outvotes_nobody() {
    assert_copy_outvotes_nobody(
        |fleet| diverge(fleet, &[1]),
        |fleet| assert_eq!(resync(fleet, 1, None), Ok(())),
    );
}

#[test]
fn an_adopted_divergence_outvotes_nobody() {
    assert_copy_outvotes_nobody(
        |_| (),
        |fleet| {
            // The restart makes node 1 forget the difference, and it halts before the next checksum.
            fleet.deploy(1, PANICS);
            fleet.write(2, POISON, 2).unwrap();
        },
    );
}

#[test]
fn a_halted_node_keeps_a_state_that_differs_from_the_donor() {
    let mut fleet = fleet(false);
    fleet.deploy(2, PANICS);
    fleet.pass(3_000);
    fleet.crash(3);
    diverge(&mut fleet, &[1]);
    assert_eq!(resync(&mut fleet, 1, None), Err(ResyncError::NoMajority));
    fleet.write(1, POISON, 2).unwrap();
    fleet.pass(8_000);
    assert_eq!(named(&fleet, 2, ConsistencyCheck::KEEPS_STATE), [2]);
    assert_eq!(fleet.adoptions, 0);
    fleet.start(3);
    fleet.pass(8_000);
    assert_eq!(state(&mut fleet, 2), state(&mut fleet, 3));
}

#[test]
fn a_quarantined_node_is_not_a_source_of_results_or_states() {
    let mut fleet = fleet(true);
    fleet.deploy(2, PANICS);
    fleet.pass(3_000);
    diverge(&mut fleet, &[1]);
    fleet.crash(3);
    fleet.pass(3_000);
    assert_eq!(fleet.write(2, POISON, 2), Err(Error::TimedOut));
    assert_eq!(fleet.leader(), Some(1));
    assert_eq!(resync(&mut fleet, 2, Some(1)), Err(ResyncError::Halted));
}

#[test]
fn a_snapshot_of_an_unnoticed_divergence_outvotes_nobody() {
    let mut fleet = fleet(true);
    fleet.crash(2);
    diverge(&mut fleet, &[1]);
    compact(&mut fleet);
    fleet.crash(3);
    fleet.start(2);
    fleet.pass(8_000);
    assert_eq!(state(&mut fleet, 2), state(&mut fleet, 1));
    fleet.start(3);
    fleet.pass(8_000);
    assert_diverged(&fleet, &[]);
    assert_eq!(named(&fleet, 3, ConsistencyCheck::UNDECIDED), [3]);
}

#[test]
fn of_two_servers_the_halted_one_resyncs_only_on_request() {
    let mut fleet = fleet(false);
    remove(&mut fleet, 3);
    fleet.deploy(2, PANICS);
    fleet.write(1, POISON, 2).unwrap();
    fleet.pass(8_000);
    assert_eq!(named(&fleet, 2, ConsistencyCheck::KEEPS_STATE), [2]);
    assert_eq!(resync(&mut fleet, 2, None), Err(ResyncError::Halted));
    assert_eq!(resync(&mut fleet, 2, Some(2)), Err(ResyncError::Halted));

    fleet.process(2).resync(Some(1)).unwrap();
    fleet.crash(1);
    fleet.pass(8_000);
    let result = fleet.process(2).resync_result;
    assert_eq!(result, Some(Err(ResyncError::NoDonor)));
    fleet.start(1);
    fleet.pass(8_000);
    assert_eq!(fleet.adoptions, 0);

    assert_eq!(resync(&mut fleet, 2, Some(1)), Ok(()));
    assert_eq!(state(&mut fleet, 2), state(&mut fleet, 1));
    assert_eq!(fleet.problems(2), []);
}
