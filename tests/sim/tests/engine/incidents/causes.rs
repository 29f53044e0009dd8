//! Each change of the leader gets one sentence, with the right cause.

use raftbare::NodeId;
use raftbare_service::engine::{Cause, Change, LeaderChange};
use raftbare_sim::service::cluster::Thread;

use super::cluster::{Cluster, servers, work};
use crate::seeds::seeds_or;

const CAUSES: [Cause; 10] = [
    Cause::Disk,
    Cause::Pause,
    Cause::Starvation,
    Cause::Busy,
    Cause::LinkBothWays,
    Cause::LinkOutgoing,
    Cause::LinkIncoming,
    Cause::Operator,
    Cause::Shutdown,
    Cause::Crash,
];

/// Lets the leader suffer for this time, and then repairs everything.
fn strike(cluster: &mut Cluster, cause: Cause, leader: u64, ms: u64) {
    let others: Vec<_> = (cluster.hosts.keys().copied())
        .filter(|id| *id != leader)
        .collect();
    let (outgoing, incoming) = (
        others.iter().map(|&id| (leader, id)),
        others.iter().map(|&id| (id, leader)),
    );
    let disk_ms = cluster.host(leader).config.disk_ms;
    match cause {
        Cause::Disk => cluster.host(leader).config.disk_ms = ms,
        Cause::Pause => cluster.process(leader).thread = Thread::Stopped,
        Cause::Starvation => {
            cluster.process(leader).thread = Thread::Queued(cluster.random.between(1, 4));
        }
        Cause::Busy => cluster.process(leader).thread = Thread::Busy,
        Cause::LinkBothWays => cluster.network.cuts.extend(outgoing.chain(incoming)),
        Cause::LinkOutgoing => cluster.network.cuts.extend(outgoing),
        Cause::LinkIncoming => cluster.network.cuts.extend(incoming),
        Cause::Operator => {
            let replica = cluster.engine(leader).replica_mut();
            replica.transfer_leadership(NodeId::new(others[0])).unwrap();
        }
        Cause::Shutdown => cluster.process(leader).shut_down(),
        _ => cluster.crash(leader),
    }
    work(cluster, ms);
    cluster.network.cuts.clear();
    cluster.host(leader).config.disk_ms = disk_ms;
    match &mut cluster.host(leader).process {
        Some(process) => process.thread = Thread::Runs,
        None => cluster.start(leader),
    }
}

/// Returns the sentences in the log of a node about the end of the leadership that it had in this term.
fn sentences(cluster: &mut Cluster, id: u64, term: u64) -> Vec<LeaderChange> {
    let log = cluster.host(id).leader_changes.iter().copied();
    let next = log.clone().map(|it| it.term).filter(|it| *it > term).min();
    log.filter(|it| Some(it.term) == next).collect()
}

/// Each cluster suffers all kinds in a row, so earlier incidents can mislead it. They last from 0.3 to 6 s.
#[test]
fn the_cause_is_never_wrong_and_known_in_95_of_100_incidents() {
    // For each cause: right, wrong, unknown, and incidents that the leader has survived.
    let mut table = [[0; 4]; CAUSES.len()];
    for seed in seeds_or(80..120) {
        let mut cluster = servers(seed, [3, 3, 5][seed as usize % 3]);
        for round in 0..CAUSES.len() {
            let kind = (round * [1, 3, 7, 9][seed as usize % 4] + seed as usize) % CAUSES.len();
            let (term, leader) = cluster
                .leadership()
                .expect("a repaired cluster has a leader");
            let ms = cluster.random.between(300, 6_000);
            strike(&mut cluster, CAUSES[kind], leader, ms);
            work(&mut cluster, 2_500);
            let other = leader % 3 + 1;
            let last = sentences(&mut cluster, other, term).pop();
            // A node that is shut down is gone before the sentence exists.
            for id in (1..=3).filter(|id| *id != leader || CAUSES[kind] != Cause::Shutdown) {
                assert_eq!(sentences(&mut cluster, id, term).pop(), last, "seed {seed}");
            }
            let column = match last.and_then(|it| it.cause) {
                _ if cluster.leadership() == Some((term, leader)) => 3,
                None | Some(Cause::Unknown) => 2,
                // That is true, but does not name the link.
                Some(Cause::NoMajority)
                    if matches!(CAUSES[kind], Cause::LinkIncoming | Cause::LinkBothWays) =>
                {
                    2
                }
                Some(cause) => usize::from(cause != CAUSES[kind]),
            };
            if column == 1 {
                println!("seed {seed}, {:?} for {ms} ms: {last:?}", CAUSES[kind]);
            }
            table[kind][column] += 1;
        }
    }
    println!("cause          right  wrong  unknown  leader stayed");
    for (cause, [right, wrong, unknown, stayed]) in CAUSES.iter().zip(table) {
        let cause = format!("{cause:?}");
        println!("{cause:<14} {right:>5} {wrong:>6} {unknown:>8} {stayed:>14}");
        assert!(right >= 3, "{cause}");
    }
    let [right, wrong, unknown] = [0, 1, 2].map(|it| table.iter().map(|row| row[it]).sum::<u32>());
    assert!(wrong == 0 && 100 * right >= 95 * (right + unknown));
}

