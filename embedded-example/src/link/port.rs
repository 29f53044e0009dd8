//! Connects the router to readers and writers.

use core::cell::RefCell;

use embassy_futures::join::{join, join_array};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::signal::Signal;
use embassy_time::{Duration, Instant, Timer};
use embedded_io_async::{Read, Write};

use super::frame::{Frame, Kind, MAX_PAYLOAD, MAX_WIRE};
use super::queue::FrameQueue;
use super::router::{Counters, Router};
use super::wiring::Wiring;
use crate::log::log;

/// The interval between the hellos of a board, and between the updates of its [`Wiring`].
const HELLO_INTERVAL: Duration = Duration::from_secs(1);

/// A node's serial ports, for use within one task. Received frames wait in an inbox, outgoing frames in the router's
/// queues.
#[expect(
    missing_debug_implementations,
    reason = "signals and channels do not implement it"
)]
pub struct Link<const PORTS: usize> {
    router: RefCell<Router<PORTS>>,
    inbox: RefCell<FrameQueue>,
    arrived: Signal<NoopRawMutex, ()>,
    wakers: [Signal<NoopRawMutex, ()>; PORTS],
}

impl<const PORTS: usize> Link<PORTS> {
    /// Creates the link of a node; see [`Router::new`].
    // Not inlined, so that the value is built in place and not copied on the stack.
    #[inline(never)]
    #[must_use]
    pub const fn new(own: u8, first_number: u16) -> Self {
        Self {
            router: RefCell::new(Router::new(own, first_number)),
            inbox: RefCell::new(FrameQueue::new()),
            arrived: Signal::new(),
            wakers: [const { Signal::new() }; PORTS],
        }
    }

    /// Sends a payload to a node, on a best-effort basis.
    pub fn send(&self, to: u8, kind: Kind, payload: heapless::Vec<u8, MAX_PAYLOAD>) {
        let now = Instant::now();
        self.router.borrow_mut().send(to, kind, payload, now);
        self.wake_writers();
    }

    /// Waits for the next frame for this node.
    pub async fn receive(&self) -> Frame {
        loop {
            let frame = self.inbox.borrow_mut().pop();
            match frame {
                Some(frame) => return frame,
                None => self.arrived.wait().await,
            }
        }
    }

    /// Returns the frame counters.
    #[must_use]
    pub fn counters(&self) -> Counters {
        self.router.borrow().counters()
    }

    /// Returns the port on which frames to a node are sent now, if its route is known.
    #[must_use]
    #[doc(alias = "route")]
    pub fn way_to(&self, address: u8) -> Option<usize> {
        self.router.borrow().way_to(address, Instant::now())
    }

    /// Returns what has arrived in the last seconds. Precondition: [`monitor`](Self::monitor) runs.
    pub(crate) fn wiring(&self) -> Wiring {
        self.router.borrow().wiring()
    }

    /// Sets two bytes that this node announces to all others, whether it has messages for them or not.
    pub(crate) fn set_label(&self, label: u16) {
        self.router.borrow_mut().set_label(label);
        self.wake_writers();
    }

    /// Returns the label that another node has announced in the last seconds.
    pub(crate) fn label_of(&self, address: u8) -> Option<u16> {
        self.router.borrow().label_of(address)
    }

    /// Sends hellos and updates the [`wiring`](Self::wiring), forever. Calls `on_update` at the start and after each update.
    pub(crate) async fn monitor(&self, on_update: impl Fn()) -> ! {
        loop {
            on_update();
            self.router.borrow_mut().send_hellos();
            self.wake_writers();
            Timer::after(HELLO_INTERVAL).await;
            self.router.borrow_mut().tick();
        }
    }

    /// Reads from all ports and writes to them, forever.
    pub(crate) async fn run<R: Read, W: Write>(&self, ports: [(R, W); PORTS]) {
        let mut port = 0;
        let links = ports.map(|(reader, writer)| {
            let index = port;
            port += 1;
            async move {
                join(self.read_from(index, reader), self.write_to(index, writer)).await;
            }
        });
        join_array(links).await;
    }

    /// Reads from a port forever.
    pub async fn read_from(&self, port: usize, mut reader: impl Read) -> ! {
        let mut bytes = [0; 64];
        loop {
            match reader.read(&mut bytes).await {
                // An overrun, a framing error: bytes are missing.
                Err(_) => self.router.borrow_mut().note_gap(port),
                Ok(0) => Timer::after(Duration::from_millis(10)).await,
                Ok(len) => self.on_bytes(port, bytes.get(..len).unwrap_or_default()),
            }
        }
    }

    /// Writes to a port forever.
    pub async fn write_to(&self, port: usize, mut writer: impl Write) -> ! {
        let mut wire = [0; MAX_WIRE];
        loop {
            let Some(len) = self.encode_next(port, &mut wire) else {
                self.wakers[port].wait().await;
                continue;
            };
            // A frame that could not be written is lost, as on the wire.
            let written = writer.write_all(wire.get(..len).unwrap_or_default()).await;
            if written.is_err() {
                log!(warn, "cannot write to port {}", port);
                self.router.borrow_mut().count_dropped();
            }
        }
    }

    /// Encodes the next frame for a port, and returns its length on the wire.
    // Not inlined, so that the frame is on the stack only during this call.
    #[inline(never)]
    fn encode_next(&self, port: usize, wire: &mut [u8; MAX_WIRE]) -> Option<usize> {
        let frame = self.router.borrow_mut().next(port)?;
        Some(frame.encode(wire))
    }

    #[inline(never)]
    fn on_bytes(&self, port: usize, bytes: &[u8]) {
        let now = Instant::now();
        for &byte in bytes {
            let frame = self.router.borrow_mut().receive(port, byte, now);
            if let Some(frame) = frame {
                // If the inbox is full, the oldest frames are dropped.
                self.inbox.borrow_mut().push(&frame);
                self.arrived.signal(());
            }
        }
        self.wake_writers();
    }

    fn wake_writers(&self) {
        if self.router.borrow_mut().take_has_queued() {
            for waker in &self.wakers {
                waker.signal(());
            }
        }
    }
}
