//! The firmware for Nordic's nRF52840-DK: the table of settings, with a console over USB. The library of this package lists
//! the pins.
#![no_std]
#![no_main]

use board_usb::{UsbRx, UsbTx};
use embassy_executor::Spawner;
use nrf52840_dk::{Dk, ELECTION_MS, UsbDriver};
use raftbare::NodeId;
use raftbare_embedded::node::{self, Config, Timing};

#[embassy_executor::task]
async fn console(driver: UsbDriver, node: u64) {
    board_usb::serve(driver, node).await;
}

#[embassy_executor::main]
async fn main(spawner: Spawner) {
    let dk = Dk::take().await;
    let id = u64::from(dk.id);
    if let Ok(task) = console(dk.usb, id) {
        spawner.spawn(task);
    }
    let config = Config {
        id: NodeId::new(id),
        seed: dk.seed,
        timing: Timing {
            election_ms: ELECTION_MS,
            ..Timing::default()
        },
    };
    node::run(config, dk.ports, (UsbRx, UsbTx), dk.store, dk.rest).await;
}
