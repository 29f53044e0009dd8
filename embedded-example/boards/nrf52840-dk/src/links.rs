//! The serial links, and their restart after an overrun.
//!
//! The HAL's driver counts bytes and DMA transfers. If its buffer fills while the processor is halted, these counts are
//! wrong from then on, and it never receives again. The driver's state is static, so creating a second driver repairs
//! the halves that the application holds.

use core::sync::atomic::{AtomicBool, Ordering};

use embassy_nrf::buffered_uarte::{self, BufferedUarte};
use embassy_nrf::interrupt::typelevel::{Handler, Interrupt};
use embassy_nrf::peripherals::{UARTE0, UARTE1};
use embassy_nrf::uarte::{self, Baudrate};
use embassy_nrf::{Peripherals, bind_interrupts, pac};

/// Half of the buffer holds what arrives during a sector erase at 115,200 baud.
const RX_LEN: usize = 2048;
const TX_LEN: usize = 512;

const UARTS: [pac::uarte::Uarte; 2] = [pac::UARTE0, pac::UARTE1];

/// The timers with which the driver counts received bytes.
const COUNTERS: [pac::timer::Timer; 2] = [pac::TIMER0, pac::TIMER1];

/// A capture register that the driver does not use.
const CAPTURE: usize = 2;

/// The RX pins, on GPIO port 1.
const INPUTS: [usize; 2] = [1, 3];

/// For each link, the receive buffer and then the transmit buffer.
static mut BUFFERS: [[u8; RX_LEN + TX_LEN]; 2] = [[0; _]; 2];

static HAS_OVERRUN: [AtomicBool; 2] = [const { AtomicBool::new(false) }; 2];

bind_interrupts!(struct Interrupts {
    UARTE0 => NoteOverrun<0>, buffered_uarte::InterruptHandler<UARTE0>;
    UARTE1 => NoteOverrun<1>, buffered_uarte::InterruptHandler<UARTE1>;
});

/// Runs before the driver's handler, which clears the error and the events.
struct NoteOverrun<const LINK: usize>;

impl<I: Interrupt, const LINK: usize> Handler<I> for NoteOverrun<LINK> {
    unsafe fn on_interrupt() {
        if UARTS[LINK].errorsrc().read().overrun() || has_filled_buffer(LINK) {
            HAS_OVERRUN[LINK].store(true, Ordering::Relaxed);
        }
    }
}

/// Returns whether the last transfer that the driver has prepared is complete, so that the DMA stands still.
///
/// The UART reports an overrun only when its FIFO is full, too, which would cost the next frame.
fn has_filled_buffer(link: usize) -> bool {
    let uart = UARTS[link];
    let counter = COUNTERS[link];
    if uart.events_dma().rx().end().read() == 0 {
        return false;
    }
    counter.tasks_capture(CAPTURE).write_value(1);
    let next_byte = counter.cc(CAPTURE).read() as usize % RX_LEN;
    let buffer = (&raw const BUFFERS).addr() + link * (RX_LEN + TX_LEN);
    let transfer = (uart.dma().rx().ptr().read() as usize).wrapping_sub(buffer);
    next_byte.wrapping_sub(transfer) >= RX_LEN / 2
}

/// Starts link 0 or 1.
///
/// # Safety
///
/// The link's UART must be disabled, and no call of an earlier driver may be executing.
pub(crate) unsafe fn start(link: usize, baudrate: Baudrate) -> BufferedUarte<'static> {
    // SAFETY: only the stopped UART uses this buffer, and the application gets none of the peripherals below.
    let ((input, output), parts) =
        unsafe { (BUFFERS[link].split_at_mut(RX_LEN), Peripherals::steal()) };
    let mut config = uarte::Config::default();
    config.baudrate = baudrate;
    macro_rules! driver {
        ($($part:ident),*) => {
            BufferedUarte::new($(parts.$part,)* Interrupts, config, input, output)
        };
    }
    let driver = match link {
        0 => driver!(UARTE0, TIMER0, PPI_CH0, PPI_CH1, PPI_GROUP0, P1_01, P1_02),
        _ => driver!(UARTE1, TIMER1, PPI_CH2, PPI_CH3, PPI_GROUP1, P1_03, P1_04),
    };
    // The driver leaves the input floating: an unplugged wire would pick up noise.
    let input = pac::P1.pin_cnf(INPUTS[link]);
    input.modify(|w| w.set_pull(pac::gpio::vals::Pull::Pullup));
    driver
}

/// Restarts each link that had an overrun. Its buffered bytes are lost, as on the wire.
pub(crate) fn restart_after_overrun() {
    for (link, uart) in UARTS.into_iter().enumerate() {
        if !HAS_OVERRUN[link].load(Ordering::Relaxed) {
            continue;
        }
        cortex_m::interrupt::free(|_| {
            stop(link);
            HAS_OVERRUN[link].store(false, Ordering::Relaxed);
            // SAFETY: the UART is disabled. The node calls this between its polls of the ports.
            let mut driver = unsafe { start(link, uart.baudrate().read().baudrate()) };
            // The next byte wakes a waiting reader, and sending a frame delimiter wakes a waiting writer.
            uart.intenset().write(|w| w.set_rxdrdy(true));
            let _ = driver.try_write(&[0]);
            core::mem::forget(driver);
        });
    }
}

/// Ends both transfers, empties the receive FIFO, and disables the UART.
fn stop(link: usize) {
    static mut DISCARDED: [u8; 8] = [0; _];
    let uart = UARTS[link];
    // This group has the channel that would start the next transfer.
    pac::PPI.tasks_chg(link).dis().write_value(1);
    perform(uart.tasks_dma().tx().stop(), uart.events_txstopped());
    uart.events_dma().tx().end().write_value(0);
    perform(uart.tasks_dma().rx().stop(), uart.events_rxto());
    let dma = uart.dma().rx();
    dma.ptr().write_value(&raw mut DISCARDED as u32);
    dma.maxcnt().write(|w| w.set_maxcnt(8));
    perform(uart.tasks_flushrx(), uart.events_dma().rx().end());
    uart.enable()
        .write(|w| w.set_enable(pac::uarte::vals::Enable::Disabled));
}

type Register<Access> = pac::common::Reg<u32, Access>;

/// Triggers a task, and waits for its event. A part that is already idle may send none, so this gives up after some
/// milliseconds.
fn perform(task: Register<pac::common::W>, done: Register<pac::common::RW>) {
    done.write_value(0);
    task.write_value(1);
    let _ = (0..50_000).any(|_| done.read() != 0);
}
