//! The scenarios that give a store each kind of batch.
//!
//! Scripts reach the rare cases. They are short, because each is repeated for each of its writes. Random steps add long histories,
//! and other orders of the same events.

use core::fmt::Display;

use raftbare::replica::Payload;

use super::cluster::{CALL_ENTRIES, CHUNK_BYTES, Cluster, NODES, Outcome, SECOND, TESTED, THIRD};
use crate::random::Random;

pub(super) struct Scenario<S, P, E> {
    /// The beginning of the names of its stores.
    pub(super) name: &'static str,
    pub(super) play: fn(&mut Cluster<'_, '_, '_, S, P, E>) -> Outcome,
}

/// The simplest scenario comes first.
pub(super) fn all<S, P: Payload, E: Display>() -> [Scenario<S, P, E>; 12] {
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
            name: "seal",
            play: seal,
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
        Scenario {
            name: "own-after-interrupted-snapshot",
            play: own_after_interrupted_snapshot,
        },
        Scenario {
            name: "busy-own-snapshots",
            play: busy_own_snapshots,
        },
        Scenario {
            name: "vote-beside-middle-chunk",
            play: |cluster| vote_beside_chunk(cluster, CHUNK_BYTES as u64),
        },
        Scenario {
            name: "vote-beside-last-chunk",
            play: |cluster| vote_beside_chunk(cluster, 2 * CHUNK_BYTES as u64),
        },
    ]
}

/// The further scenario for a state on disk.
pub(super) fn on_disk<S, P: Payload, E: Display>() -> Scenario<S, P, E> {
    Scenario {
        name: "copies",
        play: copies,
    }
}

/// A follower needs a copy at the position of the marker. Another marker replaces that copy, and the next copy is newer than it.
fn copies<S, P: Payload, E: Display>(cluster: &mut Cluster<'_, '_, '_, S, P, E>) -> Outcome {
    cluster.bootstrap(TESTED)?;
    for after_marker in [0, 1] {
        cluster.isolated = Some(THIRD);
        cluster.replicate(TESTED, 1)?;
        cluster.compact(TESTED)?;
        cluster.replicate(TESTED, after_marker)?;
        cluster.isolated = None;
        cluster.elect(TESTED)?;
        cluster.catch_up(TESTED)?;
    }
    Ok(())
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
    cluster.elect(TESTED)?;
    // A term that needs more than one byte.
    cluster.isolated = Some(THIRD);
    for _ in 0..300 {
        cluster.time_out(THIRD)?;
    }
    cluster.isolated = None;
    cluster.time_out(THIRD)
}

/// A vote of 64 bits: the tested node has a cluster of its own, and seals itself when it hears the leader of the others.
fn seal<S, P: Payload, E: Display>(cluster: &mut Cluster<'_, '_, '_, S, P, E>) -> Outcome {
    cluster.isolated = Some(TESTED);
    cluster.replica(TESTED).create_cluster(&[TESTED]);
    cluster.bootstrap(SECOND)?;
    cluster.isolated = None;
    cluster.time_out(SECOND)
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
    cluster.compact(TESTED)?;
    cluster.elect(THIRD)?;
    cluster.catch_up(THIRD)?;
    cluster.compact(TESTED)?;
    cluster.replicate(THIRD, 1)
}

/// The leader's snapshot replaces the node's own. The indexes then pass 256, where little-endian keys go wrong.
fn received_snapshot<S, P: Payload, E: Display>(
    cluster: &mut Cluster<'_, '_, '_, S, P, E>,
) -> Outcome {
    cluster.bootstrap(SECOND)?;
    cluster.catch_up(SECOND)?;
    cluster.compact(TESTED)?;
    cluster.replicate(SECOND, 1)?;
    cluster.isolated = Some(TESTED);
    cluster.replicate(SECOND, 250)?;
    cluster.compact(SECOND)?;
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
    cluster.compact(SECOND)?;
    cluster.isolated = None;
    cluster.catch_up(SECOND)?;
    cluster.replicate(SECOND, 1)
}

