//! A service feeds the shortest watchdog in time, in each phase of its life.

use std::cell::Cell;
use std::rc::Rc;

use embassy_futures::join::join;
use embassy_time::{Duration, Instant, MockDriver};
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::watchdog::{MAX_BLOCKING_MS, MIN_MS};
use raftbare_embedded::{Board, Context, Light, StateMachine};
use serde::{Deserialize, Serialize};

use crate::cluster::new_service;
use crate::support::boards::Boards;
use crate::support::numbers::Numbers;

/// A board with the time of its last feed.
struct Chip(&'static str, Rc<Cell<Instant>>);

impl Board for Chip {
    fn feed(&self) {
        self.1.set(Instant::now());
    }

    fn start_reason(&self) -> &'static str {
        self.0
    }
}

#[test]
fn each_feed_leaves_time_for_a_flash_erase() {
    let mut boards = Boards::new(2, 1);
    let phases: [(_, &[u8], _); 4] = [
        ("power", &[1, 2], Light::NoStore),
        ("power", &[], Light::Stopped),
        ("power", &[1], Light::Leader),
        ("panic", &[1], Light::Leader),
    ];
    for (reason, first_nodes, light) in phases {
        let service: &Service<Numbers> = new_service();
        let fed = Rc::new(Cell::new(Instant::now()));
        let chip = Chip(reason, fed.clone());
        boards.power_on(1, |parts| {
            let config = Config::new(parts.id, parts.seed).first_nodes(first_nodes);
            // No heartbeat wakes the node.
            let config = config.timing(2_000, 4_000);
            Box::pin(async move { service.run(config, parts.ports, parts.store, chip).await })
        });
        for _ in 0..15_000 {
            boards.run(1);
            let longest_ms = fed.get().elapsed().as_millis() + MAX_BLOCKING_MS;
            assert!(longest_ms < MIN_MS.into(), "{light:?} after {reason}");
        }
        assert_eq!(service.status().light, light);
    }
}

/// Counts commands, each of which blocks the board for 100 ms.
#[derive(Default, Clone, Serialize, Deserialize)]
struct Slow(u32);

impl StateMachine for Slow {
    type Command = ();
    type Answer = ();

    fn apply(&mut self, (): (), _context: &Context) {
        MockDriver::get().advance(Duration::from_millis(100));
        self.0 += 1;
    }
}

/// A board with the time of its last feed, and the longest time between two feeds.
struct Watched(Cell<Instant>, Rc<Cell<u64>>);

impl Board for Watched {
    fn feed(&self) {
        let gap_ms = self.0.replace(Instant::now()).elapsed().as_millis();
        self.1.set(self.1.get().max(gap_ms));
    }
}

#[test]
fn the_watchdog_is_fed_while_a_slow_log_is_replayed() {
    const WRITES: u32 = 30;
    let mut boards = Boards::new(1, 1);
    let (longest_ms, count) = (Rc::new(Cell::new(0)), Rc::new(Cell::new(0)));
    for writes in [WRITES, 0] {
        let service: &Service<Slow> = new_service();
        let chip = Watched(Cell::new(Instant::now()), longest_ms.clone());
        let seen = count.clone();
        boards.power_on(1, |parts| {
            let config = Config::new(parts.id, parts.seed).first_nodes(&[1]);
            let node = service.run(config, parts.ports, parts.store, chip);
            let task = async move {
                for _ in 0..writes {
                    service.write(()).await.unwrap();
                }
                seen.set(service.read(|it| it.0).await.unwrap());
            };
            Box::pin(async move { join(task, node).await.1 })
        });
        boards.run(10_000);
        assert_eq!(count.take(), WRITES);
        assert!(longest_ms.get() < MIN_MS.into(), "{longest_ms:?}");
    }
}
