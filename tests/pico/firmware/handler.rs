//! A program with its own HardFault handler, which replaces that of the board and switches GP15 on.
#![no_std]
#![no_main]

use cortex_m_rt::{ExceptionFrame, exception};
use embassy_executor::Spawner;
use embassy_rp::gpio::{Level, Output};
use embassy_rp::peripherals::PIN_15;
use pico::Pico;

#[exception]
unsafe fn HardFault(_frame: &ExceptionFrame) -> ! {
    // SAFETY: nothing else uses this pin.
    let _pin = Output::new(unsafe { PIN_15::steal() }, Level::High);
    loop {
        core::hint::spin_loop();
    }
}

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let _pico = Pico::take().await;
    core::future::pending().await
}
