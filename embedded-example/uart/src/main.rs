//! The example `lights` without a board crate: this file sets up the UARTs, the flash, the heap and the watchdog of a
//! Raspberry Pi Pico with embassy-rp. It has no console, and no panic recovery.
//!
//! | Pin | Use |
//! |---|---|
//! | GP0, GP1; GP4, GP5 | TX and RX of the links to both neighbours |
//! | GP2, GP3 | node ID: ground neither for 1, GP2 for 2, GP3 for 3 |
//! | GP13 | button: lets a blank board replace a dead one |
//! | GP14, GP15 | button that toggles the LEDs of all boards; LED |
#![no_std]
#![no_main]

use core::cell::RefCell;

use embassy_embedded_hal::adapter::BlockingAsync;
use embassy_executor::Spawner;
use embassy_futures::join::join3;
use embassy_futures::select::select;
use embassy_rp::clocks::RoscRng;
use embassy_rp::flash::{Blocking, Flash};
use embassy_rp::gpio::{Input, Level, Output, Pull};
use embassy_rp::peripherals::{UART0, UART1, WATCHDOG};
use embassy_rp::uart::{self, BufferedInterruptHandler, BufferedUart};
use embassy_rp::watchdog::Watchdog;
use embassy_rp::{bind_interrupts, pac};
use embassy_time::{Duration, Timer};
use embedded_alloc::LlffHeap;
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::store::{Layout, Store};
use raftbare_embedded::{Board, Context, StateMachine};
use serde::{Deserialize, Serialize};

const FLASH_LEN: usize = 2 * 1024 * 1024;
const WATCHDOG_PERIOD: Duration = Duration::from_secs(8);

/// The store begins where `memory.x` ends the program.
const LAYOUT: Layout = Layout {
    start: 1024 * 1024,
    sector_len: 4096,
    log_sectors: 4,
    snapshot_sectors: 1,
};

#[global_allocator]
static HEAP: LlffHeap = LlffHeap::empty();

static LIGHTS: Service<Lights> = Service::new();

bind_interrupts!(struct Irqs {
    UART0_IRQ => BufferedInterruptHandler<UART0>;
    UART1_IRQ => BufferedInterruptHandler<UART1>;
});

#[derive(Default, Clone, Serialize, Deserialize)]
struct Lights(bool);

impl StateMachine for Lights {
    type Command = ();
    type Answer = ();

    fn apply(&mut self, (): (), _context: &Context) {
        self.0 = !self.0;
    }
}

struct Pico(RefCell<Watchdog>);

impl Board for Pico {
    fn feed(&self) {
        self.0.borrow_mut().feed(WATCHDOG_PERIOD);
    }

    fn heap_free(&self) -> usize {
        HEAP.free()
    }
}

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    // SAFETY: this runs once, before the first allocation.
    unsafe {
        embedded_alloc::init!(HEAP, 48 * 1024);
    }
    let p = embassy_rp::init(Default::default());
    let mut watchdog = Watchdog::new(p.WATCHDOG);
    watchdog.start(WATCHDOG_PERIOD);

    let straps = [Input::new(p.PIN_2, Pull::Up), Input::new(p.PIN_3, Pull::Up)];
    // Wait until the pull-ups have charged the wires.
    Timer::after_millis(1).await;
    let id = 1 + u8::from(straps[0].is_low()) + 2 * u8::from(straps[1].is_low());

    // Buffered UARTs keep receiving while the executor is busy. The default is 115,200 baud.
    let [tx0, rx0, tx1, rx1] = &mut [[0; 512]; 4];
    let settings = uart::Config::default();
    let uarts = [
        BufferedUart::new(p.UART0, p.PIN_0, p.PIN_1, Irqs, tx0, rx0, settings),
        BufferedUart::new(p.UART1, p.PIN_4, p.PIN_5, Irqs, tx1, rx1, settings),
    ];
    let ports = uarts.map(BufferedUart::split).map(|(tx, rx)| (rx, tx));
    // Without a pull-up, the RX of an unplugged link picks up noise.
    for pin in [1, 5] {
        pac::PADS_BANK0.gpio(pin).modify(|pad| pad.set_pue(true));
    }

    let flash = BlockingAsync::new(Flash::<_, Blocking, FLASH_LEN>::new_blocking(p.FLASH));
    let store = Store::new(flash, LAYOUT).spread_over(LAYOUT.start..FLASH_LEN as u32);

    let config = Config::new(id, random_seed()).first_nodes(&[1, 2, 3]);
    let node = LIGHTS.run(config, ports, store, Pico(RefCell::new(watchdog)));
    let toggle = Input::new(p.PIN_14, Pull::Up);
    let replace = Input::new(p.PIN_13, Pull::Up);
    let led = Output::new(p.PIN_15, Level::Low);
    join3(node, serve_buttons(toggle, replace), show(led)).await;
}

/// After an error, the user sees no change, and presses again.
async fn serve_buttons(mut toggle: Input<'_>, mut replace: Input<'_>) {
    loop {
        let toggled = toggle.wait_for_falling_edge();
        let pressed = select(toggled, replace.wait_for_falling_edge()).await;
        if pressed.is_first() {
            let _ = LIGHTS.write(()).await;
        } else if let Some(id) = LIGHTS.status().members.joining.iter().next() {
            let _ = LIGHTS.replace_node(id).await;
        }
        // Debounce the buttons.
        Timer::after_millis(200).await;
    }
}

async fn show(mut led: Output<'_>) {
    let mut watcher = LIGHTS.watch();
    loop {
        let view = watcher.changed().await;
        led.set_level(view.current().is_some_and(|lights| lights.0).into());
    }
}

/// Samples the ring oscillator. Adjacent bits are correlated, so a seed takes many more than 64.
fn random_seed() -> u64 {
    (0..32).fold(0, |seed: u64, _| {
        (seed.rotate_left(32) ^ RoscRng.next_u64()).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    })
}

/// Resets the whole chip. A reset of the core alone would leave the outputs on.
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    // SAFETY: this function does not return, so the owner of the watchdog does not run again.
    Watchdog::new(unsafe { WATCHDOG::steal() }).trigger_reset();
    loop {}
}
