//! Three Picos measure the levels of three tanks. All of them raise an alarm when any tank is low.
//!
//! | Pin | Use |
//! |---|---|
//! | GP26 | sensor: 0 V for an empty tank, 3.3 V for a full one |
//! | GP15 | alarm: also on while this board has no contact to the others, or the members are not nodes 1, 2 and 3 |
//!
//! To try it, connect a potentiometer of 10 kΩ between 3V3 (pin 36) and AGND (pin 33) of each board, with the wiper at GP26
//! (pin 31). Never apply more than 3.3 V. The last reading of a failed board stays in the state.
#![no_std]
#![no_main]

use embassy_executor::Spawner;
use embassy_futures::join::join3;
use embassy_rp::adc::{self, Adc, Channel};
use embassy_rp::gpio::{Level, Output, Pull};
use embassy_time::{Duration, Timer};
use pico::Pico;
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// A tank is low below this level, in percent.
const LOW: u16 = 20;

/// The smallest change that is worth a write, in percent. Each write wears the flash of all boards.
const THRESHOLD: u16 = 5;

/// The shortest time between two writes of a board, however much its sensor jumps.
const PAUSE: Duration = Duration::from_secs(10);

/// A board that hangs raises its alarm after this time, when it restarts. No output is exclusive, so there is no takeover delay.
const WATCHDOG_MS: u32 = 1_500;

/// The last reported level of each tank, in percent.
#[derive(Default, Clone, Serialize, Deserialize)]
struct Tanks([u16; 3]);

impl Tanks {
    fn are_filled(&self) -> bool {
        self.0.iter().all(|&percent| percent >= LOW)
    }
}

#[derive(Serialize, Deserialize)]
struct Report {
    tank: u8,
    percent: u16,
}

impl StateMachine for Tanks {
    type Command = Report;
    type Answer = ();

    fn apply(&mut self, report: Report, _context: &Context) {
        if let Some(percent) = self.0.get_mut(usize::from(report.tank)) {
            *percent = report.percent;
        }
    }
}

static TANKS: Service<Tanks> = Service::new();

/// Measures once a second, and reports changes.
async fn report(tank: u8, mut measure: impl FnMut() -> Option<u16>) -> ! {
    let mut reported = None;
    loop {
        if let Some(percent) = measure()
            && reported.is_none_or(|old| percent.abs_diff(old) >= THRESHOLD)
        {
            let written = TANKS.write(Report { tank, percent }).await;
            // After an error, the cluster can have either level.
            reported = written.is_ok().then_some(percent);
            Timer::after(PAUSE).await;
        } else {
            Timer::after_secs(1).await;
        }
    }
}

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let (pico, free) = Pico::take_with_watchdog::<WATCHDOG_MS>().await;
    let config = Config::new(pico.id, pico.seed).first_nodes(&[1, 2, 3]);
    let node = TANKS.run(config, pico.ports, pico.store, pico.rest);

    let mut adc = Adc::new_blocking(free.ADC, adc::Config::default());
    let mut sensor = Channel::new_pin(pico.pins.gp26, Pull::None);
    // A percent is 41 of the 4,096 steps.
    let measure = || Some(adc.blocking_read(&mut sensor).ok()?.div_ceil(41));

    let mut pin = Output::new(pico.pins.gp15, Level::High);
    let mut watcher = TANKS.watch();
    let alarm = async {
        loop {
            let view = watcher.changed().await;
            // With other members, a tank has no board, or a board measures a tank that the state lacks.
            let are_all_measured = TANKS.status().members.voters.iter().eq(1..=3);
            let is_fine = are_all_measured && view.current().is_some_and(Tanks::are_filled);
            pin.set_level((!is_fine).into());
        }
    };
    join3(node, report(pico.id - 1, measure), alarm).await;
}
