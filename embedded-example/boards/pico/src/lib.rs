//! The parts of a Raspberry Pi Pico, or Pico 2, for a firmware: [`Pico::take`].
//!
//! | Pin | What |
//! |---|---|
//! | GP0, GP1 | link 0: TX, RX |
//! | GP4, GP5 | link 1: TX, RX |
//! | GP2, GP3, GP6 | node ID minus one, as bits 0, 1, 2: a grounded pin is a 1 |
//! | GP25 | status LED, on the board; with the feature `wireless`, for a Pico W or Pico 2 W, an LED at GP22 |
//! | USB | free, for a console |
//! | the others | free: see [`Pins`] |
#![no_std]

#[macro_use]
mod free;
mod reset;

use embassy_embedded_hal::adapter::BlockingAsync;
use embassy_rp::clocks::RoscRng;
use embassy_rp::flash::{Blocking, Flash};
use embassy_rp::gpio::{Input, Level, Output, Pull};
use embassy_rp::peripherals::{FLASH, UART0, UART1, USB};
use embassy_rp::uart::{
    BufferedInterruptHandler, BufferedUart, BufferedUartRx, BufferedUartTx, Config as UartConfig,
};
use embassy_rp::{bind_interrupts, pac, usb, watchdog};
use embassy_time::{Duration, Timer};
use raftbare_embedded::link::Bus;
use raftbare_embedded::store::Store;
use raftbare_embedded::watchdog::{DEFAULT_MS, checked_ms};
use static_cell::StaticCell;

#[cfg(not(feature = "pico2"))]
const FLASH_LEN: usize = 2 * 1024 * 1024;
#[cfg(feature = "pico2")]
const FLASH_LEN: usize = 4 * 1024 * 1024;

pub use board_common::{Heap, heap};
pub use free::FreePeripherals;

/// The address of the flash.
const FLASH_START: usize = 0x1000_0000;

/// The RX pins of the serial links.
const LINK_INPUTS: [usize; 2] = [1, 5];

bind_interrupts!(struct Interrupts {
    UART0_IRQ => BufferedInterruptHandler<UART0>;
    UART1_IRQ => BufferedInterruptHandler<UART1>;
    USBCTRL_IRQ => usb::InterruptHandler<USB>;
});

/// The reader and the writer of a serial link.
pub type Port = (BufferedUartRx, BufferedUartTx);

/// The flash on the board.
pub type PicoFlash = BlockingAsync<Flash<'static, FLASH, Blocking, FLASH_LEN>>;

/// The watchdog of the chip, and its period in milliseconds.
pub struct ChipWatchdog(watchdog::Watchdog, u32);

impl board_common::Watchdog for ChipWatchdog {
    fn feed(&mut self) {
        self.0.feed(Duration::from_millis(self.1.into()));
    }

    fn period_ms(&self) -> Option<u32> {
        Some(self.1)
    }
}

/// The LED, the watchdog, and the memory figures.
pub type Rest = board_common::Rest<Output<'static>, ChipWatchdog>;

/// The parts of the board.
pub struct Pico {
    /// The node ID, from the strap pins.
    pub id: u8,
    /// A random seed, which differs after each boot.
    pub seed: u64,
    pub ports: [Port; 2],
    pub store: Store<PicoFlash>,
    pub usb: usb::Driver<'static, USB>,
    pub pins: Pins,
    pub rest: Rest,
}

board_common::pins! {
    embassy_rp:
    gp7 = PIN_7,
    gp8 = PIN_8,
    gp9 = PIN_9,
    gp10 = PIN_10,
    gp11 = PIN_11,
    gp12 = PIN_12,
    gp13 = PIN_13,
    gp14 = PIN_14,
    gp15 = PIN_15,
    gp16 = PIN_16,
    gp17 = PIN_17,
    gp18 = PIN_18,
    gp19 = PIN_19,
    gp20 = PIN_20,
    gp21 = PIN_21,
    #[cfg(not(feature = "wireless"))]
    gp22 = PIN_22,
    gp26 = PIN_26,
    gp27 = PIN_27,
    gp28 = PIN_28,
}

impl Pico {
    /// Starts the heap, the clocks and the watchdog, and returns all parts. Call this once, before anything else.
    ///
    /// # Panics
    ///
    /// If it is called again.
    pub async fn take() -> Self {
        Self::take_all().await.0
    }