/// A transfer ends before its last chunk, and the third node is elected.
fn interrupt_transfer<S, P: Payload, E: Display>(
    cluster: &mut Cluster<'_, '_, '_, S, P, E>,
) -> Outcome {
    cluster.bootstrap(SECOND)?;
    cluster.isolated = Some(TESTED);
    cluster.replicate(SECOND, 1)?;
    cluster.catch_up(SECOND)?;
    cluster.compact(SECOND)?;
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
    cluster.elect(THIRD)
}

/// The node gets the entries instead, and takes its own snapshot at the index of the interrupted snapshot.
fn own_after_interrupted_snapshot<S, P: Payload, E: Display>(
    cluster: &mut Cluster<'_, '_, '_, S, P, E>,
) -> Outcome {
    interrupt_transfer(cluster)?;
    cluster.compact(TESTED)
}

/// The next leader sends another snapshot.
fn interrupted_snapshot<S, P: Payload, E: Display>(
    cluster: &mut Cluster<'_, '_, '_, S, P, E>,
) -> Outcome {
    interrupt_transfer(cluster)?;
    cluster.isolated = Some(TESTED);
    cluster.replicate(THIRD, 20)?;
    cluster.compact(THIRD)?;
    cluster.isolated = None;
    cluster.catch_up(THIRD)
}

/// The batch that names a snapshot also has entries, and the next such batch has a vote too.
fn busy_own_snapshots<S, P: Payload, E: Display>(
    cluster: &mut Cluster<'_, '_, '_, S, P, E>,
) -> Outcome {
    cluster.bootstrap(SECOND)?;
    cluster.catch_up(SECOND)?;
    cluster.is_store_busy = true;
    cluster.replicate(SECOND, 2)?;
    cluster.take_snapshot(TESTED)?;
    cluster.is_store_busy = false;
    cluster.catch_up(SECOND)?;

    cluster.is_store_busy = true;
    // The busy node sends no vote, so the third node needs that of the leader.
    if cluster.replica(SECOND).transfer_leadership(THIRD).is_ok() {
        cluster.settle()?;
    }
    cluster.take_snapshot(TESTED)?;
    cluster.is_store_busy = false;
    cluster.settle()
}

/// The batch with the chunk that reaches this offset also has a vote. The next leader has the same snapshot, and continues it.
fn vote_beside_chunk<S, P: Payload, E: Display>(
    cluster: &mut Cluster<'_, '_, '_, S, P, E>,
    offset: u64,
) -> Outcome {
    cluster.bootstrap(SECOND)?;
    cluster.isolated = Some(TESTED);
    cluster.replicate(SECOND, 20)?;
    cluster.catch_up(SECOND)?;
    cluster.compact(SECOND)?;
    cluster.compact(THIRD)?;
    cluster.isolated = None;
    cluster.replica(SECOND).handle_timeout();
    while cluster.exchange()? {
        let incoming = cluster.replica(TESTED).incoming_snapshot();
        cluster.is_store_busy = incoming.is_some_and(|(_, received)| received > offset);
    }
    cluster.time_out(THIRD)?;
    cluster.is_store_busy = false;
    cluster.settle()?;
    cluster.catch_up(THIRD)
}

/// Random inputs, which do not wait for each other.
pub(super) fn random_steps<S, P: Payload, E: Display>(
    cluster: &mut Cluster<'_, '_, '_, S, P, E>,
    seed: u64,
) -> Outcome {
    let mut random = Random::new(seed);
    cluster.bootstrap(SECOND)?;
    for _ in 0..300 {
        let id = NODES[random.below(3) as usize];
        let leads = cluster.replica(id).node().role().is_leader();
        match random.below(20) {
            0 => cluster.replica(id).handle_timeout(),
            1..=6 if leads => cluster.replica(id).handle_timeout(),
            7..=13 if leads => cluster.propose(id, random.between(1, 3) as usize)?,
            14..=17 => cluster.take_snapshot(id)?,
            18 => cluster.isolated = random.chance(400).then_some(TESTED),
            _ => {}
        }
        cluster.is_store_busy = random.chance(400);
        cluster.exchange()?;
    }
    Ok(())
}
