//! A program with `panic-probe` as its handler. It logs its reset reason, switches GP15 on, and panics when GP10 goes low.
#![no_std]
#![no_main]

use defmt_rtt as _;
use embassy_executor::Spawner;
use embassy_rp::gpio::{Input, Level, Output, Pull};
use panic_probe as _;
use pico::Pico;
use raftbare_embedded::Board;

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let pico = Pico::take().await;
    defmt::info!("start {=str}", pico.rest.start_reason());
    let _output = Output::new(pico.pins.gp15, Level::High);
    Input::new(pico.pins.gp10, Pull::Up).wait_for_low().await;
    panic!("valve {} is stuck", pico.id);
}
