//! An exclusive output, on boards that lose their wires and their power, hang, and get other firmware.

use std::cell::Cell;
use std::rc::Rc;

use embassy_futures::join::join3;
use embassy_futures::select::select;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::signal::Signal;
use embassy_time::{Duration, Instant};
use raftbare_embedded::Board;
use raftbare_embedded::service::{BackgroundError, Config, Service};

use super::new_service;
use super::pump::{Command, Pump};
use crate::seeds::seeds_or;
use crate::support::boards::Boards;
use crate::support::wire::Wire;

#[derive(Clone, Copy)]
struct Firmware {
    takeover_ms: u64,
    watchdog_ms: Option<u32>,
    /// Whether the maximum staleness is 5 s, and not the default.
    is_patient: bool,
}

/// Each of these has the shortest delay that the library accepts.
const USUAL: Firmware = Firmware {
    takeover_ms: 3_938,
    watchdog_ms: Some(1_500),
    is_patient: false,
};
const PATIENT: Firmware = Firmware {
    takeover_ms: 7_875,
    is_patient: true,
    ..USUAL
};
/// The step between the two, in either direction.
const BETWEEN: Firmware = Firmware {
    is_patient: false,
    ..PATIENT
};

/// What the test sees of a running board.
struct Chip {
    firmware: Firmware,
    pin: Cell<bool>,
    fed: Cell<Instant>,
    is_hung: Cell<bool>,
    is_deaf: Cell<bool>,
    /// Ends the task that drives the pin.
    cancel: Signal<NoopRawMutex, ()>,
    inputs: [Wire; 2],
    service: &'static Service<Pump>,
}

struct Watchdog(Rc<Chip>);

impl Board for Watchdog {
    fn feed(&self) {
        self.0.fed.set(Instant::now());
    }

    fn watchdog_ms(&self) -> Option<u32> {
        self.0.firmware.watchdog_ms
    }
}

struct Plant {
    boards: Boards,
    chips: [Option<Rc<Chip>>; 3],
    installed: [Firmware; 3],
}

impl Plant {
    fn new(seed: u64, firmware: Firmware) -> Self {
        let mut plant = Self {
            boards: Boards::new(3, seed),
            chips: Default::default(),
            installed: [firmware; 3],
        };
        (1..=3).for_each(|id| plant.restart(id));
        plant
    }

    fn chip(&self, id: usize) -> &Chip {
        self.chips[id - 1].as_ref().expect("the board has power")
    }

    fn power_off(&mut self, id: usize) {
        self.boards.power_off(id);
        self.chips[id - 1] = None;
    }

    fn restart(&mut self, id: usize) {
        self.power_off(id);
        let (firmware, slot) = (self.installed[id - 1], &mut self.chips[id - 1]);
        self.boards.power_on(id, |parts| {
            let service = new_service();
            let chip = Rc::new(Chip {
                firmware,
                pin: Cell::new(false),
                fed: Cell::new(Instant::now()),
                is_hung: Cell::new(false),
                is_deaf: Cell::new(false),
                cancel: Signal::new(),
                inputs: [0, 1].map(|port| parts.ports[port].0.clone()),
                service,
            });
            *slot = Some(chip.clone());
            Box::pin(async move {
                let mut config = Config::new(parts.id, parts.seed).first_nodes(&[1, 2, 3]);
                if firmware.is_patient {
                    config = config.max_staleness::<5_000>();
                }
                let node = service.run(config, parts.ports, parts.store, Watchdog(chip.clone()));
                let output = service.drive_exclusive(
                    Duration::from_millis(firmware.takeover_ms),
                    |pump| pump.0.turn_of(parts.id),
                    |drive| chip.pin.set(drive.is_on()),
                );
                let presence = service.track_presence(|pump| &pump.0, Command::Roll);
                join3(node, select(output, chip.cancel.wait()), presence).await;
            })
        });
    }

    /// Lets the time pass. Returns the board whose pin is high at the end, or an error as soon as two are.
    fn try_run(&mut self, ms: u64) -> Result<Option<usize>, &'static str> {
        let mut high = None;
        for _ in 0..ms {
            self.boards.advance();
            (1..=3).for_each(|id| self.poll(id));
            let is_high = |id: &usize| {
                self.chips[id - 1]
                    .as_ref()
                    .is_some_and(|chip| chip.pin.get())
            };
            let mut ids = (1..=3).filter(is_high);
            high = ids.next();
            if ids.next().is_some() {
                return Err("two pins are high");
            }
        }
        Ok(high)
    }

    fn run(&mut self, ms: u64) -> Option<usize> {
        self.try_run(ms).unwrap()
    }

    fn poll(&mut self, id: usize) {
        let Some(chip) = self.chips[id - 1].clone() else {
            return;
        };
        if chip.is_deaf.get() || chip.is_hung.get() {
            chip.inputs.iter().for_each(|wire| drop(wire.drain()));
        }
        let period = chip.firmware.watchdog_ms.map_or(u64::MAX, u64::from);
        if !chip.is_hung.get() {
            self.boards.poll(id);
        } else if chip.fed.get().elapsed().as_millis() >= period {
            self.restart(id);
        }
    }

    fn isolate(&mut self, id: usize, is_cut: bool) {
        (1..=3).for_each(|other| self.boards.set_cut(id, other, is_cut));
    }

    /// The worst case: the board with the turn is cut off, and hangs just before its state is stale.
    fn cut_and_hang_owner(&mut self) -> Result<(), &'static str> {
        let owner = self.try_run(20_000)?.expect("a board has the turn");
        self.isolate(owner, true);
        self.try_run(if self.installed[owner - 1].is_patient {
            4_600
        } else {
            1_100
        })?;
        assert!(self.chip(owner).pin.get());
        self.chip(owner).is_hung.set(true);
        let next = self.try_run(15_000)?;
        assert!(next.is_some_and(|next| next != owner));
        self.isolate(owner, false);
        Ok(())
    }

    /// A random fault, or its end. The board with the turn gets most of them.
    fn meddle(&mut self, owner: Option<usize>) {
        let [id, other, aim] = [3, 3, 2].map(|count| self.boards.random.below(count));
        let id = owner.filter(|_| aim == 0).unwrap_or(id + 1);
        match (self.boards.random.below(7), self.chips[id - 1].clone()) {
            (0, _) | (_, None) => self.restart(id),
            (1, _) => self.power_off(id),
            (2, _) => self.boards.set_cut(id, other + 1, true),
            (3, _) => self.isolate(id, true),
            (4, Some(chip)) => chip.is_hung.set(true),
            (5, Some(chip)) => chip.is_deaf.set(!chip.is_deaf.get()),
            _ => (1..=3).for_each(|id| self.isolate(id, false)),
        }
    }

    fn repair(&mut self) {
        for id in 1..=3 {
            self.isolate(id, false);
            match &self.chips[id - 1] {
                Some(chip) => chip.is_deaf.set(false),
                None => self.restart(id),
            }
        }
    }
}

