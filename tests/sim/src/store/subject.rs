//! [`StoreUnderTest`]: the user's store under test, beside the model that it must match.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Display;

use raftbare::replica::{Batch, Payload, Snapshot, Stored};
use raftbare::{LogIndex, LogPosition};

use super::failure::{History, StoreFailure, describe_batch};
use super::functions::{StoreFunctions, SyncState};
use super::model::{Model, snapshot_bytes};

/// One store of the user. Each error is a sentence for [`StoreFailure`].
pub(super) struct StoreUnderTest<'a, 'f, S, P, E> {
    functions: &'a mut StoreFunctions<'f, S, P, E>,
    /// `Some` if the state is on disk.
    sync_state: Option<SyncState<S, E>>,
    name: String,
    /// `Some` once [`restart`](Self::restart) has succeeded.
    store: Option<S>,
    model: Model,
    history: History,
    /// Whether a batch has removed entries at the end of the log.
    has_truncated: bool,
    /// The snapshots that the node has taken itself.
    own_snapshots: Vec<LogPosition>,
    /// Empty batches are frequent, and some stores sync them. So only one of them follows each write.
    has_saved_empty_batch: bool,
}

impl<'a, 'f, S, P: Payload, E: Display> StoreUnderTest<'a, 'f, S, P, E> {
    pub(super) fn new(
        functions: &'a mut StoreFunctions<'f, S, P, E>,
        sync_state: Option<SyncState<S, E>>,
        name: String,
    ) -> Self {
        Self {
            functions,
            sync_state,
            name,
            store: None,
            model: Model::default(),
            history: History::default(),
            has_truncated: false,
            own_snapshots: Vec::new(),
            has_saved_empty_batch: false,
        }
    }

    pub(super) fn history(&self) -> &History {
        &self.history
    }

    pub(super) fn command(&self, number: u64) -> P {
        (self.functions.command)(number)
    }

    /// Closes the store, opens it, and returns its data after checking it.
    pub(super) fn restart(&mut self) -> Result<Stored<P>, String> {
        // A store can hold a lock until it is dropped.
        self.store = None;
        self.history.record_open();
        let opened = (self.functions.open)(&self.name);
        let store = opened.map_err(|error| format!("`open` failed: {error}"))?;
        let loaded = (self.functions.load)(self.store.insert(store));
        let loaded = loaded.map_err(|error| self.explain_failed_load(&error))?;
        if self.history.writes() == 0 && self.model.compare(&loaded).is_err() {
            return Err(
                "a new store is not empty: `open` needs an unused place for each name".into(),
            );
        }
        self.model.compare(&loaded)?;
        if let Some(snapshot) = &loaded.snapshot {
            self.check_snapshot(snapshot)?;
        }
        Ok(loaded)
    }

    /// Entries that outlive a truncation do not continue the new entries, so `Stored::load` refuses them as a gap.
    fn explain_failed_load(&self, error: &E) -> String {
        if self.has_truncated {
            format!(
                "`load` failed, probably because the store has lost a truncation (`Change::Remove`, `Batch::truncate_from`): {error}"
            )
        } else {
            format!("`load` failed: {error}")
        }
    }

    pub(super) fn save(&mut self, batch: &Batch<P>) -> Result<(), String> {
        if batch.is_empty() && self.has_saved_empty_batch {
            return Ok(());
        }
        self.has_saved_empty_batch = batch.is_empty();
        if !batch.is_empty() {
            let truncates = self.model.is_truncated_by(batch);
            self.has_truncated |= truncates;
            self.history.record_write(describe_batch(batch, truncates));
            self.model.save(batch);
        }
        let saved = (self.functions.save)(self.store(), batch);
        saved.map_err(|error| {
            let which = if batch.is_empty() {
                " for an empty batch"
            } else {
                ""
            };
            format!("`save` failed{which}: {error}")
        })
    }

    pub(super) fn write_snapshot(
        &mut self,
        position: LogPosition,
        bytes: &[u8],
    ) -> Result<(), String> {
        self.history
            .record_write(format!("write_snapshot: {position}"));
        self.own_snapshots.push(position);
        let written = (self.functions.write_snapshot)(self.store(), position, bytes);
        written.map_err(|error| format!("`write_snapshot` failed: {error}"))
    }

    pub(super) fn is_on_disk(&self) -> bool {
        self.sync_state.is_some()
    }

    /// Stores the applied index, if the state is on disk.
    pub(super) fn sync_state(&mut self, applied: LogIndex) -> Result<(), String> {
        let Some(sync_state) = self.sync_state else {
            return Ok(());
        };
        self.history.record_write(format!("sync_state: {applied}"));
        self.model.applied = Some(applied);
        sync_state(self.store(), applied).map_err(|error| format!("`sync_state` failed: {error}"))
    }

    /// Checks the bytes of the current snapshot.
    pub(super) fn check_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), String> {
        if snapshot.is_marker() {
            return Ok(());
        }
        let position = snapshot.position();
        let saved = snapshot_bytes(position.index);
        let symptom = match (self.functions.read_snapshot)(self.store(), snapshot) {
            Ok(bytes) if bytes == saved => return Ok(()),
            Ok(bytes) if bytes.len() == saved.len() => "returned other bytes".into(),
            Ok(bytes) => format!("returned {} bytes instead of {}", bytes.len(), saved.len()),
            Err(error) => format!("failed: {error}"),
        };
        let source = if self.own_snapshots.contains(&position) {
            "from `write_snapshot`"
        } else {
            "in chunks (`Batch::chunk`, which `Batch::changes` leaves out)"
        };
        Err(format!(
            "the store has lost the bytes of the current snapshot, {position}, which came {source}: `read_snapshot` {symptom}"
        ))
    }

    pub(super) fn into_failure(self, what: String) -> StoreFailure {
        StoreFailure {
            what,
            store_name: self.name,
            history: self.history,
        }
    }

    fn store(&mut self) -> &mut S {
        self.store
            .as_mut()
            .expect("a run begins with a restart, and ends if that fails")
    }
}
