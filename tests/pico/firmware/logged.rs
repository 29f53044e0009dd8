//! Logs its reset reason, and switches GP15 on. Each of GP10 to GP13 ends the program in another way when it goes low.
#![no_std]
#![no_main]

use cortex_m::peripheral::SCB;
use defmt_rtt as _;
use embassy_executor::Spawner;
use embassy_rp::gpio::{Input, Level, Output, Pull};
use embassy_time::Timer;
use pico::Pico;
use raftbare_embedded::Board;

/// Panics while the logger is in use.
struct Unprintable;

impl defmt::Format for Unprintable {
    fn format(&self, _: defmt::Formatter<'_>) {
        panic!()
    }
}

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let Pico { id, pins, rest, .. } = Pico::take().await;
    defmt::info!("start {=str}", rest.start_reason());
    let _output = Output::new(pins.gp15, Level::High);
    let endings: [(_, fn(u8)); 4] = [
        (Input::new(pins.gp10, Pull::Up), |id| {
            panic!("valve {id} is stuck")
        }),
        (Input::new(pins.gp11, Pull::Up), |id| {
            defmt::assert!(id == 0, "no valve")
        }),
        (Input::new(pins.gp12, Pull::Up), |_| {
            defmt::info!("{}", Unprintable)
        }),
        (Input::new(pins.gp13, Pull::Up), |_| SCB::sys_reset()),
    ];
    loop {
        rest.feed();
        Timer::after_millis(10).await;
        for (_, end) in endings.iter().filter(|(pin, _)| pin.is_low()) {
            end(id);
        }
    }
}
