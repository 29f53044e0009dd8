//! Receives the chunks of a snapshot from the leader (§7).

use super::incoming::{Incoming, Reception};
use super::own::OwnSnapshot;
use crate::replica::notices::Notice;
use crate::replica::outputs::envelope::{Chunk, ChunkReply};
use crate::replica::store::persist::Store;
use crate::replica::{Payload, Replica};

impl<P: Payload> Replica<P> {
    /// §7: takes the next part of a snapshot, if this node needs it.
    pub(crate) fn receive_chunk(&mut self, chunk: &Chunk<'_>) {
        // The place for another snapshot in the store is taken: this chunk counts as lost.
        let is_busy = self.own_snapshot != OwnSnapshot::None
            || matches!(self.store, Store::Installing | Store::Failed);
        let is_stale = chunk.term < self.node.current_term() || self.node.role().is_leader();
        if is_busy || is_stale || chunk.from == self.node.id() {
            return;
        }
        self.node.note_chunk(chunk.from, chunk.term);
        let snapshot = &chunk.snapshot;
        let next_offset = if snapshot.position().index <= self.node.commit_index() {
            snapshot.len()
        } else {
            let incoming = self
                .incoming
                .get_or_insert_with(|| Incoming::new(chunk.term, snapshot.clone()));
            let max_unsaved = self.output.options.max_snapshot_bytes_in_flight;
            match incoming.take(chunk, max_unsaved) {
                Reception::Answer(next_offset) => next_offset,
                Reception::Nothing => return,
                Reception::Damaged => {
                    // The dropped bytes must not be acknowledged.
                    self.chunk_reply = None;
                    return self.notify(chunk.from, Notice::WRONG_CHECKSUM);
                }
            }
        };
        let reply = ChunkReply {
            from: self.node.id(),
            term: chunk.term,
            position: snapshot.position(),
            checksum: snapshot.checksum(),
            next_offset,
        };
        self.chunk_reply = Some((chunk.from, reply));
    }
}
