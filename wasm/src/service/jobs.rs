//! The jobs of a [`Member`]: changes for the store, and snapshots.

use alloc::vec::Vec;

use raftbare_service::engine::{Done, Job};

use super::disk::{key, put};
use super::items::{Items, Kind};
use super::member::Member;
use super::options::KEEP_BYTES;
use super::packet::Content;
use super::rows::encode_identity;

impl Member {
    /// How long the stored commit index may lag. Usually the next batch stores it earlier.
    const COMMIT_FLUSH_MS: u64 = 300;

    /// Starts all jobs of the engine, and finishes the jobs that need no JavaScript.
    pub(super) fn run_jobs(&mut self, items: &mut Vec<u8>) {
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
                    // The snapshot may have been replaced meanwhile, which the receiver detects.
                    if let Some(bytes) = rest.get(..chunk.len()) {
                        let mut frame = Vec::new();
                        let _ = chunk.encode(bytes, &mut frame); // Writing to a `Vec` cannot fail.
                        self.send(to.get(), Content::Frame(&frame));
                    }
                }
                Job::Save(new, bytes) => {
                    self.pending_snapshot = Some((new, bytes));
                    items.kind(Kind::Save);
                }
                Job::Load(snapshot) => {
                    let bytes = self.disk.snapshot().to_vec();
                    self.engine.finish(Done::Loaded(snapshot, bytes));
                    items.append(&mut self.engine.machine().take_items());
                }
                // This job occurs only with an option that is off here.
                Job::SaveCopy(new) => drop(self.engine.finish(Done::NotSaved(new))),
            }
        }
    }

    /// Asks JavaScript to store these changes, together with any unsaved metadata.
    fn write(&mut self, has_batch: bool, changes: &[u8], items: &mut Vec<u8>) {
        items.kind(Kind::Store);
        items.number(u64::from(has_batch));
        if self.is_new_store {
            self.is_new_store = false;
            put(items, key::IDENTITY, &encode_identity(self.id, self.store));
        }
        let applied = self.engine.applied();
        if applied > self.stored_commit {
            self.stored_commit = applied;
            put(items, key::APPLIED, &applied.to_le_bytes());
        }
        self.commit_flush_ms = None;
        items.extend_from_slice(changes);
        items.kind(Kind::End);
    }

    /// Stores the commit index when that is due, so that a node that restarts without its peers has its newest state.
    pub(super) fn flush_commit_index(&mut self, now_ms: u64, items: &mut Vec<u8>) {
        if self.engine.applied() <= self.stored_commit {
            return;
        }
        let next_ms = now_ms.saturating_add(Self::COMMIT_FLUSH_MS);
        let due_ms = *self.commit_flush_ms.get_or_insert(next_ms);
        if now_ms >= due_ms {
            self.write(false, &[], items);
        }
    }

    /// Finishes the batch that JavaScript has stored.
    pub(super) fn stored(&mut self) {
        self.disk.stored();
        if let Some(batch) = self.batch.take() {
            let has_snapshot = batch.snapshot().is_some();
            self.engine.finish(Done::Stored(batch));
            if has_snapshot {
                // Ends `RawService::drop_log_at_next_snapshot`.
                self.engine.replica_mut().set_keep_bytes(KEEP_BYTES);
            }
        }
    }

    /// Completes the pending snapshot with the state from JavaScript.
    pub(super) fn save(&mut self, state: &[u8]) {
        if let Some((mut new, mut bytes)) = self.pending_snapshot.take() {
            bytes.extend_from_slice(state);
            new.write(&bytes);
            self.disk.set_local(new.position(), bytes);
            self.engine.finish(Done::Saved(new));
        }
    }

    /// Abandons the pending snapshot, and holds back further snapshots.
    pub(super) fn keep_log(&mut self) {
        if let Some((new, _)) = self.pending_snapshot.take() {
            self.engine.reject_snapshot(new);
            self.engine.hold_snapshots(true);
        }
    }

    /// Writes the unsaved metadata.
    pub(super) fn unsaved(&mut self, items: &mut Vec<u8>) {
        if self.is_new_store || self.engine.applied() > self.stored_commit {
            self.write(false, &[], items);
        }
        items.kind(Kind::End);
    }
}
