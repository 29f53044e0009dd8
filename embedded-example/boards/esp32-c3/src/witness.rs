//! A witness on a board with an ESP32-C3. Both links and USB can each serve a server; USB also has the console.
#![no_std]
#![no_main]

use embassy_executor::Spawner;
use esp_hal::usb::usb_serial_jtag::UsbSerialJtag;
use esp32_c3::Esp;
use raftbare_embedded::witness;

/// The rated endurance of the flash.
const ERASE_CYCLES: u32 = 100_000;

esp_bootloader_esp_idf::esp_app_desc!();

#[esp_rtos::main]
async fn main(_spawner: Spawner) {
    let esp = Esp::take().await;
    let console = UsbSerialJtag::new(esp.usb).into_async().split();
    let store = esp.store.for_witness(ERASE_CYCLES);
    witness::run(esp.ports, console, store, esp.rest).await;
}
