//! The example with the traffic lights, while wires are cut and boards lose their power: never green for both roads, and the
//! lights change as long as a majority of the boards is connected.

use std::cell::Cell;
use std::rc::Rc;

use embassy_futures::join::join;
use raftbare_embedded::service::{Config, Service};

use super::Watched;
use super::junction::{self, Junction, Light};
use crate::seeds::seeds_or;
use crate::support::boards::Boards;

/// Two boards stand at road 0, one at road 1, and two more at neither: they only vote.
const ROADS: [Option<u32>; 5] = [Some(0), Some(1), Some(0), None, None];

struct Crossing {
    boards: Boards,
    /// The light of each board; `None` without power.
    lights: Vec<Rc<Cell<Option<Light>>>>,
    is_isolated: Vec<bool>,
    /// The road that has green.
    green: Option<u32>,
    /// How often that has changed.
    changes: u32,
    now_ms: u64,
}

impl Crossing {
    fn new(count: usize, seed: u64) -> Self {
        let mut crossing = Self {
            boards: Boards::new(count, seed),
            lights: (0..count).map(|_| Rc::default()).collect(),
            is_isolated: vec![false; count],
            green: None,
            changes: 0,
            now_ms: 0,
        };
        (1..=count).for_each(|id| crossing.power_on(id));
        crossing
    }

    fn power_on(&mut self, id: usize) {
        let junction: &'static Service<Junction> = Box::leak(Box::new(Service::new()));
        let light = self.lights[id - 1].clone();
        let first_nodes: Vec<u8> = (1..).take(self.boards.len()).collect();
        self.boards.power_on(id, |parts| {
            let config = Config::new(parts.id, parts.seed).first_nodes(&first_nodes);
            Box::pin(async move {
                let board = Watched(junction::WATCHDOG_MS);
                let node = junction.run(config, parts.ports, parts.store, board);
                // At neither road, a board has no green in any phase.
                let road = ROADS[id - 1].unwrap_or(u32::MAX / 2);
                let lights = junction::run(junction, parts.id, road, |it| light.set(Some(it)));
                join(node, lights).await;
            })
        });
    }

    fn power_off(&mut self, id: usize) {
        self.boards.power_off(id);
        self.lights[id - 1].set(None);
    }

    /// Cuts both wires of a board, or mends them.
    fn isolate(&mut self, id: usize, is_isolated: bool) {
        self.is_isolated[id - 1] = is_isolated;
        let count = self.boards.len();
        for other in (1..=count).filter(|&other| other != id) {
            let is_cut = is_isolated || self.is_isolated[other - 1];
            self.boards.set_cut(id, other, is_cut);
        }
    }

    /// Lets the time pass, and looks at the lights after each millisecond.
    fn run(&mut self, ms: u64) {
        for _ in 0..ms {
            self.boards.run(1);
            self.now_ms += 1;
            let lights = self.lights.iter().map(|it| it.get());
            let greens = lights.zip(ROADS).filter(|it| it.0 == Some(Light::Green));
            let mut roads = greens.filter_map(|(_, road)| road);
            let first = roads.next();
            assert!(
                roads.all(|road| Some(road) == first),
                "green for both roads after {} ms",
                self.now_ms
            );
            if first != self.green {
                self.green = first;
                self.changes += 1;
            }
        }
    }

    fn is_well(&self, id: usize) -> bool {
        self.boards.is_on(id) && !self.is_isolated[id - 1]
    }

    /// Switches a board off or on, cuts it off, or connects it again. At most a minority is off or cut off.
    fn meddle(&mut self) {
        let count = self.boards.len();
        let id = 1 + self.boards.random.below(count);
        if !self.is_well(id) {
            if !self.boards.is_on(id) {
                self.power_on(id);
            }
            return self.isolate(id, false);
        }
        let well = (1..=count).filter(|&id| self.is_well(id)).count();
        match self.boards.random.below(4) {
            // Back at once.
            0 => {
                self.power_off(id);
                self.power_on(id);
            }
            _ if well - 1 <= count / 2 => {}
            1 => self.power_off(id),
            _ => self.isolate(id, true),
        }
    }

    /// Returns whether a majority of the boards is connected: as many as that are neighbours in the ring.
    fn has_majority(&self) -> bool {
        let count = self.boards.len();
        let (mut run, mut longest) = (0, 0);
        for id in (1..=count).chain(1..=count) {
            run = if self.is_well(id) { run + 1 } else { 0 };
            longest = longest.max(run);
        }
        longest > count / 2
    }
}

/// Lets a crossing of this many boards run, with a fault every two seconds, and then some time without one.
fn run(count: usize, seed: u64, bits_per_error: usize) {
    let mut crossing = Crossing::new(count, seed);
    crossing.boards.bits_per_error = bits_per_error;
    crossing.run(5_000);
    assert!(crossing.changes > 0, "seed {seed}: the lights do not begin");
    for _ in 0..6 {
        for _ in 0..8 {
            let ms = 1 + crossing.boards.random.below(4_000) as u64;
            crossing.run(ms);
            crossing.meddle();
        }
        // More than a cycle of all phases.
        let before = crossing.changes;
        crossing.run(20_000);
        let has_changed = crossing.changes > before;
        assert!(
            has_changed || !crossing.has_majority(),
            "seed {seed}: the lights stand still"
        );
    }
}

#[test]
fn never_green_for_both_roads() {
    for seed in seeds_or(0..std::env::var_os("RAFTBARE_LONG").map_or(8, |_| 40)) {
        run(3, seed, 0);
    }
}

#[test]
fn never_green_for_both_roads_with_five_boards_and_noise() {
    for seed in seeds_or(0..std::env::var_os("RAFTBARE_LONG").map_or(2, |_| 10)) {
        run(5, seed, 20_000);
    }
}

#[test]
fn lights_change_in_time_without_faults() {
    let mut crossing = Crossing::new(3, 1);
    crossing.run(140_000);
    // Green goes on and off once in 9 seconds, and a little later: the boards react after one another.
    assert!(
        (27..=31).contains(&crossing.changes),
        "{}",
        crossing.changes
    );
}

#[test]
fn without_a_majority_nobody_has_green() {
    let mut crossing = Crossing::new(3, 2);
    crossing.run(10_000);
    for id in 1..=3 {
        crossing.isolate(id, true);
    }
    crossing.run(raftbare_embedded::service::STALE_MS);
    let lights: Vec<_> = crossing.lights.iter().map(|it| it.get()).collect();
    assert_eq!(lights, [Some(Light::Blinking); 3]);
}
