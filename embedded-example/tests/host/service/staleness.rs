//! Boards with a long election timeout and a longer maximum staleness.

use std::task::Poll;

use embassy_futures::poll_once;
use embassy_time::Instant;
use raftbare_embedded::service::View;
use raftbare_embedded::watchdog::{
    MAX_BLOCKING_MS, min_takeover_ms, min_takeover_ms_with_staleness,
};

use super::Cluster;
use crate::seeds::seeds_or;

const STALENESS_MS: u64 = 5_000;

/// Starts boards with the settings that the manual prescribes for a slow flash or a shared bus.
fn slow_cluster(count: usize, seed: u64) -> Cluster {
    let mut cluster = Cluster::new(count, seed);
    cluster.configure = |config| config.timing(200, 1_000).max_staleness::<STALENESS_MS>();
    (1..=count).for_each(|id| cluster.power_on(id));
    for id in 1..=count {
        cluster.view(id, View::is_current);
    }
    cluster
}

#[test]
fn a_failover_leaves_the_state_of_healthy_boards_current() {
    for seed in seeds_or(0..60) {
        let count = if seed % 3 == 0 { 5 } else { 3 };
        let mut cluster = slow_cluster(count, seed);
        let ms = cluster.boards.random.below(1_000) as u64;
        cluster.boards.run(ms);
        let leader = usize::from(
            cluster.services[0]
                .status()
                .leader
                .expect("a state is current"),
        );
        cluster.boards.power_off(leader);
        let survivors = (1..=count).filter(|id| *id != leader);
        let mut watchers: Vec<_> = survivors
            .map(|id| cluster.services[id - 1].watch())
            .collect();
        for ms in 0..STALENESS_MS + 500 {
            cluster.boards.run(1);
            for watcher in &mut watchers {
                if let Poll::Ready(view) = poll_once(watcher.changed()) {
                    assert!(view.is_current(), "seed {seed}, after {ms} ms");
                }
            }
        }
    }
}

#[test]
fn the_takeover_delay_outlasts_the_state_of_a_partitioned_board() {
    const WATCHDOG_MS: u32 = 1_000;
    let mut cluster = slow_cluster(3, 1);
    for id in 1..=3 {
        cluster.view(id, View::is_current);
        cluster.isolate(id, true);
        let start = Instant::now();
        cluster.view(id, |view| !view.is_current());
        let current_ms = start.elapsed().as_millis();
        assert!(current_ms <= STALENESS_MS, "node {id}");
        // The board can then block, and hang until its watchdog resets it.
        let driven_ms = current_ms + MAX_BLOCKING_MS + u64::from(WATCHDOG_MS);
        assert!(driven_ms > min_takeover_ms(WATCHDOG_MS), "node {id}");
        assert!(driven_ms < min_takeover_ms_with_staleness(WATCHDOG_MS, STALENESS_MS));
        cluster.isolate(id, false);
    }
}