#[test]
fn two_pins_are_never_high_while_the_staleness_is_raised_and_lowered_under_faults() {
    for seed in seeds_or(0..std::env::var_os("RAFTBARE_LONG").map_or(12, |_| 300)) {
        let mut plant = Plant::new(seed, USUAL);
        for firmware in [BETWEEN, PATIENT, BETWEEN, USUAL] {
            for id in 1..=3 {
                plant.installed[id - 1] = firmware;
                plant.restart(id);
                for _ in 0..3 {
                    let ms = 1 + plant.boards.random.below(12_000) as u64;
                    let owner = plant.try_run(ms);
                    plant.meddle(owner.unwrap_or_else(|error| panic!("seed {seed}: {error}")));
                }
                plant.run(3_000);
                plant.repair();
            }
        }
        // The leader accepts only one return of a board per minute.
        assert!(plant.run(75_000).is_some(), "seed {seed}");
    }
}

#[test]
fn the_shortest_accepted_delay_covers_a_board_that_is_cut_off_and_hangs() {
    for (seed, firmware) in (1..).zip([USUAL, PATIENT]) {
        let mut plant = Plant::new(seed, firmware);
        (0..3).for_each(|_| plant.cut_and_hang_owner().unwrap());
    }
}

/// This is why a longer delay is accepted, and must be installed first.
#[test]
fn a_delay_must_cover_the_staleness_of_the_other_boards() {
    let overlaps = |others: Firmware| {
        let mut plant = Plant::new(1, others);
        plant.installed[0] = Firmware {
            watchdog_ms: Some(3_000),
            takeover_ms: 10_000,
            ..PATIENT
        };
        plant.restart(1);
        assert_eq!(plant.run(15_000), Some(1));
        plant.cut_and_hang_owner().is_err()
    };
    assert!(overlaps(USUAL));
    assert!(!overlaps(Firmware {
        takeover_ms: 10_000,
        ..USUAL
    }));
}

#[test]
fn a_delay_that_is_too_short_for_the_board_drives_nothing_and_is_reported() {
    let with = |takeover_ms, watchdog_ms, is_patient| Firmware {
        takeover_ms,
        watchdog_ms,
        is_patient,
    };
    for (firmware, min_ms, remedy) in [
        (with(3_937, Some(1_500), false), Some(3_938), "3938 ms"),
        (with(4_000, Some(8_000), false), Some(11_250), "11250 ms"),
        (with(4_000, Some(1_500), true), Some(7_875), "7875 ms"),
        (with(20_000, None, false), None, "watchdog_ms"),
    ] {
        let mut plant = Plant::new(1, firmware);
        assert_eq!(plant.run(30_000), None);
        let status = plant.chip(1).service.status();
        let error = BackgroundError::Takeover { min_ms };
        assert_eq!(status.background_error, Some(error));
        assert!(error.to_string().contains(remedy), "{error}");
        assert!(status.to_string().ends_with("degraded"), "{status}");
    }
}

#[test]
fn a_board_that_can_send_but_not_receive_loses_its_turn() {
    let mut was_leader = Vec::new();
    for seed in 0..8 {
        let mut plant = Plant::new(seed, USUAL);
        for _ in 0..2 {
            let owner = plant.run(10_000).expect("a board has the turn");
            was_leader.push(plant.chip(owner).service.status().leader == Some(owner as u8));
            plant.chip(owner).is_deaf.set(true);
            let next = plant.run(12_000);
            assert!(next.is_some_and(|next| next != owner), "seed {seed}");
            plant.repair();
        }
    }
    assert!(was_leader.contains(&true) && was_leader.contains(&false));
}

#[test]
fn the_output_goes_off_when_its_future_is_dropped() {
    let mut plant = Plant::new(1, USUAL);
    let owner = plant.run(10_000).expect("a board has the turn");
    plant.chip(owner).cancel.signal(());
    assert_eq!(plant.run(1), None);
}
