//! The two examples with a pump, by presence and by leases, while boards lose their power and their wires.

use std::cell::Cell;
use std::rc::Rc;

use embassy_futures::block_on;
use embassy_futures::join::join;
use raftbare_embedded::check;
use raftbare_embedded::service::{Config, Presence, Service};

use super::locks::{self, Command, Locks};
use super::pump::{self, Pump};
use super::{Bare, Watched, new_service};
use crate::seeds::seeds_or;
use crate::support::boards::Boards;
use crate::support::random::Random;

struct Pumps {
    boards: Boards,
    are_on: [Rc<Cell<bool>>; 3],
    has_leases: bool,
    services: [&'static Service<Pump>; 3],
}

impl Pumps {
    fn new(seed: u64, has_leases: bool) -> Self {
        let mut pumps = Self {
            boards: Boards::new(3, seed),
            are_on: Default::default(),
            has_leases,
            services: [new_service(); 3],
        };
        (1..=3).for_each(|id| pumps.power_on(id));
        pumps
    }

    fn power_on(&mut self, id: usize) {
        let is_on = self.are_on[id - 1].clone();
        let (service, has_leases) = (new_service(), self.has_leases);
        self.services[id - 1] = service;
        self.boards.power_on(id, |parts| {
            Box::pin(async move {
                let config = Config::new(parts.id, parts.seed).first_nodes(&[1, 2, 3]);
                if has_leases {
                    let locks = new_service();
                    let node = locks.run(config, parts.ports, parts.store, Bare);
                    join(node, locks::pump(locks, parts.id, |it| is_on.set(it))).await;
                } else {
                    let board = Watched(pump::WATCHDOG_MS);
                    let node = service.run(config, parts.ports, parts.store, board);
                    join(node, pump::run(service, parts.id, |it| is_on.set(it))).await;
                }
            })
        });
    }

    fn presence(&self, id: usize) -> Presence {
        let view = block_on(self.services[id - 1].watch().changed());
        view.current().expect("it has contact").0.clone()
    }

    fn power_off(&mut self, id: usize) {
        self.boards.power_off(id);
        self.are_on[id - 1].set(false);
    }

    /// Lets the time pass. Returns the board whose pump runs at the end.
    fn run(&mut self, ms: u64) -> Option<usize> {
        let mut runs = None;
        for _ in 0..ms {
            self.boards.run(1);
            let mut on = (1..=3).filter(|id| self.are_on[id - 1].get());
            runs = on.next();
            assert_eq!(on.next(), None, "a second pump runs");
        }
        runs
    }
}

#[test]
fn another_board_takes_over_the_pump() {
    for seed in seeds_or(0..20) {
        let mut pumps = Pumps::new(seed, seed < 6);
        let first = pumps.run(5_000).expect("a pump runs");
        assert_eq!(pumps.run(20_000), Some(first), "it stays there");
        if seed % 2 == 0 {
            pumps.power_off(first);
        } else {
            (1..=3).for_each(|id| pumps.boards.set_cut(first, id, true));
        }
        let second = pumps.run(10_000).expect("a pump runs");
        assert_ne!(second, first);
    }
}

#[test]
fn two_pumps_never_run_at_once() {
    for seed in seeds_or(0..20) {
        let mut pumps = Pumps::new(seed, seed < 6);
        for _ in 0..60 {
            let ms = 1 + pumps.boards.random.below(3_000) as u64;
            pumps.run(ms);
            let [id, other] = [0, 1].map(|_| 1 + pumps.boards.random.below(3));
            match pumps.boards.random.below(4) {
                0 => pumps.power_off(id),
                1 => pumps.boards.set_cut(id, other, true),
                2 => pumps.boards.set_cut(id, other, false),
                _ => {
                    pumps.power_off(id);
                    pumps.power_on(id);
                }
            }
        }
    }
}

#[test]
fn all_boards_know_who_has_gone_and_since_when() {
    for (gone, [one, other]) in [(1, [2, 3]), (3, [1, 2])] {
        let mut pumps = Pumps::new(1, false);
        pumps.run(20_000);
        let before = pumps.presence(one);
        pumps.power_off(gone);
        pumps.run(4_000);
        let after = pumps.presence(one);
        assert_eq!(after, pumps.presence(other));
        assert!(
            after
                .present()
                .eq(before.present().filter(|it| it.0 != gone as u8))
        );
        let (id, since_ms) = after.absent().next().unwrap();
        assert!(
            id == gone as u8 && (21_000..24_000).contains(&since_ms),
            "{after:?}"
        );
        pumps.power_on(gone);
        pumps.run(2_000);
        let last = pumps.presence(gone).present().last();
        assert!(last.is_some_and(|it| it.0 == id && it.1 > since_ms));
    }
}

#[test]
fn a_loose_wire_costs_two_writes_a_minute() {
    let mut pumps = Pumps::new(1, false);
    pumps.run(5_000);
    let before = pumps.services[0].status().applied;
    for turn in 0..100 {
        (1..=2).for_each(|id| pumps.boards.set_cut(3, id, turn % 2 == 0));
        assert_eq!(pumps.run(3_000), Some(1));
    }
    let writes = pumps.services[0].status().applied - before;
    assert!((20..=2 * (8 + 5) + 1).contains(&writes), "{writes}");
    pumps.run(60_000);
    assert!(pumps.presence(3).contains(3));
}

#[test]
fn the_pump_with_leases_is_upgraded_board_by_board() {
    for first in 0..3 {
        let mut pumps = Pumps::new(1, true);
        pumps.run(40_000);
        pumps.has_leases = false;
        let running = [0, 1, 2].map(|step| {
            pumps.power_off(1 + (first + step) % 3);
            pumps.power_on(1 + (first + step) % 3);
            pumps.run(15_000)
        });
        assert!(running[2].is_some());
    }
}

#[test]
fn all_boards_find_the_same_owner() {
    let mut random = Random::new(1);
    let commands = (0..2_000).map(|_| {
        let (lock, owner) = ("pump".into(), format!("board {}", random.below(3)));
        match random.below(4) {
            0 => Command::Release { lock, owner },
            _ => Command::Take {
                lock,
                owner,
                lease_ms: 500,
            },
        }
    });
    assert_eq!(check::<Locks>(commands, 1), Ok(()));
}

/// The pump's firmware of version 0, whose leases have names.
#[derive(Default, serde::Serialize, serde::Deserialize)]
struct LeasedPump(u64);

#[derive(serde::Serialize, serde::Deserialize)]
enum LeaseCommand {
    Lease(String, String, u64),
}

impl raftbare_embedded::StateMachine for LeasedPump {
    type Command = LeaseCommand;
    type Answer = ();

    fn apply(&mut self, _: LeaseCommand, _: &raftbare_embedded::Context) {
        self.0 += 1;
    }
}

#[test]
fn the_pump_runs_on_a_log_with_the_leases_of_version_0() {
    let mut old = super::Cluster::<LeasedPump>::new(3, 1);
    (1..=3).for_each(|id| old.power_on(id));
    for holder in ["board 1", "Pumpe für Süd"] {
        let lease = LeaseCommand::Lease("pump".into(), holder.into(), 3_000);
        old.wait(old.services[0].write(lease)).unwrap();
    }
    let mut pumps = Pumps {
        boards: old.boards,
        are_on: Default::default(),
        has_leases: false,
        services: [new_service(); 3],
    };
    (1..=3).for_each(|id| pumps.power_off(id));
    (1..=3).for_each(|id| pumps.power_on(id));
    assert!(pumps.run(20_000).is_some());
}
