//! The network, the disks and the settings that `Replica` and `Engine` share.

use std::hint::black_box;
use std::sync::Arc;

use raftbare::NodeId;
use raftbare::codec::NoRoom;
use raftbare::replica::{Batch, ReplicaOptions};

use crate::cluster::{Counts, LOG_LEN, MESSAGE_BYTES, NODES};

pub(crate) type Payload = Arc<[u8]>;

pub(crate) const IDS: [NodeId; NODES] = [NodeId::new(0), NodeId::new(1), NodeId::new(2)];
pub(crate) const LEADER: usize = 0;

pub(crate) fn configure(options: &mut ReplicaOptions) {
    options.snapshot_after = LOG_LEN;
    options.keep_bytes = 0;
    options.max_call_bytes = MESSAGE_BYTES;
    options.limits.bytes = 2 * MESSAGE_BYTES;
}

pub(crate) struct Frame {
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) bytes: Vec<u8>,
}

#[derive(Default)]
pub(crate) struct Io {
    in_flight: Vec<Frame>,
    spare_buffers: Vec<Vec<u8>>,
    record: Vec<u8>,
    /// Which nodes have had an input since their last turn.
    pub(crate) has_input: [bool; NODES],
    pub(crate) counts: Counts,
}

impl Io {
    pub(crate) fn send(
        &mut self,
        from: usize,
        to: NodeId,
        encode: impl FnOnce(&mut Vec<u8>) -> Result<usize, NoRoom>,
    ) {
        let mut bytes = self.spare_buffers.pop().unwrap_or_default();
        bytes.clear();
        encode(&mut bytes).expect("a vector grows");
        let to = to.get() as usize;
        self.in_flight.push(Frame { from, to, bytes });
    }

    pub(crate) fn store(&mut self, batch: &Batch<Payload>) {
        for record in batch.records() {
            self.record.clear();
            record.encode(&mut self.record).expect("a vector grows");
            self.counts.stored_bytes += black_box(&self.record).len();
        }
    }

    /// Delivers all messages. Returns whether there were any.
    pub(crate) fn deliver(&mut self, mut receive: impl FnMut(&Frame)) -> bool {
        let messages = self.in_flight.len();
        self.counts.messages += messages;
        for frame in self.in_flight.drain(..) {
            receive(&frame);
            self.has_input[frame.to] = true;
            self.spare_buffers.push(frame.bytes);
        }
        messages > 0
    }
}
