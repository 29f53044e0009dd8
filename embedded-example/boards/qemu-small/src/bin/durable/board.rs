//! A board of the test: its power switch, its UARTs, its flash and its firmware.

use core::cell::Cell;
use core::convert::Infallible;
use core::pin::pin;

use embassy_futures::select::{Either, select};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::pipe::Pipe;
use embassy_sync::signal::Signal;
use embassy_time::Timer;
use embedded_io_async::{ErrorType, Write};
use raftbare_embedded::store::Store;

use crate::flash::{Activity, Flash, LAYOUT};
use crate::history::{Client, History};
use raftbare::replica::Start;

use crate::node::{self, Stop};
use crate::port::Port;
use crate::random::Random;

/// The receive buffer of a UART.
type Buffer = Pipe<NoopRawMutex, 256>;

pub(crate) struct Board {
    pub(crate) flash: Flash,
    inputs: [Buffer; 2],
    noise: Random,
    is_on: Cell<bool>,
    power_on: Signal<NoopRawMutex, Start>,
    power_cut: Signal<NoopRawMutex, ()>,
}

impl Board {
    pub(crate) fn new(seed: u32) -> Self {
        Self {
            flash: Flash::blank(seed),
            inputs: [Buffer::new(), Buffer::new()],
            noise: Random::new(!seed),
            is_on: Cell::new(false),
            power_on: Signal::new(),
            power_cut: Signal::new(),
        }
    }

    /// Does nothing if the board is on.
    pub(crate) fn switch_on(&self, start: Start) {
        if !self.is_on.replace(true) {
            self.inputs.iter().for_each(Buffer::clear);
            self.power_on.signal(start);
        }
    }

    /// Cuts the power, and returns what the flash was doing. Precondition: the board is on.
    pub(crate) fn switch_off(&self) -> Activity {
        self.is_on.set(false);
        self.power_cut.signal(());
        self.flash.activity.replace(Activity::Idle)
    }
}

/// Runs one board of a ring whenever it has power. All boards share this code, so the image holds it once.
pub(crate) async fn run(boards: &[Board; 3], index: usize, history: &History) {
    let board = &boards[index];
    let next = &boards[(index + 1) % 3];
    let previous = &boards[(index + 2) % 3];
    loop {
        let start = board.power_on.wait().await;
        let id = index as u8 + 1;
        let port = |input, output, peer| {
            let noise = &board.noise;
            Port::new((input, Transmitter { output, noise }), id, peer)
        };
        let mut ports = [
            port(&board.inputs[0], &previous.inputs[1], (id + 1) % 3 + 1),
            port(&board.inputs[1], &next.inputs[0], id % 3 + 1),
        ];
        let mut store = Store::new(&board.flash, LAYOUT);
        let mut client = Client::new(history, index);
        let firmware = pin!(node::run(id, start, &mut ports, &mut store, &mut client));
        // The power cut is polled first, so the firmware takes no further step.
        match select(board.power_cut.wait(), firmware).await {
            Either::First(()) => {}
            // The details are left out, because their `Debug` code would take the chip's flash.
            Either::Second(Err(Stop::Open(_) | Stop::Start(_))) => {
                panic!("node {id} cannot open its store")
            }
            Either::Second(Err(Stop::Store(_))) => panic!("the store of node {id} has failed"),
            Either::Second(Err(Stop::SnapshotLength(_))) => panic!("node {id} has a bad snapshot"),
        }
    }
}

/// Sends at 115,200 baud. Some bytes are lost on the wire, and all that do not fit into the receiver's buffer.
struct Transmitter<'a> {
    output: &'a Buffer,
    noise: &'a Random,
}

impl ErrorType for Transmitter<'_> {
    type Error = Infallible;
}

impl Write for Transmitter<'_> {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, Infallible> {
        const BYTES_PER_MS: usize = 11;
        Timer::after_millis(1).await;
        let bytes = &bytes[..bytes.len().min(BYTES_PER_MS)];
        if self.noise.below(300) == 0 {
            return Ok(bytes.len());
        }
        Ok(self.output.try_write(bytes).unwrap_or(bytes.len()))
    }

    async fn flush(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}
