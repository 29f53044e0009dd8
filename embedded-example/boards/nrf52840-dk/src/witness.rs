//! A witness on Nordic's nRF52840-DK. Both links and USB can each serve a server; USB also has the console.
#![no_std]
#![no_main]

use board_usb::{UsbRx, UsbTx};
use embassy_executor::Spawner;
use nrf52840_dk::{Dk, UsbDriver};
use raftbare_embedded::witness;

/// The rated endurance of the flash.
const ERASE_CYCLES: u32 = 10_000;

#[embassy_executor::task]
async fn usb(driver: UsbDriver) {
    board_usb::serve_witness(driver).await;
}

#[embassy_executor::main]
async fn main(spawner: Spawner) {
    let dk = Dk::take().await;
    if let Ok(task) = usb(dk.usb) {
        spawner.spawn(task);
    }
    let store = dk.store.for_witness(ERASE_CYCLES);
    witness::run(dk.ports, (UsbRx, UsbTx), store, dk.rest).await;
}
