//! [`Bus`]: collision avoidance on a half-duplex link that all boards share.

use core::cell::Cell;

use embassy_sync::blocking_mutex::CriticalSectionMutex;
use embassy_time::{Duration, Instant, Timer};
use embedded_io_async::{ErrorType, Read, Write};

/// One pair of wires for all boards, such as RS-485 with a transceiver at each board.
///
/// Only one board can send at a time. So a board waits until the bus is idle, and then for a random number of slots. If
/// two boards still start at the same moment, their frames collide, and are retransmitted later.
///
/// Five boards need a longer [election timeout](crate::service::Config::timing). If they all write without a pause, the
/// state of a follower can still become stale. If you set up the UART yourself, pull RX up against noise on the idle bus. A
/// board that hangs while it sends jams all others: see the hardware guide.
///
/// Give the port to a [`Link`](super::Link) or a [`Service`](crate::service::Service) with one port:
///
/// ```
/// use embedded_io_async::{Read, Write};
/// use raftbare_embedded::link::{Bus, Link};
///
/// async fn carry(seed: u64, uart: (impl Read, impl Write), mut set_sending: impl FnMut(bool)) {
///     let bus = Bus::new(seed);
///     let (reader, writer) = bus.port(uart, |is_sending| set_sending(is_sending));
///     let link = Link::<1>::new(1, 0);
///     embassy_futures::join::join(link.read_from(0, reader), link.write_to(0, writer)).await;
/// }
/// ```
#[derive(Debug)]
pub struct Bus {
    random: Cell<u64>,
    /// When the last bytes were received or sent.
    busy: Cell<Instant>,
}

/// The backoff slot: longer than a board needs to detect that another board is sending, a few bytes at 115,200 baud.
const SLOT: Duration = Duration::from_millis(1);

/// Maximum number of slots that a board waits.
const SLOTS: u64 = 8;

/// Maximum number of frames in one turn. A leader sends about half of all frames, and would fall behind with one per
/// turn.
const FRAMES_PER_TURN: u8 = 8;

/// A turn ends after a longer gap between two frames, because another board may start sending.
const MAX_GAP: Duration = Duration::from_micros(300);

/// Duration of a byte at 115,200 baud, the lowest speed of a bus, in microseconds.
const BYTE_US: u32 = 87;

/// Maximum number of bytes still in the UART when `flush` returns. A Pico has a FIFO of 32 bytes, and a shift register.
const MAX_UNSENT: u32 = 33;

/// Only a write of more than `MAX_UNSENT` bytes reveals the speed of the UART, and a follower's frames are shorter. So these
/// delimiters precede the first frames. One would do, unless a flash erase stalls it.
const PADDING: [u8; 96] = [0; _];
const PADDED_FRAMES: u8 = 4;

/// See [`Bus::on_use`].
static PREPARE: CriticalSectionMutex<Cell<fn()>> = CriticalSectionMutex::new(Cell::new(|| {}));

impl Bus {
    /// Creates this board's end of the bus. Each board needs a different seed.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self {
            // Never 0, which xorshift cannot leave. Seeds 2 and 3 must stay different.
            random: Cell::new(seed << 1 | 1),
            busy: Cell::new(Instant::MIN),
        }
    }

    /// Returns the number of received bytes after which a `read` of the UART must return, at this speed.
    ///
    /// Until the `read` returns, a board does not know that the bus is busy. Most drivers wait longer by default; the
    /// board crates set this threshold.
    #[must_use]
    pub const fn read_threshold(baud: u32) -> u16 {
        // 0.35 ms.
        baud.div_ceil(28_800) as u16
    }

    /// Sets the function that each later [`port`](Self::port) calls.
    ///
    /// This is for board crates. A low threshold costs CPU time, which firmware without a bus can save.
    pub fn on_use(prepare: fn()) {
        PREPARE.lock(|hook| hook.set(prepare));
    }

    /// Returns the port for a UART.
    ///
    /// `set_sending` switches the transceiver to sending before each frame, and back after it. If the UART does that
    /// itself, pass `|_| {}`.
    ///
    /// The UART should run at 115,200 baud or more, with the [`read_threshold`](Self::read_threshold). Its `flush` can then
    /// return while up to 33 bytes are still in the chip: the port waits for them.
    pub fn port<R: Read, W: Write, D: FnMut(bool)>(
        &self,
        (reader, writer): (R, W),
        set_sending: D,
    ) -> (BusReader<'_, R>, BusWriter<'_, W, D>) {
        PREPARE.lock(Cell::get)();
        let reader = BusReader { bus: self, reader };
        let writer = BusWriter {
            bus: self,
            writer,
            set_sending,
            byte_us: BYTE_US,
            end: Instant::MIN,
            frames_left: 0,
            paddings_left: PADDED_FRAMES,
        };
        (reader, writer)
    }

    fn mark_busy(&self) {
        self.busy.set(Instant::now());
    }

    /// Waits until this board may send.
    async fn wait_for_turn(&self) {
        loop {
            let busy = self.busy.get();
            // Back off even if the bus has been idle: boards often want to send at the same moment.
            Timer::after(SLOT * self.next_slots()).await;
            // Otherwise, another board has started first.
            if self.busy.get() == busy {
                return;
            }
        }
    }

    /// xorshift64*: not cryptographic, but a different sequence at each node.
    fn next_slots(&self) -> u32 {
        let mut random = self.random.get();
        random ^= random >> 12;
        random ^= random << 25;
        random ^= random >> 27;
        self.random.set(random);
        let high = random.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 32;
        u32::try_from(1 + high % SLOTS).unwrap_or(1)
    }
}

