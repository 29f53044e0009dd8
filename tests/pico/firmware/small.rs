//! A small service without a console, whose panic handler ignores the location. For `scripts/small.txt`.
//!
//! GP14 toggles the LEDs at GP15, GP13 writes a poison command, GP18 panics in a task, and GP16 switches the bug on.
#![no_std]
#![no_main]

use core::sync::atomic::{AtomicBool, Ordering::Relaxed};

use embassy_executor::Spawner;
use embassy_futures::join::join3;
use embassy_rp::gpio::{Input, Level, Output, Pull};
use embassy_time::Timer;
use pico::Pico;
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    // SAFETY: the instruction raises a HardFault, whose handler resets the board.
    unsafe { core::arch::asm!("udf #0", options(noreturn)) }
}

static HAS_BUG: AtomicBool = AtomicBool::new(false);
static LIGHTS: Service<Lights> = Service::new();

#[derive(Default, Clone, Serialize, Deserialize)]
struct Lights(bool);

#[derive(Clone, Copy, Serialize, Deserialize)]
enum Command {
    Toggle,
    Poison,
}

impl StateMachine for Lights {
    type Command = Command;
    type Answer = ();

    fn apply(&mut self, command: Command, _context: &Context) {
        match command {
            Command::Toggle => self.0 = !self.0,
            Command::Poison => assert!(!HAS_BUG.load(Relaxed)),
        }
    }
}

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let pico = Pico::take().await;
    let pins = pico.pins;
    HAS_BUG.store(Input::new(pins.gp16, Pull::Up).is_low(), Relaxed);
    let config = Config::new(pico.id, pico.seed).first_nodes(&[1, 2, 3]);
    let node = LIGHTS.run(config, pico.ports, pico.store, pico.rest);
    let buttons = [
        (Input::new(pins.gp14, Pull::Up), Command::Toggle),
        (Input::new(pins.gp13, Pull::Up), Command::Poison),
    ];
    let crash_button = Input::new(pins.gp18, Pull::Up);
    let write = async {
        loop {
            Timer::after_millis(20).await;
            assert!(crash_button.is_high());
            for (button, command) in &buttons {
                if button.is_low() {
                    let _ = LIGHTS.write(*command).await;
                    // One command for each press.
                    Timer::after_millis(500).await;
                }
            }
        }
    };
    let mut led = Output::new(pins.gp15, Level::Low);
    let mut watcher = LIGHTS.watch();
    let show = async {
        loop {
            let view = watcher.changed().await;
            led.set_level(view.current().is_some_and(|lights| lights.0).into());
        }
    };
    join3(node, write, show).await;
}
