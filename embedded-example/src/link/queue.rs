//! Bounded queues of frames.

use alloc::collections::VecDeque;

use super::frame::{Frame, HEADER_LEN, Kind};

/// Maximum size of a queue in bytes: three of the longest frames, or about twenty heartbeats. A longer backlog suggests
/// a dead link.
const MAX_BYTES: usize = 1024;

/// The initial capacity of a queue in bytes. It doubles on demand.
const MIN_BYTES: usize = 128;

/// A queue of frames, packed to save memory.
#[derive(Debug)]
pub(super) struct FrameQueue {
    /// For each frame: the length of its payload, its header, and its payload.
    bytes: VecDeque<u8>,
}

impl FrameQueue {
    pub(super) const fn new() -> Self {
        Self {
            bytes: VecDeque::new(),
        }
    }

    /// Adds a frame, and drops the oldest frames if it does not fit. Returns the number of dropped frames.
    pub(super) fn push(&mut self, frame: &Frame) -> u32 {
        let payload_len = u16::try_from(frame.payload.len())
            .unwrap_or(0)
            .to_le_bytes();
        let len = payload_len.len() + HEADER_LEN + frame.payload.len();
        let mut lost = 0;
        while self.bytes.len() + len > MAX_BYTES && self.pop().is_some() {
            lost += 1;
        }
        let needed = self.bytes.len() + len;
        if needed > self.bytes.capacity() {
            let capacity = needed.next_power_of_two().max(MIN_BYTES);
            if self
                .bytes
                .try_reserve_exact(capacity - self.bytes.len())
                .is_err()
            {
                return lost + 1;
            }
        }
        for part in [&payload_len[..], &frame.header(), &frame.payload] {
            self.bytes.extend(part);
        }
        lost
    }

    /// Takes the oldest frame.
    pub(super) fn pop(&mut self) -> Option<Frame> {
        let payload_len = u16::from_le_bytes(self.pop_bytes()?);
        let header = self.pop_bytes()?;
        let payload = self.bytes.drain(..usize::from(payload_len)).collect();
        Some(Frame::from_parts(header, payload))
    }

    fn pop_bytes<const LEN: usize>(&mut self) -> Option<[u8; LEN]> {
        let mut bytes = [0; LEN];
        for byte in &mut bytes {
            *byte = self.bytes.pop_front()?;
        }
        Some(bytes)
    }
}

/// The outgoing frames of one port. Own and forwarded frames alternate, and both have priority over snapshot chunks.
#[derive(Debug)]
pub(super) struct SendQueue {
    own: FrameQueue,
    forwarded: FrameQueue,
    bulk: FrameQueue,
    is_forwarded_next: bool,
    dropped: u32,
}

impl SendQueue {
    pub(super) const fn new() -> Self {
        Self {
            own: FrameQueue::new(),
            forwarded: FrameQueue::new(),
            bulk: FrameQueue::new(),
            is_forwarded_next: false,
            dropped: 0,
        }
    }

    /// Adds a frame. If the queue of its class is full, the oldest frames there are dropped.
    pub(super) fn push(&mut self, frame: &Frame, is_own: bool) {
        let queue = match (frame.kind, is_own) {
            (Kind::Bulk, _) => &mut self.bulk,
            (Kind::Raft, true) => &mut self.own,
            (Kind::Raft, false) => &mut self.forwarded,
        };
        self.dropped = self.dropped.wrapping_add(queue.push(frame));
    }

    /// Takes the next frame to send.
    pub(super) fn pop(&mut self) -> Option<Frame> {
        let (first, second) = match self.is_forwarded_next {
            true => (&mut self.forwarded, &mut self.own),
            false => (&mut self.own, &mut self.forwarded),
        };
        if let Some(frame) = first.pop() {
            self.is_forwarded_next = !self.is_forwarded_next;
            return Some(frame);
        }
        second.pop().or_else(|| self.bulk.pop())
    }

    /// Number of frames that were dropped because a queue was full.
    pub(super) fn dropped(&self) -> u32 {
        self.dropped
    }
}
