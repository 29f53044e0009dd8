//! The traffic lights where two roads cross, on three Picos. Boards 1 and 3 stand at one road, board 2 at the other. They are
//! never green for both roads. A board with any other node ID does not know its road, and blinks.
//!
//! | Pin | Light |
//! |---|---|
//! | GP13 | red |
//! | GP14 | yellow: blinks while this board has no contact to the others |
//! | GP15 | green |
#![no_std]
#![no_main]

#[path = "../../../examples/junction/junction.rs"]
mod junction;

use core::cell::Cell;

use embassy_executor::Spawner;
use embassy_futures::join::join3;
use embassy_rp::gpio::{Level, Output};
use embassy_time::Timer;
use junction::{Junction, Light};
use pico::Pico;
use raftbare_embedded::service::{Config, Service};

static JUNCTION: Service<Junction> = Service::new();

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let (pico, _) = Pico::take_with_watchdog::<{ junction::WATCHDOG_MS }>().await;
    let config = Config::new(pico.id, pico.seed).first_nodes(&[1, 2, 3]);
    let node = JUNCTION.run(config, pico.ports, pico.store, pico.rest);

    let mut red = Output::new(pico.pins.gp13, Level::Low);
    let mut yellow = Output::new(pico.pins.gp14, Level::Low);
    let mut green = Output::new(pico.pins.gp15, Level::Low);
    let is_blinking = Cell::new(true);
    let lights = async {
        let road = match pico.id {
            1 | 3 => 0,
            2 => 1,
            _ => return,
        };
        junction::run(&JUNCTION, pico.id, road, |light| {
            green.set_level((light == Light::Green).into());
            red.set_level((light == Light::Red).into());
            is_blinking.set(light == Light::Blinking);
        })
        .await;
    };
    let blink = async {
        loop {
            yellow.set_level((is_blinking.get() && yellow.is_set_low()).into());
            Timer::after_millis(500).await;
        }
    };
    join3(node, lights, blink).await;
}