    /// Like [`take`](Self::take), but also returns the free peripherals, such as ADC, I2C and SPI. Call only one of the two.
    pub async fn take_all() -> (Self, FreePeripherals) {
        Self::take_with_watchdog::<DEFAULT_MS>().await
    }

    /// Like [`take_all`](Self::take_all), with a watchdog period of `MS` milliseconds: 1,000 to the default of 8,000.
    ///
    /// See [`raftbare_embedded::watchdog`] for how to choose it.
    pub async fn take_with_watchdog<const MS: u32>() -> (Self, FreePeripherals) {
        Self::take_with_heap::<MS>(Heap::default()).await
    }

    /// Like [`take_with_watchdog`](Self::take_with_watchdog), with a heap of your size in place of 48 KiB:
    /// `Pico::take_with_heap::<8_000>(pico::heap!(128 * 1024))`. Give all boards of a cluster the same size: a leader with a larger heap
    /// admits a state that crashes the others.
    pub async fn take_with_heap<const MS: u32>(heap: Heap) -> (Self, FreePeripherals) {
        let start_reason = match board_common::start_with(heap, reset::reset_chip) {
            "power" if reset::has_hung() => "watchdog",
            reason => reason,
        };
        let parts = embassy_rp::init(embassy_rp::config::Config::default());
        let mut watchdog = watchdog::Watchdog::new(parts.WATCHDOG);
        reset::set_hang_marker();
        watchdog.start(Duration::from_millis(checked_ms::<MS>().into()));
        let straps = [
            Input::new(parts.PIN_2, Pull::Up),
            Input::new(parts.PIN_3, Pull::Up),
            Input::new(parts.PIN_6, Pull::Up),
        ];
        // Wait until the pull-ups have charged the wires.
        Timer::after_millis(1).await;
        let id = board_common::node_id(straps.each_ref().map(Input::is_low));
        // The straps keep their pull-ups: a floating pin draws current.
        core::mem::forget(straps);
        static BUFFERS: StaticCell<[[u8; 512]; 4]> = StaticCell::new();
        let [out_0, in_0, out_1, in_1] = BUFFERS.init([[0; 512]; 4]);
        let mut speed = UartConfig::default();
        speed.baudrate = board_common::BAUD;
        let link_0 = BufferedUart::new(
            parts.UART0,
            parts.PIN_0,
            parts.PIN_1,
            Interrupts,
            out_0,
            in_0,
            speed,
        );
        let link_1 = BufferedUart::new(
            parts.UART1,
            parts.PIN_4,
            parts.PIN_5,
            Interrupts,
            out_1,
            in_1,
            speed,
        );
        // The driver leaves the inputs floating: an unplugged wire would pick up noise.
        for pin in LINK_INPUTS {
            pac::PADS_BANK0.gpio(pin).modify(|pad| pad.set_pue(true));
        }
        Bus::on_use(lower_read_thresholds);
        let ports = [link_0, link_1].map(|link| {
            let (writer, reader) = link.split();
            (reader, writer)
        });
        let flash = Flash::new_blocking(parts.FLASH);
        #[cfg(not(feature = "wireless"))]
        let led = parts.PIN_25;
        #[cfg(feature = "wireless")]
        let led = parts.PIN_22;
        let board = Self {
            id,
            seed: random_seed(),
            ports,
            store: Store::new(
                BlockingAsync::new(flash),
                board_common::store_layout(FLASH_START),
            )
            .spread_over(board_common::store_ring(FLASH_START)),
            usb: usb::Driver::new(parts.USB, Interrupts),
            pins: free_pins!(parts),
            rest: Rest::new(
                Output::new(led, Level::Low),
                false,
                ChipWatchdog(watchdog, MS),
                start_reason,
            ),
        };
        (board, free_peripherals!(parts))
    }
}

/// Samples the ring oscillator. Adjacent bits are correlated, so a seed takes many more than 64.
fn random_seed() -> u64 {
    (0..32).fold(0, |seed: u64, _| {
        (seed.rotate_left(32) ^ RoscRng.next_u64()).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    })
}

/// Lets the UARTs report received bytes early enough for a [`Bus`]. The driver waits for 28 bytes.
fn lower_read_thresholds() {
    // The levels are 4, 8, 16, 24 and 28 bytes.
    let level = (Bus::read_threshold(board_common::BAUD) / 8).min(4) as u8;
    for uart in [pac::UART0, pac::UART1] {
        uart.uartifls().modify(|w| w.set_rxiflsel(level));
    }
}
