//! A witness on a Raspberry Pi Pico or Pico 2. Both links and USB can each serve a server; USB also has the console.
#![no_std]
#![no_main]

use board_usb::{UsbRx, UsbTx};
use embassy_executor::Spawner;
use embassy_rp::peripherals::USB;
use embassy_rp::usb::Driver;
use pico::Pico;
use raftbare_embedded::witness;

/// The rated endurance of the flash.
const ERASE_CYCLES: u32 = 100_000;

#[embassy_executor::task]
async fn usb(driver: Driver<'static, USB>) {
    board_usb::serve_witness(driver).await;
}

#[embassy_executor::main]
async fn main(spawner: Spawner) {
    let pico = Pico::take().await;
    if let Ok(task) = usb(pico.usb) {
        spawner.spawn(task);
    }
    let store = pico.store.for_witness(ERASE_CYCLES);
    witness::run(pico.ports, (UsbRx, UsbTx), store, pico.rest).await;
}
