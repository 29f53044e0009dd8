//! The firmware for the Raspberry Pi Pico, and, with the same pins, for the Pico 2: the table of settings, with a console
//! over USB. The library of this package lists the pins.
#![no_std]
#![no_main]

use board_usb::{UsbRx, UsbTx};
use embassy_executor::Spawner;
use embassy_rp::peripherals::USB;
use embassy_rp::usb::Driver;
use pico::Pico;
use raftbare::NodeId;
use raftbare_embedded::node::{self, Config, Timing};

#[embassy_executor::task]
async fn console(driver: Driver<'static, USB>, node: u64) {
    board_usb::serve(driver, node).await;
}

#[embassy_executor::main]
async fn main(spawner: Spawner) {
    let pico = Pico::take().await;
    let id = u64::from(pico.id);
    if let Ok(task) = console(pico.usb, id) {
        spawner.spawn(task);
    }
    let config = Config {
        id: NodeId::new(id),
        seed: pico.seed,
        timing: Timing::default(),
    };
    node::run(config, pico.ports, (UsbRx, UsbTx), pico.store, pico.rest).await;
}