/// The input of a [`Bus`].
#[derive(Debug)]
pub struct BusReader<'a, R> {
    bus: &'a Bus,
    reader: R,
}

impl<R: ErrorType> ErrorType for BusReader<'_, R> {
    type Error = R::Error;
}

impl<R: Read> Read for BusReader<'_, R> {
    async fn read(&mut self, bytes: &mut [u8]) -> Result<usize, R::Error> {
        let read = self.reader.read(bytes).await;
        // An error also means that the bus was busy.
        self.bus.mark_busy();
        read
    }
}

/// The output of a [`Bus`]. Each write is a frame.
#[derive(Debug)]
pub struct BusWriter<'a, W, D> {
    bus: &'a Bus,
    writer: W,
    set_sending: D,
    /// An upper bound for the duration of a byte, in microseconds.
    byte_us: u32,
    /// When the last frame has left the chip.
    end: Instant,
    /// Number of frames that can follow in the same turn.
    frames_left: u8,
    paddings_left: u8,
}

impl<W, D> BusWriter<'_, W, D> {
    /// Returns when the last of `len` bytes has left the chip. Call this when `flush` returns.
    fn end_of_frame(&mut self, start: Instant, len: usize) -> Instant {
        let len = u32::try_from(len).unwrap_or(u32::MAX);
        // At least these bytes have left by now, which reveals a faster UART.
        if let sent @ 1.. = len.saturating_sub(MAX_UNSENT) {
            // The clock counts whole ticks.
            let elapsed = start.elapsed() + Duration::from_ticks(1);
            let elapsed_us = u32::try_from(elapsed.as_micros()).unwrap_or(u32::MAX);
            self.byte_us = self.byte_us.min(elapsed_us.div_ceil(sent));
        }
        // The driver needs a moment to begin.
        start + Duration::from_micros((u64::from(len) + 2) * u64::from(self.byte_us))
    }
}

impl<W: ErrorType, D> ErrorType for BusWriter<'_, W, D> {
    type Error = W::Error;
}

impl<W: Write, D: FnMut(bool)> Write for BusWriter<'_, W, D> {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, W::Error> {
        if self.frames_left == 0 || Instant::now() > self.end + MAX_GAP {
            self.bus.wait_for_turn().await;
            self.frames_left = FRAMES_PER_TURN;
        }
        self.frames_left -= 1;
        (self.set_sending)(true);
        let start = Instant::now();
        let padding: &[u8] = if self.paddings_left > 0 {
            &PADDING
        } else {
            &[]
        };
        self.paddings_left = self.paddings_left.saturating_sub(1);
        let padded = self.writer.write_all(padding).await;
        let written = padded.and(self.writer.write_all(bytes).await);
        let flushed = written.and(self.writer.flush().await);
        if flushed.is_ok() {
            self.end = self.end_of_frame(start, padding.len() + bytes.len());
            Timer::at(self.end).await;
        }
        (self.set_sending)(false);
        self.bus.mark_busy();
        flushed.map(|()| bytes.len())
    }

    async fn flush(&mut self) -> Result<(), W::Error> {
        Ok(())
    }
}
