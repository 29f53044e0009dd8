//! One of three Picos runs a pump at GP15. When that board dies, another one takes over.
#![no_std]
#![no_main]

extern crate alloc;

#[path = "../../../examples/pump/pump.rs"]
mod pump;

use board_usb::{UsbRx, UsbTx};
use embassy_executor::Spawner;
use embassy_futures::join::join4;
use embassy_rp::gpio::{Level, Output};
use pico::Pico;
use pump::Pump;
use raftbare_embedded::service::{Config, Service};

static PUMP: Service<Pump> = Service::new();

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let (pico, _) = Pico::take_with_watchdog::<{ pump::WATCHDOG_MS }>().await;
    let config = Config::new(pico.id, pico.seed).first_nodes(&[1, 2, 3]);
    let node = PUMP.run(config, pico.ports, pico.store, pico.rest);
    let mut pin = Output::new(pico.pins.gp15, Level::Low);
    let pump = pump::run(&PUMP, pico.id, |is_on| pin.set_level(is_on.into()));
    let usb = board_usb::serve(pico.usb, pico.id.into());
    join4(node, pump, usb, PUMP.console(UsbRx, UsbTx)).await;
}
