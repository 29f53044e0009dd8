//! [`Model`]: what a store must contain, and how the data of another store differs from that.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use raftbare::replica::{Batch, Change, Payload, Replica, ReplicaOptions, Snapshot, Stored};
use raftbare::{LogIndex, NodeId};

use super::failure::describe_vote;
use crate::random::Random;

/// A correct store in memory. It needs no bytes of snapshots, which follow from their index.
#[derive(Debug, Default)]
pub(super) struct Model {
    rows: BTreeMap<u64, Vec<u8>>,
    /// The index with which a state on disk was last synced.
    pub(super) applied: Option<LogIndex>,
}

/// The bytes of the snapshot at this index. Later snapshots are shorter, which reveals the remains of an earlier file.
pub(super) fn snapshot_bytes(index: LogIndex) -> Vec<u8> {
    let len = 50 - index.get().min(20);
    let mut random = Random::new(index.get());
    (0..len).map(|_| random.next_u64() as u8).collect()
}

impl Model {
    /// Returns whether this batch removes entries at the end of the log.
    pub(super) fn is_truncated_by<P>(&self, batch: &Batch<P>) -> bool {
        let from = batch.truncate_from();
        from.is_some_and(|from| self.rows.range(from.get()..).next().is_some())
    }

    pub(super) fn save<P: Payload>(&mut self, batch: &Batch<P>) {
        for change in batch.changes() {
            match change {
                Change::Remove(keys) => self.rows.retain(|key, _| !keys.contains(key)),
                Change::Put(key, value) => {
                    let mut bytes = Vec::new();
                    value.encode(&mut bytes).expect("a Vec grows");
                    self.rows.insert(key, bytes);
                }
            }
        }
    }

    /// Returns the first difference between the model and the data that a store has loaded.
    pub(super) fn compare<P: Payload>(&self, loaded: &Stored<P>) -> Result<(), String> {
        let mut saved = Stored::default();
        saved.applied = self.applied.unwrap_or(LogIndex::ZERO);
        for (&key, value) in &self.rows {
            let row = saved.load(key, value);
            row.map_err(|error| format!("a command does not survive its own bytes: {error}"))?;
        }
        compare_state(&saved, loaded)?;
        compare_logs(&restart(saved)?, &restart(loaded.clone())?)
    }
}

fn restart<P: Payload>(stored: Stored<P>) -> Result<Replica<P>, String> {
    let start = stored.fitting_start();
    let replica = Replica::restart(NodeId::new(1), ReplicaOptions::default(), stored, start);
    replica.map_err(|error| format!("a replica cannot restart from the loaded data: {error}"))
}

fn compare_state<P>(saved: &Stored<P>, loaded: &Stored<P>) -> Result<(), String> {
    if loaded.current_term != saved.current_term {
        return Err(format!(
            "the store has lost the term and the vote: `load` returned term {}, but term {} was saved",
            loaded.current_term, saved.current_term
        ));
    }
    if loaded.voted_for != saved.voted_for {
        return Err(format!(
            "the store has lost the vote: `load` returned {}, but {} was saved",
            describe_vote(loaded.voted_for),
            describe_vote(saved.voted_for)
        ));
    }
    if loaded.applied != saved.applied && saved.applied > LogIndex::ZERO {
        return Err(format!(
            "the store has lost the applied index: `load` returned {} as `Stored::applied`, but {} was synced",
            loaded.applied, saved.applied
        ));
    }
    if loaded.applied != saved.applied {
        return Err(format!(
            "the node would skip commands: `load` returned {} as `Stored::applied`, but no state was stored. Leave that field at \
             0 unless your store has the state with those commands",
            loaded.applied
        ));
    }
    if loaded.snapshot != saved.snapshot {
        let describe = |snapshot: Option<&Snapshot>| {
            snapshot.map_or("no snapshot".to_string(), ToString::to_string)
        };
        return Err(format!(
            "the store has lost the current snapshot (`Batch::snapshot`): `load` returned {}, but {} was saved",
            describe(loaded.snapshot.as_ref()),
            describe(saved.snapshot.as_ref())
        ));
    }
    Ok(())
}

/// Both logs begin at the same snapshot.
fn compare_logs<P: Payload>(saved: &Replica<P>, loaded: &Replica<P>) -> Result<(), String> {
    let mut loaded_entries = loaded.node().log().entries().iter_with_positions();
    for (position, entry) in saved.node().log().entries().iter_with_positions() {
        let index = position.index;
        let Some((loaded_position, loaded_entry)) = loaded_entries.next() else {
            return Err(format!(
                "the store has lost the log entries from {index} on"
            ));
        };
        if loaded_position != position || loaded_entry != entry {
            return Err(format!(
                "the store has lost log entry {index}: `load` returned `{loaded_entry}` in term {}, but `{entry}` in term {} \
                 was saved. A later entry must replace an earlier entry with the same index",
                loaded_position.term, position.term
            ));
        }
        if loaded.payload(position).map(P::as_ref) != saved.payload(position).map(P::as_ref) {
            return Err(format!(
                "the store has lost the command of log entry {index}: `load` returned other bytes"
            ));
        }
    }
    match loaded_entries.next() {
        Some((position, _)) => Err(format!(
            "the store has lost a truncation (`Change::Remove`, `Batch::truncate_from`): `load` returned the removed entries from {} on",
            position.index
        )),
        None => Ok(()),
    }
}
