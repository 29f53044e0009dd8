//! Chooses the port for each frame.
//!
//! A frame is sent on the port on which its destination was last heard. If that route has expired, and for every eighth
//! frame, the frame is flooded to all ports. So routes are learned in a ring as well as in a triangle, and again after
//! a wire breaks. Nodes forward frames that have hops left. Duplicates are recognized by their sequence number, and
//! dropped.
//!
//! Snapshot chunks are exempt from the periodic flooding, and Raft messages have priority over them. Forwarded frames
//! alternate with the node's own.

mod hellos;

use embassy_time::{Duration, Instant};

use super::dedup::DedupWindow;
use super::frame::{Frame, Kind, MAX_PAYLOAD};
use super::hello::{LastHello, OwnHellos};
use super::monitor::{History, PortMonitor};
use super::queue::SendQueue;
use super::{MAX_ADDRESS, Receiver};

const TABLE: usize = MAX_ADDRESS as usize + 1;

/// The initial hop limit: enough for the long way round a ring of seven.
const HOPS: u8 = 6;

/// A route expires after this time without a frame from its node.
const ROUTE_LIFE: Duration = Duration::from_millis(400);

/// One in this many frames to a node is flooded to all ports.
const FLOOD_EVERY: u8 = 8;

/// The frame counters of a node.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Counters {
    /// Frames for this node.
    pub received: u32,
    /// Frames that this node has originated.
    pub sent: u32,
    /// Frames of other nodes that were forwarded.
    pub forwarded: u32,
    /// Duplicates that were dropped.
    pub duplicates: u32,
    /// Frames that could not be decoded, or failed the checksum.
    pub damaged: u32,
    /// Frames that were dropped because the queue of a port was full, or its writer failed.
    pub dropped: u32,
}

impl Counters {
    const NEW: Self = Self {
        received: 0,
        sent: 0,
        forwarded: 0,
        duplicates: 0,
        damaged: 0,
        dropped: 0,
    };
}

/// The routing state for one node.
#[derive(Debug, Clone, Copy)]
struct Peer {
    window: Option<DedupWindow>,
    /// Number of frames to this peer since the last flood. Always below `FLOOD_EVERY`.
    since_flood: u8,
    hello: LastHello,
}

impl Peer {
    const NEW: Self = Self {
        window: None,
        since_flood: 0,
        hello: LastHello::NONE,
    };
}

/// Routes frames through a node with this number of ports.
#[derive(Debug)]
pub struct Router<const PORTS: usize> {
    own: u8,
    /// The sequence number of the last frame that this node has sent.
    seq: u16,
    queues: [SendQueue; PORTS],
    receivers: [Receiver; PORTS],
    peers: [Peer; TABLE],
    counters: Counters,
    /// Whether a frame was queued since the last `take_has_queued`.
    has_queued: bool,
    hellos: OwnHellos,
    monitors: [PortMonitor; PORTS],
    /// Hellos of another board with this board's address.
    duplicate: History,
}

impl<const PORTS: usize> Router<PORTS> {
    /// Creates the router of the node with this address. `first_number`, the initial sequence number, should differ
    /// after each boot. Otherwise, other nodes can drop this node's frames as duplicates for up to 100 ms.
    #[must_use]
    pub const fn new(own: u8, first_number: u16) -> Self {
        Self {
            own,
            seq: first_number,
            queues: [const { SendQueue::new() }; PORTS],
            receivers: [const { Receiver::new() }; PORTS],
            peers: [Peer::NEW; TABLE],
            counters: Counters::NEW,
            has_queued: false,
            hellos: OwnHellos::new(first_number),
            monitors: [PortMonitor::NEW; PORTS],
            duplicate: History::NEVER,
        }
    }

