//! How long the flash of each board lasts. With `--nocapture`, these tests print the figures of
//! `docs/reference/performance.md`.

use std::cell::Cell;
use std::rc::Rc;

use embassy_time::{Duration, Instant, MockDriver, Ticker};
use embedded_storage_async::nor_flash::NorFlash;
use raftbare::NodeId;
use raftbare_embedded::node::{self, Timing};
use raftbare_embedded::service::Service;
use raftbare_embedded::store::Store;
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use super::site::{CHIPS, Site};
use super::{Bare, junction, pump};
use crate::support::nor::Memory;
use crate::support::task::Task;
use crate::support::wire::Wire;

const HOUR_MS: u64 = 3_600_000;
const YEAR_MS: f64 = 365.25 * 24.0 * HOUR_MS as f64;

/// Returns the years until the sectors of each chip are worn, if each stretch of this length erases as many as the test.
///
/// Indexes and times grow with the years. So each log entry counts with `aging` more bytes than it had.
fn years(site: &Site, what: &str, ms: u64, aging: usize) -> [f64; 5] {
    CHIPS.map(|chip| {
        let flash = site.flashes[chip.board - 1].borrow();
        assert_eq!(flash.rewritten, 0);
        let erases = flash.erased as f64 * growth(&flash, aging);
        let years = f64::from(chip.cycles * chip.sectors) / erases * ms as f64 / YEAR_MS;
        println!(
            "{what}, {}: {} erases, {years:.2} years",
            chip.name, flash.erased
        );
        years
    })
}

fn growth(flash: &Memory, aging: usize) -> f64 {
    let aged = flash.writes.iter().map(|bytes| {
        let is_entry = bytes[1] >> 4 == 2;
        let len = usize::from(bytes[0]) + aging;
        if is_entry {
            len.next_multiple_of(flash.word)
        } else {
            bytes.len()
        }
    });
    aged.sum::<usize>() as f64 / flash.programmed as f64
}

#[test]
fn the_boards_have_the_flash_areas_of_these_tests() {
    for (file, line) in CHIPS.map(|it| it.source) {
        let text = std::fs::read_to_string(format!("{}/boards/{file}", env!("CARGO_MANIFEST_DIR")));
        assert!(text.unwrap().contains(line), "{file}");
    }
}

/// The power fails four times a day. Only a long run simulates the hours in between; others jump over most of them.
#[test]
fn the_pump_lasts_ten_years_after_a_month_with_power_failures() {
    let (mut site, pins) = (Site::new(), Rc::<[Cell<bool>; 3]>::default());
    let is_long = std::env::var_os("RAFTBARE_LONG").is_some();
    let run = |site: &mut Site, ms, least| {
        for _ in 0..ms / Site::STEP_MS {
            site.run(Site::STEP_MS);
            let running = pins.iter().filter(|it| it.get()).count();
            assert!(
                (least..=1).contains(&running),
                "{running} pumps at {}",
                Instant::now()
            );
        }
    };
    for failure in 1..=30 * 4 {
        let victim = 1 + site.boards.random.below(3);
        let victims = if failure % 4 == 1 {
            1..=3
        } else {
            victim..=victim
        };
        for id in victims.clone() {
            site.programs[id - 1] = None;
            pins[id - 1].set(false);
        }
        let ms = site.boards.random.below(10_000) as u64;
        run(&mut site, ms, 0);
        for (id, pins) in victims.map(|id| (id, pins.clone())) {
            site.start(id, |it| {
                Box::pin(pump::run(it, id as u8, move |is_on| {
                    pins[id - 1].set(is_on);
                }))
            });
        }
        run(&mut site, 8_000, 0);
        let written = |site: &Site| site.flashes.each_ref().map(|it| it.borrow().programmed);
        let (before, rest_ms) = (
            written(&site),
            failure * 6 * HOUR_MS - Instant::now().as_millis(),
        );
        let quiet_ms = if is_long { rest_ms } else { 10_000 };
        run(&mut site, quiet_ms, 1);
        assert_eq!(written(&site), before, "the flash rests");
        MockDriver::get().advance(Duration::from_millis(rest_ms - quiet_ms));
        if is_long && failure % 4 == 0 {
            println!("day {} of 30", failure / 4);
        }
    }
    assert!(
        years(&site, "pump", 30 * 24 * HOUR_MS, 8)
            .iter()
            .all(|it| *it > 100.0)
    );
}

