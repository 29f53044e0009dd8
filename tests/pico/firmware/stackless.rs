//! Must not link: its heap fits into the RAM, but leaves too little stack.
#![no_std]
#![no_main]

use embassy_executor::Spawner;
use pico::Pico;

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    Pico::take_with_heap::<8_000>(pico::heap!(230 * 1024)).await;
}
