//! A witness on ST's Nucleo-G474RE. Both links and the serial port of the programmer can each serve a server; that port also
//! has the console.
#![no_std]
#![no_main]

use embassy_executor::Spawner;
use nucleo_g474re::Nucleo;
use raftbare_embedded::witness;

/// The rated endurance of the flash.
const ERASE_CYCLES: u32 = 10_000;

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let nucleo = Nucleo::take().await;
    let store = nucleo.store.for_witness(ERASE_CYCLES);
    witness::run(nucleo.ports, nucleo.console, store, nucleo.rest).await;
}
