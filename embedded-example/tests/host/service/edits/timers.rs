//! A board with another state shows that on its LED, and drives nothing once it has missed its timer. A correct one keeps driving.

use std::cell::Cell;
use std::rc::Rc;

use embassy_time::Instant;
use raftbare_embedded::service::{Service, Watcher};
use raftbare_embedded::{Board, Context, StateMachine};
use serde::{Deserialize, Serialize};

use super::Bench;
use crate::seeds::seeds_or;

/// A motor that runs for `PERCENT` of the milliseconds in a command.
#[derive(Default, Clone, Serialize, Deserialize)]
struct Motor<const PERCENT: u64 = 100> {
    until_ms: Option<u64>,
}

impl<const PERCENT: u64> StateMachine for Motor<PERCENT> {
    type Command = u64;
    type Answer = ();

    fn apply(&mut self, ms: u64, context: &Context) {
        self.until_ms = Some(context.time_ms + ms * PERCENT / 100);
    }

    fn wakes_at(&self) -> Option<u64> {
        self.until_ms
    }

    fn wake(&mut self, _: &Context) {
        self.until_ms = None;
    }
}

/// Keeps how long its LED was on the last time.
#[derive(Clone, Default)]
struct Lamp(Rc<Cell<(u64, u64)>>);

impl Board for Lamp {
    fn lamp(&self, is_on: bool) {
        let ((since_ms, last_ms), now_ms) = (self.0.get(), Instant::now().as_millis());
        self.0
            .set((now_ms, if is_on { last_ms } else { now_ms - since_ms }));
    }

    fn image_id(&self) -> Option<u32> {
        Some(1)
    }
}

/// Returns whether the state is current, and says that the motor runs.
fn runs(bench: &mut Bench, service: &'static Service<Motor>) -> bool {
    let mut watcher: Watcher<'_, Motor> = service.watch();
    let view = bench.cluster.wait(watcher.changed());
    view.current().is_some_and(|motor| motor.until_ms.is_some())
}

#[test]
fn a_motor_stops_although_the_leader_has_a_shorter_timer() {
    let (bench, lamp) = (&mut Bench::new(3, 1), Lamp::default());
    let leader = bench.flash_all::<Motor<50>>()[0];
    bench.run(3_000);
    let id = 1 + usize::from(leader.status().leader.unwrap()) % 3;
    let driver = bench.cluster.install_on::<Motor>(id, lamp.clone());
    assert!(!runs(bench, driver));
    bench.run(3_000);
    assert_eq!(lamp.0.get().1, 50);

    bench.write(driver, [2_000]);
    bench.run(1_900);
    assert!(runs(bench, driver));
    bench.run(3_000);
    assert!(!runs(bench, driver));
    bench.run(3_000);
    assert_eq!(lamp.0.get().1, 1_000);
}

/// A leader that has restarted continues from the time of the last entry, so the timer of the survivor is overdue.
#[test]
fn a_correct_board_keeps_its_state_while_the_clock_of_its_leader_is_behind() {
    let mut late_timers = 0;
    for seed in seeds_or(0..std::env::var_os("RAFTBARE_LONG").map_or(4, |_| 100)) {
        let bench = &mut Bench::new(3, seed);
        let survivor = bench.flash_all::<Motor>()[0];
        assert!(!runs(bench, survivor));
        bench.write(survivor, [20_000]);
        bench.run(12_000);
        bench.cluster.isolate(1, true);
        for id in [2, 3] {
            bench.flash::<Motor>(id);
        }
        bench.run(3_000);
        bench.cluster.isolate(1, false);
        bench.run(4_000);
        for second in 19..40 {
            let is_running = bench.read(survivor, |motor| motor.until_ms.is_some());
            assert_eq!(Ok(runs(bench, survivor)), is_running, "seed {seed}");
            late_timers += u32::from(second > 22 && is_running == Ok(true));
            bench.run(1_000);
        }
    }
    assert!(late_timers > 0);
}
