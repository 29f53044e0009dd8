//! The scenarios that give a store each kind of batch. They are short, because each is repeated for each of its writes.

use core::fmt::Display;

use raftbare::replica::Payload;

use super::cluster::{CALL_ENTRIES, Cluster, Outcome, SECOND, TESTED, THIRD};

pub(super) struct Scenario<S, P, E> {
    /// The beginning of the names of its stores.
    pub(super) name: &'static str,
    pub(super) play: fn(&mut Cluster<'_, '_, '_, S, P, E>) -> Outcome,
}

/// The simplest scenario comes first.
pub(super) fn all<S, P: Payload, E: Display>() -> [Scenario<S, P, E>; 7] {
    [
        Scenario {
            name: "appends",
            play: appends,
        },
        Scenario {
            name: "votes",
            play: votes,
        },
        Scenario {
            name: "truncation",
            play: truncation,
        },
        Scenario {
            name: "own-snapshots",
            play: own_snapshots,
        },
        Scenario {
            name: "received-snapshot",
            play: received_snapshot,
        },
        Scenario {
            name: "conflicting-snapshot",
            play: conflicting_snapshot,
        },
        Scenario {
            name: "interrupted-snapshot",
            play: interrupted_snapshot,
        },
    ]
}

/// Single entries, and several in one batch. The indexes pass 10, where keys that are sorted as text go wrong.
fn appends<S, P: Payload, E: Display>(cluster: &mut Cluster<'_, '_, '_, S, P, E>) -> Outcome {
    cluster.bootstrap(SECOND)?;
    cluster.replicate(SECOND, 1)?;
    cluster.replicate(SECOND, 2 * CALL_ENTRIES)?;
    cluster.catch_up(SECOND)
}

/// A new term without a vote, a vote without a new term, and both at once.
fn votes<S, P: Payload, E: Display>(cluster: &mut Cluster<'_, '_, '_, S, P, E>) -> Outcome {
    cluster.bootstrap(SECOND)?;
    // The third node misses an entry, and deposes the leader with its higher term.
    cluster.isolated = Some(THIRD);
    cluster.replicate(SECOND, 1)?;
    cluster.time_out(THIRD)?;
    cluster.isolated = None;
    cluster.time_out(SECOND)?;
    // Both campaign in the next term. The tested node refuses the shorter log, and then votes for the longer log.
    cluster.isolated = Some(SECOND);
    cluster.time_out(THIRD)?;
    cluster.isolated = None;
    cluster.time_out(SECOND)?;
    cluster.elect(TESTED)
}

/// A new leader replaces the second half of a batch by fewer entries.
fn truncation<S, P: Payload, E: Display>(cluster: &mut Cluster<'_, '_, '_, S, P, E>) -> Outcome {
    cluster.bootstrap(TESTED)?;
    cluster.propose(TESTED, 2 * CALL_ENTRIES)?;
    cluster.exchange()?;
    cluster.isolated = Some(TESTED);
    cluster.elect(SECOND)?;
    cluster.replicate(SECOND, 1)?;
    cluster.isolated = None;
    cluster.catch_up(SECOND)?;
    cluster.replicate(SECOND, 1)
}

/// One snapshot with entries after it, a vote that must not forget that snapshot, and one snapshot of the whole log.
fn own_snapshots<S, P: Payload, E: Display>(cluster: &mut Cluster<'_, '_, '_, S, P, E>) -> Outcome {
    cluster.bootstrap(SECOND)?;
    cluster.replicate(SECOND, 2)?;
    // A follower applies these entries only after the next message.
    cluster.replicate(SECOND, 2)?;
    cluster.take_snapshot(TESTED)?;
    cluster.elect(THIRD)?;
    cluster.catch_up(THIRD)?;
    cluster.take_snapshot(TESTED)?;
    cluster.replicate(THIRD, 1)
}

/// The leader's snapshot replaces the node's own. The indexes then pass 256, where little-endian keys go wrong.
fn received_snapshot<S, P: Payload, E: Display>(
    cluster: &mut Cluster<'_, '_, '_, S, P, E>,
) -> Outcome {
    cluster.bootstrap(SECOND)?;
    cluster.catch_up(SECOND)?;
    cluster.take_snapshot(TESTED)?;
    cluster.replicate(SECOND, 1)?;
    cluster.isolated = Some(TESTED);
    cluster.replicate(SECOND, 250)?;
    cluster.take_snapshot(SECOND)?;
    cluster.isolated = None;
    cluster.catch_up(SECOND)?;
    cluster.replicate(SECOND, CALL_ENTRIES)
}

/// The leader's snapshot ends in the middle of entries that were never committed. Those after the snapshot must go too.
fn conflicting_snapshot<S, P: Payload, E: Display>(
    cluster: &mut Cluster<'_, '_, '_, S, P, E>,
) -> Outcome {
    cluster.bootstrap(TESTED)?;
    cluster.isolated = Some(TESTED);
    cluster.replicate(TESTED, 6)?;
    cluster.elect(SECOND)?;
    cluster.replicate(SECOND, 1)?;
    cluster.take_snapshot(SECOND)?;
    cluster.isolated = None;
    cluster.catch_up(SECOND)?;
    cluster.replicate(SECOND, 1)
}

/// A transfer ends before its last chunk, and the next leader sends another snapshot.
fn interrupted_snapshot<S, P: Payload, E: Display>(
    cluster: &mut Cluster<'_, '_, '_, S, P, E>,
) -> Outcome {
    cluster.bootstrap(SECOND)?;
    cluster.isolated = Some(TESTED);
    cluster.replicate(SECOND, 1)?;
    cluster.take_snapshot(SECOND)?;
    cluster.isolated = None;
    cluster.replica(SECOND).handle_timeout();
    while cluster.exchange()? {
        // More bytes than the next snapshot has.
        let incoming = cluster.replica(TESTED).incoming_snapshot();
        if incoming.is_some_and(|(_, received)| received > 30) {
            cluster.isolated = Some(TESTED);
        }
    }
    cluster.isolated = Some(SECOND);
    cluster.elect(THIRD)?;
    cluster.isolated = Some(TESTED);
    cluster.replicate(THIRD, 20)?;
    cluster.take_snapshot(THIRD)?;
    cluster.isolated = None;
    cluster.catch_up(THIRD)
}
