//! [`TypeRecord`]: the types with which the log and the snapshot of a store were written.
//!
//! The store's file `types` has the record as JSON.

use std::collections::BTreeMap;
use std::path::Path;

use raftbare::replica::Stored;
use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::storage::backup::read_version;
use crate::storage::command_order::{is_accepted, read_record, write_record};
use crate::storage::log::{LogStore, Payload, Store as _, StoreError};
use crate::storage::open::unusable;
use crate::util::shapes::Shapes;
use crate::util::shapes::changes::{self, Change};
use crate::{Stop, StopKind};

const FILE: &str = "types";

/// Written for 0.1.13: that release ignores the record without this file. It is named like the marker of a panic, but no command
/// has the index 0.
pub(crate) const SEAL: &str = "panicked-0";
const SEAL_TEXT: &str =
    "Nothing has panicked. This file shows that the file `types` is up to date.";

const COMMAND_REMEDY: &str = "Restore the recorded form, and append new variants at the end. To change a field, keep the old \
    command with its types, and append a new command, such as `AddV2`";
const STATE_REMEDY: &str = "Restore the recorded form, and append new variants at the end. For another edit, raise `VERSION`, and \
    also write an `upgrade` that decodes the old types and converts them: the default `upgrade` converts nothing";

/// The types of this binary.
#[derive(Debug)]
pub(crate) struct Types {
    pub(crate) version: u32,
    pub(crate) command: Shapes,
    /// `None` if the state is in a database.
    pub(crate) state: Option<Shapes>,
    /// Returns whether the state of this older version is decoded as the current type. It calls code of the application.
    pub(crate) has_default_upgrade: fn(u32) -> bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TypeRecord {
    command: Shapes,
    /// By `VERSION`: that of the last binary, and that of the snapshot which it has found.
    states: BTreeMap<u32, Shapes>,
    /// What the last start has replaced, if its types were new. See [`retract`](Self::retract).
    previous: Option<Box<Self>>,
}

impl Types {
    /// Fails if these types would misread the open store at `path`, unless each change is `accepted`. Returns the record to
    /// [`write`](TypeRecord::write), if it has changed. This changes nothing itself.
    pub(crate) fn check(
        self,
        path: &Path,
        (store, content): &(LogStore, Stored<Payload>),
        accepted: Option<&str>,
    ) -> Result<Option<TypeRecord>, Stop> {
        let stored = TypeRecord::read(path)?;
        let snapshot_version = match (&self.state, &content.snapshot) {
            (Some(_), Some(snapshot)) => Some(
                snapshot_version(store, snapshot.len()).map_err(|error| unusable(path, error))?,
            ),
            _ => None,
        };
        let mut old = stored.clone();
        old.previous = None;
        old.states
            .retain(|&version, _| Some(version) == snapshot_version);
        let in_command = changes::between(&old.command, &self.command, "Command");
        let in_state = self.changes_in_state(&old);
        check_accepted(&in_command, &in_state, path, accepted)?;

        let mut new = old.clone();
        new.command = self.command;
        if let Some(state) = self.state {
            // From now on, the snapshot counts as written with the accepted types.
            let accepted_for = snapshot_version.filter(|_| !in_state.is_empty());
            for version in accepted_for.into_iter().chain([self.version]) {
                new.states.insert(version, state.clone());
            }
        }
        if new.command != stored.command || new.states != stored.states {
            new.previous = Some(Box::new(old));
        }
        Ok((new != stored).then_some(new))
    }

    /// Returns the changes with which this binary would misread the snapshot. `old` has only the state of the snapshot.
    fn changes_in_state(&self, old: &TypeRecord) -> Vec<Change> {
        let recorded = old.states.range(..=self.version).next();
        let Some(((&version, old), new)) = recorded.zip(self.state.as_ref()) else {
            return Vec::new();
        };
        let changes = changes::between(old, new, "State");
        match changes.is_empty() || version == self.version || (self.has_default_upgrade)(version) {
            true => changes,
            false => Vec::new(),
        }
    }
}

fn check_accepted(
    in_command: &[Change],
    in_state: &[Change],
    path: &Path,
    accepted: Option<&str>,
) -> Result<(), Stop> {
    let mut names = Vec::new();
    for (changes, data, remedy) in [
        (in_command, "log", COMMAND_REMEDY),
        (in_state, "snapshot", STATE_REMEDY),
    ] {
        for change @ Change { name, .. } in changes {
            if !names.contains(name) {
                names.push(name.clone());
            }
            if is_accepted(name, accepted) {
                continue;
            }
            let text = format!(
                "this binary would misread the {data} in {}, because {change}. Nothing was changed. {remedy}. Do not start this \
                 binary with an empty data directory: it would misread the data of its peers. Only if you have merely reused \
                 a name, if no affected value was ever written, or if you are rolling back to the types that wrote the data, \
                 set `accept_command_order` to {}",
                path.display(),
                names.join("+")
            );
            return Err(Stop::store(StopKind::UnreadableData, text));
        }
    }
    if !names.is_empty() {
        warn!(changes = names.join("+"), "accepting changed types");
    }
    Ok(())
}

fn snapshot_version(store: &LogStore, len: u64) -> Result<u32, StoreError> {
    let mut snapshot = store.snapshot()?;
    read_version(len, |offset, len| snapshot.read(offset, len))
}

impl TypeRecord {
    fn read(store: &Path) -> Result<Self, Stop> {
        read_record(&store.join(FILE))
    }

    /// The caller must hold the store's lock.
    pub(crate) fn write(&self, store: &Path) -> Result<(), Stop> {
        write_record(&store.join(FILE), self)?;
        write_record(&store.join(SEAL), &SEAL_TEXT)
    }

    /// Takes back the types of a binary that has failed to decode the store, as after a restore or with the snapshot of a peer.
    /// They would refuse the right binary. The caller must hold the store's lock.
    pub(crate) fn retract(store: &Path) {
        let retracted = Self::read(store).and_then(|mut record| match record.previous {
            Some(previous) => previous.write(store),
            None if record.states.is_empty() => Ok(()),
            // These types have run here before, so only the snapshot can be foreign.
            None => {
                record.states.clear();
                record.write(store)
            }
        });
        if let Err(error) = retracted {
            warn!(%error, "cannot correct the record of the stored types");
        }
    }
}
