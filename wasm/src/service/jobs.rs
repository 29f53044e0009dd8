//! The jobs of a [`Member`]: changes for the store, and snapshots.

use alloc::vec::Vec;
use core::mem;

use raftbare_service::engine::{Done, Job};

use super::disk::{key, put};
use super::items::{Items, Kind};
use super::member::Member;
use super::packet::Content;
use super::start::encode_about;

impl Member {
    /// How long the store can lack the newest committed index. Usually, the next batch brings it.
    const NOTE_MS: u64 = 300;

    /// Begins all jobs of the engine, and ends those that need no JavaScript.
    pub(super) fn begin_jobs(&mut self, items: &mut Vec<u8>) {
        while let Some(job) = self.engine.next_job() {
            match job {
                Job::Store(batch) => {
                    let mut changes = Vec::new();
                    self.disk.store(&batch, &mut changes);
                    if changes.is_empty() {
                        self.engine.finish(Done::Stored(batch));
                        continue;
                    }
                    self.batch = Some(batch);
                    self.write(true, &changes, items);
                }
                Job::SendChunk(to, chunk) => {
                    let start = usize::try_from(chunk.offset()).unwrap_or(usize::MAX);
                    let rest = self.disk.snapshot().get(start..).unwrap_or_default();
                    // The snapshot can have been replaced since. The receiver finds out.
                    if let Some(bytes) = rest.get(..chunk.len()) {
                        let mut frame = Vec::new();
                        let _ = chunk.encode(bytes, &mut frame); // A vector has room.
                        self.send(to.get(), Content::Frame(&frame));
                    }
                }
                Job::Save(new, bytes) => {
                    self.saving = Some((new, bytes));
                    items.kind(Kind::Save);
                }
                Job::Load(snapshot) => {
                    let bytes = self.disk.snapshot().to_vec();
                    self.engine.finish(Done::Loaded(snapshot, bytes));
                    items.append(&mut self.engine.machine().take_items());
                }
                // Only with an option that is off.
                Job::SaveCopy(new) => drop(self.engine.finish(Done::NotSaved(new))),
            }
        }
    }

    /// Lets JavaScript store these changes, and with them what else has changed.
    fn write(&mut self, has_batch: bool, changes: &[u8], items: &mut Vec<u8>) {
        items.kind(Kind::Store);
        items.number(u64::from(has_batch));
        if mem::take(&mut self.is_new_store) {
            put(items, key::ABOUT, &encode_about(self.id, self.store));
        }
        let applied = self.engine.applied();
        if applied > self.noted {
            self.noted = applied;
            put(items, key::APPLIED, &applied.to_le_bytes());
        }
        self.note_ms = None;
        items.extend_from_slice(changes);
        items.kind(Kind::End);
    }

    /// Lets the store know how far the log is committed. So a node that starts alone has its newest state.
    pub(super) fn note_applied(&mut self, now_ms: u64, items: &mut Vec<u8>) {
        if self.engine.applied() <= self.noted {
            return;
        }
        let next_ms = now_ms.saturating_add(Self::NOTE_MS);
        if now_ms >= *self.note_ms.get_or_insert(next_ms) {
            self.write(false, &[], items);
        }
    }

    /// Takes note that a batch is stored.
    pub(super) fn stored(&mut self) {
        self.disk.stored();
        if let Some(batch) = self.batch.take() {
            self.engine.finish(Done::Stored(batch));
        }
    }

    /// Takes the state for a snapshot.
    pub(super) fn save(&mut self, state: &[u8]) {
        if let Some((mut new, mut bytes)) = self.saving.take() {
            bytes.extend_from_slice(state);
            new.write(&bytes);
            self.disk.set_own(new.position(), bytes);
            self.engine.finish(Done::Saved(new));
        }
    }

    /// Writes what the store should know and does not.
    pub(super) fn unsaved(&mut self, items: &mut Vec<u8>) {
        if self.is_new_store || self.engine.applied() > self.noted {
            self.write(false, &[], items);
        }
        items.kind(Kind::End);
    }
}