#[test]
fn the_junction_lasts_ten_years() {
    let mut site = Site::new();
    for id in 1..=3 {
        site.start(id, |it| {
            Box::pin(junction::run(it, id as u8, id as u32 % 2, drop))
        });
    }
    // From then on, the counters have two bytes and the time has four. After ten years they have four and six, and the
    // term has one more.
    site.run(HOUR_MS * 2 / 3);
    site.flashes
        .iter()
        .for_each(|it| it.borrow_mut().reset_counts());
    site.run(3 * HOUR_MS);
    assert!(
        years(&site, "junction", 3 * HOUR_MS, 11)
            .iter()
            .all(|it| *it > 10.0)
    );
}

/// The longest values in a full table, and a change every minute. Each node stores the same, so they run alone.
#[test]
fn the_table_of_settings_lasts_ten_years() {
    fn node(console: &Wire, store: Store<impl NorFlash + 'static>) -> Option<Task<'static, ()>> {
        let config = node::Config {
            id: NodeId::new(1),
            seed: 1,
            timing: Timing::default(),
        };
        let ports = [(Wire::default(), Wire::default())];
        Some(Task::new(node::run(
            config,
            ports,
            (console.clone(), Wire::default()),
            store,
            Bare,
        )))
    }
    let (mut site, consoles) = (Site::new(), <[Wire; 3]>::default());
    site.programs = [
        node(&consoles[0], site.store::<1, 4096>(1)),
        node(&consoles[1], site.store::<4, 4096>(2)),
        node(&consoles[2], site.store::<8, 2048>(3)),
    ];
    let puts = (0..2_400).map(|it| format!("put {:024} {it:080}\n", it % 28));
    for line in ["format 1\n".to_owned()].into_iter().chain(puts) {
        consoles.iter().for_each(|it| it.feed(line.as_bytes()));
        site.run(200);
    }
    assert!(
        site.flashes
            .iter()
            .all(|it| it.borrow().programmed > 2_400 * 150)
    );
    assert!(
        years(&site, "settings", 2_400 * 60_000, 6)
            .iter()
            .all(|it| *it > 10.0)
    );
}

/// Takes its size from each command.
#[derive(Default, Serialize, Deserialize)]
struct Ballast(String);

impl StateMachine for Ballast {
    type Command = (usize, String);
    type Answer = ();

    fn apply(&mut self, (len, _): Self::Command, _context: &Context) {
        self.0 = "x".repeat(len);
    }
}

#[test]
fn a_pico_takes_about_two_writes_a_second_for_ten_years() {
    for (command, state) in [(16, 256), (64, 1_024), (64, 4_096)] {
        let mut site = Site::new();
        for id in 1..=3 {
            site.start(id, |service: &Service<Ballast>| {
                Box::pin(async move {
                    let mut ticker = Ticker::every(Duration::from_millis(75));
                    loop {
                        ticker.next().await;
                        assert_eq!(
                            service.write((state - 2, "x".repeat(command - 3))).await,
                            Ok(())
                        );
                    }
                })
            });
        }
        // From then on, the counters have two bytes and the time has three. After ten years they have five and six.
        site.run(20_000);
        site.flashes
            .iter()
            .for_each(|it| it.borrow_mut().reset_counts());
        site.run(100_000);
        let what = format!("{command} bytes a second, state of {state}");
        let [pico, ..] = years(&site, &what, 4_000 * 1_000, 15);
        assert!(pico > 1.9 * 10.0);
    }
}
