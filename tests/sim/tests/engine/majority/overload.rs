//! An overloaded leader takes the writes of each node.

use std::collections::BTreeMap;

use super::site::{Kind, Site};

/// Runs so many clients at the leader and at each follower. A client waits for its response, and then writes again.
///
/// Returns the longest wait of a write at each of these nodes, in milliseconds.
fn longest_waits(kind: Kind, clients: &[usize]) -> Vec<u64> {
    let mut ids = Vec::from_iter(1..=clients.len() as u64);
    let mut site = Site::new(1, kind, &ids);
    site.write_every_ms = u64::MAX;
    site.cluster.network.delay_ms = if kind == Kind::Server {
        (50, 50)
    } else {
        (10, 10)
    };
    site.pass(3_000);
    let cluster = &mut site.cluster;
    ids.sort_by_key(|&id| Some(id) != cluster.leader());
    let mut pending = vec![BTreeMap::new(); ids.len()];
    let mut waits = vec![0; ids.len()];
    for _ in 0..5_000 {
        cluster.tick();
        for (slot, &id) in ids.iter().enumerate() {
            let pending = &mut pending[slot];
            while cluster.turn(id) {}
            while let Some(((_, request), response)) = cluster.answers.pop_first() {
                assert!(response.is_ok());
                pending.remove(&request);
            }
            while pending.len() < clients[slot] {
                let request = cluster.call(id, |engine, now_ms| engine.write_command(&(), now_ms));
                pending.insert(request.unwrap(), cluster.now_ms);
            }
            while cluster.turn(id) {}
            if let Some((_, began_ms)) = pending.first_key_value() {
                waits[slot] = (cluster.now_ms - began_ms).max(waits[slot]);
            }
        }
    }
    waits
}

/// The nodes with at most `few` clients need only a few retries.
#[track_caller]
fn assert_fair(kind: Kind, clients: &[usize], few: usize) {
    let waits = longest_waits(kind, clients);
    let mut nodes = clients.iter().zip(&waits);
    assert!(
        nodes.all(|(&count, &ms)| count > few || ms < 1_500),
        "{clients:?} clients wait {waits:?} ms"
    );
}

#[test]
fn a_busy_server_does_not_lock_out_the_others() {
    for clients in [[1_024, 1, 50], [1, 1_024, 1]] {
        assert_fair(Kind::Server, &clients, 50);
    }
}

#[test]
fn busy_boards_do_not_lock_out_the_others() {
    for clients in [
        &[16, 1, 1][..],
        &[8, 8, 1],
        &[1, 16, 16],
        &[16, 16, 16, 16, 1],
    ] {
        assert_fair(Kind::Board, clients, 1);
    }
}

#[test]
fn one_node_can_use_the_whole_window_without_a_retry() {
    let waits = longest_waits(Kind::Board, &[0, 16, 0]);
    assert!(waits[1] < 300, "{waits:?}");
}