#[test]
fn the_cause_of_a_leader_change_is_added_when_the_former_leader_returns() {
    let mut cluster = servers(1, 3);
    let founding = "node 1 leads in term 1: the cluster is new";
    assert_eq!(cluster.host(3).leader_changes[0].to_string(), founding);
    strike(&mut cluster, Cause::Pause, 1, 3_000);
    work(&mut cluster, 500);
    let [first, second] = sentences(&mut cluster, 3, 1)[..] else {
        panic!("{:?}", cluster.host(3).leader_changes);
    };
    let (leader, silence_ms, ms) = (first.leader, first.silence_ms.unwrap(), second.duration_ms);
    assert!((400..1_000).contains(&silence_ms) && (3_000..=3_050).contains(&ms));
    let start = format!(
        "node {leader} took over in term 2: nothing was heard from node 1 for {silence_ms} ms; node 1"
    );
    assert_eq!(
        [first, second].map(|it| it.to_string()),
        [
            format!("{start} has not said why, so the cause is unknown so far"),
            format!(
                "{start} stood still for {ms} ms, because its process or its machine was paused"
            ),
        ]
    );
    assert_eq!(sentences(&mut cluster, 1, 1), [second]);
}

/// With some seeds, the successor's vote request is the leader's first input after the handover has begun.
#[test]
fn a_leader_that_is_removed_hands_over_for_the_operator() {
    for seed in seeds_or(0..24) {
        let mut cluster = servers(seed, 3);
        let engine = cluster.engine(1);
        engine.change_members(Change::Remove(1), 1_000).unwrap();
        work(&mut cluster, 2_000);
        let causes = sentences(&mut cluster, 3, 1).into_iter().map(|it| it.cause);
        assert!(causes.eq([Some(Cause::Operator)]), "seed {seed}");
    }
}

#[test]
fn a_handover_that_has_failed_explains_no_later_change() {
    let mut cluster = servers(3, 3);
    cluster.network.cuts.insert((1, 2));
    strike(&mut cluster, Cause::Operator, 1, 600);
    work(&mut cluster, 2_500);
    assert_eq!(cluster.leadership(), Some((1, 1)));
    strike(&mut cluster, Cause::Crash, 1, 2_000);
    work(&mut cluster, 500);
    let causes = sentences(&mut cluster, 3, 1).into_iter().map(|it| it.cause);
    assert!(causes.eq([None, Some(Cause::Crash)]));
}

#[test]
fn a_handover_that_outlasts_its_timeout_is_still_the_cause() {
    let mut cluster = servers(6, 3);
    // The target must have the whole log before its disk gets slow.
    let has_all = |cluster: &mut Cluster| {
        let node = cluster.engine(1).replica().node();
        node.match_index(NodeId::new(2)) == Some(node.log().last_position().index)
    };
    while !has_all(&mut cluster) {
        work(&mut cluster, 1);
    }
    cluster.host(2).config.disk_ms = 700;
    let replica = cluster.engine(1).replica_mut();
    replica.transfer_leadership(NodeId::new(2)).unwrap();
    work(&mut cluster, 500);
    let node = cluster.engine(1).replica().node();
    assert!(node.role().is_leader() && node.transfer_target().is_none());
    work(&mut cluster, 5_000);
    let last = sentences(&mut cluster, 3, 1).pop().unwrap();
    assert_eq!(last.cause, Some(Cause::Operator));
}

