//! [`Board`]: the real engine of a witness, with a flash that takes time.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use raftbare::codec::{Limits, decode_message};
use raftbare::{LogPosition, Message};
use raftbare_service::witness::{Engine, Frame, Reader, Record, Sealed, Seat, Step};

/// The node ID of the witness.
pub const WITNESS: u64 = 9;
/// The identity of the witness: its cluster ID, node ID and store ID.
pub const SEAT: Seat = Seat {
    cluster: 0x1111_2222_3333_4444,
    id: WITNESS,
    store: 0x5555_6666_7777_8888,
};

/// The host of the witness.
#[derive(Debug)]
pub struct Board {
    /// `None` without power.
    engine: Option<Engine>,
    started_ms: u64,
    flash: Vec<u8>,
    /// The time to write both copies of a record.
    pub flash_ms: u64,
    /// A write fails, which stops the witness.
    pub is_flash_full: bool,
    /// The witness handles no frames, which queue up.
    pub is_frozen: bool,
    /// Number of records that the witness has stored.
    pub writes: u64,
    /// Whether the witness has stored that it left the cluster.
    pub has_left: bool,
    readers: BTreeMap<u64, Reader>,
    /// The frames that wait for the flash, with their senders.
    waiting: VecDeque<(u64, Sealed)>,
    writing: Option<PendingWrite>,
}

/// A step of the engine whose reply waits for the flash.
#[derive(Debug)]
struct PendingWrite {
    end_ms: u64,
    /// The server that gets the reply.
    server: u64,
    step: Step,
}

impl Board {
    /// Creates a witness that already belongs to the cluster.
    pub(super) fn new() -> Self {
        Self {
            engine: Some(Engine::restart(Some(Record::new(SEAT)))),
            started_ms: 0,
            flash: Record::new(SEAT).encode(),
            flash_ms: 2,
            is_flash_full: false,
            is_frozen: false,
            writes: 0,
            has_left: false,
            readers: BTreeMap::new(),
            waiting: VecDeque::new(),
            writing: None,
        }
    }

    /// Returns whether the witness has power, and is not frozen.
    pub fn is_up(&self) -> bool {
        self.engine.is_some() && !self.is_frozen
    }

    pub fn record(&self) -> Record {
        Record::decode(&self.flash).expect("it was stored whole")
    }

    /// The power fails, before or after the end of the present write. The reply is lost.
    pub(super) fn stop(&mut self, completes_write: bool) {
        if let Some(write) = self.writing.take()
            && completes_write
        {
            self.store(&write.step);
        }
        self.engine = None;
        self.readers.clear();
        self.waiting.clear();
    }

    pub(super) fn start(&mut self, now_ms: u64) {
        if self.engine.is_none() {
            self.engine = Some(Engine::restart(Some(self.record())));
            self.started_ms = now_ms;
        }
    }

    pub(super) fn receive(&mut self, server: u64, bytes: &[u8]) {
        if self.engine.is_some() {
            let reader = self.readers.entry(server).or_default();
            let frames = bytes.iter().filter_map(|&byte| reader.push(byte));
            self.waiting.extend(frames.map(|frame| (server, frame)));
        }
    }

    /// Returns the next reply that is ready, and the server on whose link it leaves.
    pub(super) fn next_reply(&mut self, now_ms: u64) -> Option<(u64, Vec<u8>)> {
        if self.writing.is_none() && !self.is_frozen {
            let (server, frame) = self.waiting.pop_front()?;
            let step = (self.engine.as_mut()?).receive(frame, now_ms - self.started_ms);
            let end_ms = now_ms + step.record.map_or(0, |_| self.flash_ms);
            self.writing = Some(PendingWrite {
                end_ms,
                server,
                step,
            });
        }
        let PendingWrite { server, step, .. } =
            self.writing.take_if(|write| write.end_ms <= now_ms)?;
        if self.is_flash_full && step.record.is_some() {
            self.stop(false);
            return None;
        }
        self.store(&step);
        Some((server, step.reply))
    }

    fn store(&mut self, step: &Step) {
        if let Some(record) = step.record {
            self.flash = record.encode();
            self.writes += 1;
            self.has_left = record.has_left;
        }
    }
}

/// Frames a message from a server to the witness.
///
/// Checks that the witness gets only plain messages without entries, and only positions that their sender has stored.
pub(super) fn frame(server: u64, message: Vec<u8>, stored_end: LogPosition) -> Vec<u8> {
    let call = decode_message(&message, &Limits::default()).expect("a plain message");
    if let Message::AppendEntriesCall { entries, .. } = &call {
        assert!(entries.is_empty(), "{call}");
        assert!(entries.prev_position() <= stored_end, "{call} {stored_end}");
    }
    Frame::Call(message).encode(SEAT.store, server)
}