    /// Sends a payload to a node.
    pub fn send(
        &mut self,
        to: u8,
        kind: Kind,
        payload: heapless::Vec<u8, MAX_PAYLOAD>,
        now: Instant,
    ) {
        if to == self.own || to > MAX_ADDRESS {
            return;
        }
        self.seq = self.seq.wrapping_add(1);
        self.counters.sent = self.counters.sent.wrapping_add(1);
        let frame = Frame {
            to,
            from: self.own,
            hops_left: HOPS,
            kind,
            number: self.seq,
            payload,
        };
        let route = self.way_to(to, now);
        if route.is_none() && self.hellos.label != 0 {
            // If the node is reachable again, it must know this node's label before it acts on the frame.
            self.send_hellos();
        }
        let peer = &mut self.peers[usize::from(to)];
        peer.since_flood = (peer.since_flood + 1) % FLOOD_EVERY;
        let is_flood = peer.since_flood == 0 && kind == Kind::Raft;
        self.enqueue(&frame, route.filter(|_| !is_flood), None);
    }

    /// Takes a byte from a port, and returns the frame that the byte completes, if the frame is for this node.
    pub fn receive(&mut self, port: usize, byte: u8, now: Instant) -> Option<Frame> {
        self.monitors[port].input.record();
        let mut frame = self.receivers[port].push(byte)?;
        self.observe(port, &mut frame);
        self.route_frame(port, frame, now)
    }

    /// Records that bytes were lost at a port.
    pub fn note_gap(&mut self, port: usize) {
        self.monitors[port].input.record();
        self.receivers[port].note_gap();
    }

    /// Takes the next frame to send on a port.
    pub fn next(&mut self, port: usize) -> Option<Frame> {
        self.queues[port].pop()
    }

    /// Returns the frame counters.
    #[must_use]
    pub fn counters(&self) -> Counters {
        Counters {
            damaged: self.receivers.iter().map(Receiver::damaged).sum(),
            dropped: self
                .queues
                .iter()
                .map(SendQueue::dropped)
                .fold(self.counters.dropped, u32::wrapping_add),
            ..self.counters
        }
    }

    /// Returns whether a frame was queued since the last call.
    pub(super) fn take_has_queued(&mut self) -> bool {
        core::mem::take(&mut self.has_queued)
    }

    pub(super) fn count_dropped(&mut self) {
        self.counters.dropped = self.counters.dropped.wrapping_add(1);
    }

    /// Returns the port on which a node was last heard, unless that route has expired.
    #[must_use]
    #[doc(alias = "route")]
    pub fn way_to(&self, address: u8, now: Instant) -> Option<usize> {
        let DedupWindow { port, at, .. } = self.peers.get(usize::from(address))?.window?;
        (now.saturating_duration_since(at) < ROUTE_LIFE).then_some(usize::from(port))
    }

    /// Returns a frame that is for this node, and forwards a frame for another node.
    fn route_frame(&mut self, port: usize, frame: Frame, now: Instant) -> Option<Frame> {
        if frame.from == self.own || frame.from > MAX_ADDRESS || frame.to > MAX_ADDRESS {
            return None;
        }
        let next = DedupWindow::new(frame.number, port, now);
        let window = &mut self.peers[usize::from(frame.from)].window;
        let Some(merged) = window.map_or(Some(next), |window| window.followed_by(next)) else {
            self.counters.duplicates = self.counters.duplicates.wrapping_add(1);
            return None;
        };
        *window = Some(merged);
        if frame.to == self.own {
            self.counters.received = self.counters.received.wrapping_add(1);
            return Some(frame);
        }
        let hops_left = frame.hops_left.checked_sub(1)?;
        self.counters.forwarded = self.counters.forwarded.wrapping_add(1);
        let route = self.way_to(frame.to, now).filter(|&route| route != port);
        let frame = Frame { hops_left, ..frame };
        self.enqueue(&frame, route, Some(port));
        None
    }

    /// Queues a frame at the port `route`. Without a route, floods the frame to all ports but `except`, on which it
    /// arrived.
    fn enqueue(&mut self, frame: &Frame, route: Option<usize>, except: Option<usize>) {
        let is_own = except.is_none();
        self.has_queued = true;
        for (port, queue) in self.queues.iter_mut().enumerate() {
            let is_wanted = route.map_or(except != Some(port), |route| route == port);
            if is_wanted {
                queue.push(frame, is_own);
            }
        }
    }
}
