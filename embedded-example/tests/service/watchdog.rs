//! A service feeds the shortest watchdog in time, in each phase of its life.

use std::cell::Cell;
use std::rc::Rc;

use embassy_time::Instant;
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::watchdog::{MAX_BLOCKING_MS, MIN_MS};
use raftbare_embedded::{Board, Light};

use crate::boards::Boards;
use crate::new_service;
use crate::numbers::Numbers;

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
