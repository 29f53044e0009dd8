//! Takes the outputs of a replica, and checks those that it sends.

use alloc::format;
use alloc::vec::Vec;

use raftbare::replica::ChunkToSend;
use raftbare::{LogIndex, Message, NodeId};

use super::chunk_header::ChunkHeader;
use super::clients::RawViolation;
use super::flaw::ReplicaFlaw;
use super::owned_output::OwnedOutput;
use super::{Command, ReplicaServer};
use crate::integration::Effect;

impl<P: Command> ReplicaServer<P> {
    /// Returns the stored batch to the replica, and takes all or some of the outputs.
    pub(super) fn take_outputs(&mut self) {
        let batch = self.writing.take().and_then(|writing| writing.batch);
        let (Some(batch), Some(replica)) = (batch, &mut self.replica) else {
            return;
        };
        let max = if self.random.chance(self.settings.partial_outputs) {
            self.random.below(6) as usize
        } else {
            usize::MAX
        };
        let outputs = replica.persisted(batch).take(max);
        let outputs = outputs.map(OwnedOutput::from_output).collect();
        self.dispatch_all(outputs, max == usize::MAX);
    }

    /// Takes the outputs while a batch is being written. Returns whether there were any.
    pub(super) fn take_outputs_during_write(&mut self) -> bool {
        let Some(replica) = &mut self.replica else {
            return false;
        };
        if !replica.node().options().asynchronous_storage {
            return false;
        }
        let outputs: Vec<_> = replica.outputs().map(OwnedOutput::from_output).collect();
        let has_outputs = !outputs.is_empty();
        self.counters.meanwhile += outputs.len() as u64;
        // This is needed even without outputs: the replica has updated its followers, and has passed entries that cause no
        // output.
        self.dispatch_all(outputs, has_outputs || self.has_drained_outputs);
        has_outputs
    }

    fn dispatch_all(&mut self, outputs: Vec<OwnedOutput>, is_drained: bool) {
        let Some(replica) = &self.replica else { return };
        let applied = replica.state_index();
        let config = replica.node().config();
        self.monitor.retain(|id| config.contains(id));
        for next in outputs {
            if let OwnedOutput::ReadReady(_) = next {
                // All entries were returned before a read.
                self.apply_queue
                    .push_back(OwnedOutput::AppliedThrough(applied));
            }
            if let Err(violation) = self.dispatch(next) {
                self.fail(violation);
            }
        }
        self.has_drained_outputs = is_drained;
        if !self.is_queued_through(applied) {
            self.apply_queue
                .push_back(OwnedOutput::AppliedThrough(applied));
        }
    }

    fn is_queued_through(&self, applied: LogIndex) -> bool {
        match self.apply_queue.back() {
            Some(last) => matches!(last, OwnedOutput::AppliedThrough(index) if *index == applied),
            None => self.state.applied == applied,
        }
    }

    /// Turns an output into an effect, or queues it for the state machine.
    fn dispatch(&mut self, output: OwnedOutput) -> Result<(), RawViolation> {
        match output {
            OwnedOutput::SetTimer => self.effects.push_back(Effect::SetTimer),
            OwnedOutput::Send(to, bytes, message) => {
                let is_dropped = self.flaw == Some(ReplicaFlaw::EntriesSentOnce)
                    && message
                        .as_ref()
                        .is_some_and(|it| self.monitor.has_sent(to, it));
                match &message {
                    Some(message) => self.check_message(to, &bytes, message)?,
                    None => self.check_chunk_reply(&bytes)?,
                }
                if !is_dropped {
                    self.effects.push_back(Effect::Send(to, bytes));
                }
            }
            OwnedOutput::SendChunk(to, chunk) => {
                let bytes = self.chunk_envelope(&chunk)?;
                let transfers = &mut self.monitor.transfers;
                let is_dropped = self.flaw == Some(ReplicaFlaw::ChunksSentOnce)
                    && transfers.has_sent(to, &chunk);
                let is_pipelined = transfers.check_sent(&self.settings.options, to, &chunk)?;
                self.counters.chunks += 1;
                self.counters.chunks_together += u64::from(is_pipelined);
                if !is_dropped {
                    self.effects.push_back(Effect::Send(to, bytes));
                }
            }
            // The snapshot is read at once, because the next batch can replace it with a newer one.
            OwnedOutput::Load(snapshot) => {
                let state = self.stored_state(&snapshot)?;
                self.apply_queue.extend(state.map(OwnedOutput::Loaded));
            }
            later => self.apply_queue.push_back(later),
        }
        Ok(())
    }

    fn check_message(
        &mut self,
        to: NodeId,
        bytes: &[u8],
        message: &Message,
    ) -> Result<(), RawViolation> {
        let options = &self.settings.options;
        if let Message::AppendEntriesCall { entries, .. } = message {
            self.counters.full_calls += u64::from(entries.len() == options.max_call_entries);
            let log = self.replica.as_ref().map(|it| it.node().log());
            let is_kept = log.is_some_and(|it| entries.prev_position() < it.snapshot_position());
            self.counters.kept_calls += u64::from(is_kept && !entries.is_empty());
        }
        self.monitor.check_sent(options, to, bytes, message)
    }

    /// If the reply to a chunk says that data is stored, it is stored or not needed.
    fn check_chunk_reply(&self, bytes: &[u8]) -> Result<(), RawViolation> {
        let header = ChunkHeader::read(bytes);
        let Some((header, (checksum, next_offset))) = header.and_then(|it| Some((it, it.reply?)))
        else {
            return Err(("An envelope can be read", format!("{bytes:?} is not")));
        };
        let commit_index = self.replica.as_ref().map(|it| it.node().commit_index());
        let is_same_snapshot = |file: &&super::disk::File| {
            (file.snapshot.position(), file.snapshot.checksum()) == (header.position, checksum)
        };
        let incoming = self.disk.incoming.as_ref().filter(is_same_snapshot);
        let stored = incoming.map_or(0, |file| file.bytes.len() as u64);
        if stored >= next_offset || Some(header.position.index) <= commit_index {
            return Ok(());
        }
        let detail = format!("{stored} bytes are, of {next_offset}: {header:?}");
        Err(("A chunk is stored before it is answered", detail))
    }

    fn chunk_envelope(&self, chunk: &ChunkToSend) -> Result<Vec<u8>, RawViolation> {
        let Some(bytes) = self.disk.bytes_of(chunk.snapshot()) else {
            return Err((
                "A chunk is one of the stored snapshot",
                format!("{chunk:?}"),
            ));
        };
        if chunk.snapshot().is_marker() {
            return Err(("A marker is never sent", format!("{chunk:?}")));
        }
        if chunk.len() > self.settings.options.chunk_bytes {
            return Err(("Chunks keep within their bounds", format!("{chunk:?}")));
        }
        let start = chunk.offset() as usize;
        let bytes = bytes.get(start..start + chunk.len());
        let mut envelope = Vec::new();
        chunk
            .encode(bytes.unwrap_or_default(), &mut envelope)
            .expect("a vector has room");
        Ok(envelope)
    }
}
