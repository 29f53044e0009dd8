//! The UARTs of the boards, with the delays of their drivers. Time passes in steps of one byte.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};

use embedded_io_async::{ErrorType, Read, Write};
use raftbare_embedded::link::Bus;

/// The behavior of a chip and its driver, with the settings of the board's package.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Chip {
    /// Most bytes that are not on the wire yet when `flush` returns.
    pub(crate) unsent: usize,
    /// Number of received bytes that wake the reader.
    pub(crate) threshold: usize,
    /// Length of the silence, in bytes, after which fewer bytes wake the reader.
    pub(crate) timeout: usize,
}

const THRESHOLD: usize = Bus::read_threshold(115_200) as usize;

/// embassy-rp: `flush` ignores the FIFO and the shift register. The timeout of the chip is 32 bits.
pub(crate) const PICO: Chip = Chip {
    unsent: 33,
    threshold: THRESHOLD,
    timeout: 4,
};

/// embassy-nrf: each byte wakes the reader. `flush` waits for the end of the DMA transfer, not for the transmitter to stop,
/// so assume that two bytes are left.
pub(crate) const NRF52840: Chip = Chip {
    unsent: 2,
    threshold: 1,
    timeout: 1,
};

/// embassy-stm32: `flush` waits for "transmission complete". `eager_reads` or an idle line wake the reader.
pub(crate) const NUCLEO: Chip = Chip {
    unsent: 0,
    threshold: THRESHOLD,
    timeout: 1,
};

/// esp-hal: `flush` waits for an idle transmitter. `fifo_full_threshold` or the default timeout wake the reader.
pub(crate) const ESP32_C3: Chip = Chip {
    unsent: 0,
    threshold: THRESHOLD,
    timeout: 10,
};

#[derive(Default)]
struct State {
    output: VecDeque<u8>,
    input: VecDeque<u8>,
    /// Number of bytes of the input that the driver has reported.
    readable: usize,
    silence: usize,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

#[derive(Clone)]
pub(crate) struct Uart {
    chip: Chip,
    state: Rc<RefCell<State>>,
}

impl Uart {
    pub(crate) fn new(chip: Chip) -> Self {
        let state = Rc::default();
        Self { chip, state }
    }

    /// Returns the byte that leaves the chip in this step.
    pub(crate) fn send(&self) -> Option<u8> {
        let mut state = self.state.borrow_mut();
        let byte = state.output.pop_front()?;
        if state.output.len() <= self.chip.unsent {
            state.writer.take().into_iter().for_each(Waker::wake);
        }
        Some(byte)
    }

    /// Takes the byte that is on the wire in this step.
    pub(crate) fn receive(&self, byte: Option<u8>) {
        let mut state = self.state.borrow_mut();
        state.input.extend(byte);
        state.silence = byte.map_or(state.silence + 1, |_| 0);
        let new = state.input.len() - state.readable;
        if new >= self.chip.threshold || new > 0 && state.silence >= self.chip.timeout {
            state.readable += new;
            state.reader.take().into_iter().for_each(Waker::wake);
        }
    }
}

impl ErrorType for Uart {
    type Error = Infallible;
}

impl Read for Uart {
    async fn read(&mut self, bytes: &mut [u8]) -> Result<usize, Infallible> {
        poll_fn(|context| {
            let mut state = self.state.borrow_mut();
            if state.readable == 0 {
                state.reader = Some(context.waker().clone());
                return Poll::Pending;
            }
            let len = state.readable.min(bytes.len());
            state.readable -= len;
            for (place, byte) in bytes.iter_mut().zip(state.input.drain(..len)) {
                *place = byte;
            }
            Poll::Ready(Ok(len))
        })
        .await
    }
}

impl Write for Uart {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, Infallible> {
        self.state.borrow_mut().output.extend(bytes);
        Ok(bytes.len())
    }

    async fn flush(&mut self) -> Result<(), Infallible> {
        poll_fn(|context| {
            let mut state = self.state.borrow_mut();
            if state.output.len() <= self.chip.unsent {
                return Poll::Ready(Ok(()));
            }
            state.writer = Some(context.waker().clone());
            Poll::Pending
        })
        .await
    }
}
