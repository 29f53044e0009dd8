//! How much of a snapshot is in flight to each follower, computed from the packets alone.

use alloc::collections::BTreeMap;
use alloc::format;

use raftbare::replica::{ChunkToSend, ReplicaOptions};
use raftbare::{LogPosition, NodeId};

use super::clients::RawViolation;

/// The number of heartbeats that a leader's congestion window spans; see `core/src/replica/window.rs`.
const WINDOW_HEARTBEATS: usize = 4;

/// The snapshots that one server sends, by follower.
#[derive(Debug, Default)]
pub(super) struct Transfers(BTreeMap<NodeId, Transfer>);

#[derive(Debug)]
struct Transfer {
    /// The position and the checksum of the snapshot.
    snapshot: (LogPosition, u32),
    /// Number of bytes that were sent, and that the follower has acknowledged.
    sent: u64,
    acknowledged: u64,
    /// Number of bytes that it has acknowledged since the last heartbeat, and between the heartbeats before.
    recently_acknowledged: [u64; WINDOW_HEARTBEATS],
}

impl Transfers {
    /// The leader sends a heartbeat.
    pub(super) fn record_timeout(&mut self) {
        for transfer in self.0.values_mut() {
            transfer.recently_acknowledged.rotate_right(1);
            transfer.recently_acknowledged[0] = 0;
        }
    }

    /// A follower has stored this number of bytes of a snapshot.
    pub(super) fn record_reply(&mut self, from: NodeId, snapshot: (LogPosition, u32), stored: u64) {
        let transfer = self.0.get_mut(&from);
        if let Some(transfer) = transfer.filter(|it| it.snapshot == snapshot) {
            let newly = stored.saturating_sub(transfer.acknowledged);
            transfer.recently_acknowledged[0] += newly;
            transfer.acknowledged += newly;
        }
    }

    /// Returns whether the beginning of this chunk was sent before.
    pub(super) fn has_sent(&self, to: NodeId, chunk: &ChunkToSend) -> bool {
        let transfer = self.0.get(&to);
        transfer.is_some_and(|it| it.snapshot == key(chunk) && chunk.offset() < it.sent)
    }

    /// Checks an outgoing chunk. Returns whether earlier chunks are in flight.
    pub(super) fn check_sent(
        &mut self,
        options: &ReplicaOptions,
        to: NodeId,
        chunk: &ChunkToSend,
    ) -> Result<bool, RawViolation> {
        let new = || Transfer {
            snapshot: key(chunk),
            sent: 0,
            acknowledged: 0,
            recently_acknowledged: [0; WINDOW_HEARTBEATS],
        };
        let transfer = self.0.entry(to).or_insert_with(new);
        if transfer.snapshot != key(chunk) {
            *transfer = new();
        }
        let offset = chunk.offset();
        let len = chunk.len() as u64;
        transfer.sent = transfer.sent.max(offset + len);
        // If the leader has gone back, it considers the bytes from there on lost.
        transfer.acknowledged = transfer.acknowledged.min(offset);
        let in_flight = offset + len - transfer.acknowledged;
        let chunk_bytes = options.chunk_bytes as u64;
        let window = chunk_bytes + transfer.recently_acknowledged.iter().sum::<u64>();
        let max = chunk_bytes.max(options.max_snapshot_bytes_in_flight as u64);
        if in_flight > window.min(max) {
            let detail = format!("{in_flight} of {window} and of {max} bytes to {to}: {chunk:?}");
            return Err(("Few enough bytes of a snapshot are in flight", detail));
        }
        Ok(in_flight > len)
    }
}

fn key(chunk: &ChunkToSend) -> (LogPosition, u32) {
    (chunk.snapshot().position(), chunk.snapshot().checksum())
}