#[test]
fn late_pulses_do_not_hide_the_direction_of_a_lost_link() {
    let mut cluster = servers(7, 3);
    cluster.network.cuts.extend([(2, 1), (3, 1)]);
    work(&mut cluster, 2_500);
    cluster.network.cuts.extend([(1, 2), (1, 3)]);
    work(&mut cluster, 335);
    cluster.network.cuts.retain(|it| it.0 != 1);
    work(&mut cluster, 3_000);
    let last = sentences(&mut cluster, 3, 1).pop().unwrap();
    assert_eq!(last.cause, Some(Cause::LinkIncoming));
}

#[test]
fn no_link_is_blamed_if_the_followers_stood_still() {
    for seed in seeds_or(0..3) {
        let mut cluster = servers(seed, 3);
        for (thread, ms) in [(Thread::Stopped, 4_000), (Thread::Runs, 10_000)] {
            (2..=3).for_each(|id| cluster.process(id).thread = thread);
            work(&mut cluster, ms);
        }
        let last = sentences(&mut cluster, 3, 1).pop().unwrap();
        assert_eq!(last.cause, Some(Cause::NoMajority), "seed {seed}");
    }
}

/// Pauses machines together with their clocks, and returns the cause of the end of term 1, if that term has ended. With
/// `reconnect_ms`, their packets are lost instead of queued, until that long after the pause.
fn cause_after_suspending(ids: &[u64], ms: u64, reconnect_ms: Option<u64>) -> Option<Cause> {
    let mut cluster = servers(ms, 3);
    work(&mut cluster, 1_500);
    for &id in ids {
        cluster.process(id).thread = Thread::Suspended;
        let links = (1..=3).flat_map(|other| [(id, other), (other, id)]);
        (cluster.network.cuts).extend(links.filter(|_| reconnect_ms.is_some()));
    }
    work(&mut cluster, ms);
    (1..=3).for_each(|id| cluster.process(id).thread = Thread::Runs);
    work(&mut cluster, reconnect_ms.unwrap_or(0));
    cluster.network.cuts.clear();
    work(&mut cluster, 5_000);
    let last = sentences(&mut cluster, 3, 1).pop()?;
    Some(last.cause.expect("the former leader has reported"))
}

#[test]
fn a_pause_that_stops_the_clock_is_not_a_lost_link() {
    for reconnect_ms in [None, Some(0), Some(700)] {
        for ms in (400..2_000).step_by(300) {
            let cause = cause_after_suspending(&[1], ms, reconnect_ms);
            assert!(
                matches!(cause, None | Some(Cause::Unknown)),
                "{ms} {reconnect_ms:?} {cause:?}"
            );
        }
        for ms in [3_500, 4_000, 5_000, 9_000] {
            let cause = cause_after_suspending(&[1], ms, reconnect_ms);
            assert_eq!(cause, Some(Cause::Pause), "{ms} {reconnect_ms:?}");
            let cause = cause_after_suspending(&[2, 3], ms, reconnect_ms);
            assert!(
                matches!(cause, Some(Cause::NoMajority | Cause::Unknown)),
                "{ms} {reconnect_ms:?} {cause:?}"
            );
        }
    }
}

#[test]
fn an_older_program_ignores_pulses_and_leaves_the_cause_unknown() {
    let mut cluster = servers(4, 3);
    cluster.process(1).control = None;
    work(&mut cluster, 6_000);
    assert_eq!(cluster.leadership(), Some((1, 1)));
    strike(&mut cluster, Cause::Pause, 1, 2_000);
    work(&mut cluster, 6_000);
    let causes = sentences(&mut cluster, 3, 1).into_iter().map(|it| it.cause);
    assert!(causes.eq([None]));
    assert_eq!([2, 3].map(|id| cluster.problems(id)), [[], []]);
}

#[test]
fn damaged_pulses_are_dropped() {
    let mut cluster = servers(5, 3);
    for len in 0..2_000 {
        let rest = (0..len % 40).map(|_| cluster.random.next_u64() as u8 | 0x80);
        let bytes: Vec<_> = [0x27, 0x40].into_iter().chain(rest).collect();
        cluster.send(2, 1, bytes);
        work(&mut cluster, 1);
    }
    assert_eq!(cluster.host(1).leader_changes.len(), 1);
    assert_eq!(cluster.problems(1), []);
}
