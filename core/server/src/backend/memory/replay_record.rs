//! [`Record`]: what a binary has computed from the log, for the [replay check](super::replay_check) of the next binary.
//!
//! The file `replay-check-ID` has the record in postcard, and then its checksum. The file is overwritten in place, and never
//! synced: if it is old, damaged or missing, the next binary checks fewer commands, or none.
//!
//! At a shutdown, a node leaves the recorded state itself in `replay-check-ID.state`, as a snapshot. That file stays until the record
//! is replaced or the log is compacted past it, so a start that fails takes no evidence away. It counts only if it has the record's
//! checksum, and no node ever starts from it.

use std::any::type_name;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::{env, fs};

use raftbare_service::engine::{Replicated, Written};
use raftbare_service::{StateMachine, encode};
use serde::{Deserialize, Serialize};
use tracing::warn;

use super::hashes::Hashes;
use crate::inbox::Results;
use crate::protocol::encoding::{Sink, write_snapshot};
use crate::storage::data_dir::private_file;
use crate::storage::spool::Spool;
use crate::util::checksum::{Hasher, checksum};
use crate::util::digest::{digest, mix, unordered_digest};
use crate::util::free_space::check_disk;
use crate::util::shapes::Shapes;

/// A longer response counts only with its length, which bounds the cost of a write. This is a part of the format.
const MAX_HASHED_BYTES: usize = 256;
/// A stopping node waits only a second for its record, which would not be enough to write a larger state.
const MAX_LEFT_BYTES: usize = 64 << 20;

/// The checksum of the executable. Its size and date would not do, because reproducible builds give every file the same date.
static EXECUTABLE: LazyLock<Option<u32>> = LazyLock::new(|| {
    let mut hasher = Hasher::new();
    let mut file = env::current_exe().and_then(fs::File::open).ok()?;
    let add = |bytes: &[u8]| {
        hasher.update(bytes);
        Ok(())
    };
    io::copy(&mut file, &mut Sink(add)).ok()?;
    Some(hasher.finalize())
});

/// The order of the fields is a stored format.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Record {
    /// The ID of the store. The file can have been copied from another store.
    pub(super) store: u64,
    /// Identifies the executable, and the state machine in it.
    pub(super) binary: u64,
    pub(super) version: u32,
    pub(super) types: Types,
    pub(super) responses: Responses,
    /// The cluster time of the last command. It shows that the log still has the same entries, as it may not after `recover`.
    pub(super) time_ms: u64,
    pub(super) last_skipped: Option<u64>,
    /// The state after the last command. `None` if it cannot be decoded, because correcting its type changes its hashes.
    pub(super) state: Option<Hashes>,
}

/// Digests of the state's [`Shapes`]. The order of the fields is a stored format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Types {
    layout: u64,
    /// Of the names of fields and variants, in their order.
    names: u64,
    sorted_names: u64,
}

impl Types {
    fn of(shapes: &Shapes) -> Self {
        let mut part_names = shapes.part_names();
        let names = digest(&part_names).unwrap_or(0);
        part_names.sort_unstable();
        Self {
            layout: digest(&shapes.layout()).unwrap_or(0),
            names,
            sorted_names: digest(&part_names).unwrap_or(0),
        }
    }

    /// Returns whether each value has the same place in both types, although perhaps another name.
    pub(super) fn has_places_of(self, other: Self) -> bool {
        let is_reordered = self.names != other.names && self.sorted_names == other.sorted_names;
        self.layout == other.layout && !is_reordered
    }
}

/// A hash of the responses to the commands in a range of the log. The order of the fields is a stored format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Responses {
    /// The range begins after this index.
    pub(super) after: u64,
    /// The index of the last command.
    pub(super) last: u64,
    hash: u64,
}

impl Responses {
    pub(super) fn after(index: u64) -> Self {
        Self {
            after: index,
            last: index,
            hash: 0,
        }
    }

    pub(super) fn add(&mut self, index: u64, written: Option<&Written>) {
        if index <= self.after {
            return;
        }
        self.last = index;
        if let Some(response) = written.and_then(|written| written.answer.as_deref()) {
            let hash = match response.len() {
                ..=MAX_HASHED_BYTES => unordered_digest(response),
                len => len as u64,
            };
            self.hash = mix(self.hash, hash);
        }
    }
}

impl Record {
    /// Returns the record of this binary before its first command.
    pub(super) fn new<M: StateMachine>(store: u64) -> Self {
        Self {
            store,
            binary: digest(&(*EXECUTABLE, type_name::<M>())).unwrap_or(0),
            version: M::VERSION,
            types: Types::of(&Shapes::of::<M>()),
            responses: Responses::after(0),
            time_ms: 0,
            last_skipped: None,
            state: None,
        }
    }

    pub(super) fn path(dir: &Path, id: u64) -> PathBuf {
        dir.join(format!("replay-check-{id}"))
    }

    /// Returns the record in a file, if it is intact and belongs to this store.
    pub(super) fn read(path: &Path, store: u64) -> Option<Self> {
        Self::decode(&fs::read(path).ok()?, store)
    }

    pub(super) fn decode(bytes: &[u8], store: u64) -> Option<Self> {
        // The rest of a longer record can follow.
        let (record, sum): (Self, u32) = postcard::from_bytes(bytes).ok()?;
        (record.store == store && checksum(&encode(&record)?) == sum).then_some(record)
    }

    fn encode(&self) -> Option<Vec<u8>> {
        encode(&(self, checksum(&encode(self)?)))
    }

    pub(super) fn write(&self, path: &Path) -> io::Result<()> {
        let bytes = self.encode().ok_or(io::ErrorKind::InvalidData)?;
        private_file().create(true).open(path)?.write_all(&bytes)
    }

    /// Returns whether this snapshot has the recorded state.
    pub(super) fn describes(&self, snapshot: &[u8]) -> bool {
        self.state
            .is_some_and(|hashes| hashes.checksum == checksum(snapshot))
    }
}

/// Returns the file in which a node leaves its state, beside its record.
pub(super) fn state_path(record: &Path) -> PathBuf {
    record.with_extension("state")
}

/// Keeps the record of a running node.
pub(super) struct Recorder {
    path: PathBuf,
    record: Record,
    /// The last command of the record that this process has found. A replay that has not got that far would cover less.
    found_index: u64,
    /// The last command that this process has recorded.
    stored_index: u64,
    has_warned: bool,
}

impl Recorder {
    pub(super) fn new<M: StateMachine>(path: PathBuf, store: u64) -> Self {
        Self {
            found_index: Record::read(&path, store).map_or(0, |found| found.responses.last),
            path,
            record: Record::new::<M>(store),
            stored_index: 0,
            has_warned: false,
        }
    }

    /// Call this when a snapshot is loaded or taken, because the next replay can begin there.
    pub(super) fn begin_after(&mut self, index: u64) {
        self.record.responses = Responses::after(index);
        if index >= self.found_index {
            self.remove_left_state();
        }
    }

    fn remove_left_state(&self) {
        let _ = fs::remove_file(state_path(&self.path));
    }

    pub(super) fn after_entry(&mut self, index: u64, written: Option<&Written>) {
        self.record.responses.add(index, written);
    }

    /// Returns whether [`store`](Self::store) would record further commands.
    pub(super) fn has_news(&self) -> bool {
        let Responses { after, last, .. } = self.record.responses;
        last > after.max(self.stored_index) && last >= self.found_index
    }

    /// Returns whether the stored record has the state after the last command. A snapshot ends a record.
    fn is_current(&self) -> bool {
        let Responses { after, last, .. } = self.record.responses;
        last > after && last == self.stored_index && self.record.state.is_some()
    }

    /// Leaves the recorded state for the next binary, if the disk has room. Call this at a shutdown.
    pub(super) fn leave_state<M: StateMachine>(&self, state: &Replicated<M>) {
        let fits = |len| len <= MAX_LEFT_BYTES && check_disk(&self.path, len as u64).is_ok();
        if !(self.is_current() && fits(state.state_len())) {
            return;
        }
        let path = state_path(&self.path);
        let file = private_file().create(true).truncate(true).open(&path);
        let written = file.and_then(|mut file| write_snapshot(state, false, &mut file));
        if written.is_err() {
            // That only weakens the next check. But a full disk would keep each binary from starting.
            self.remove_left_state();
        }
    }

    /// Returns what a shutdown would leave now, whatever the size of the state.
    pub(super) fn export<M: StateMachine>(
        &self,
        state: &Replicated<M>,
        mut spool: Spool,
    ) -> Option<Results> {
        let record = self.record.encode().filter(|_| self.is_current())?;
        write_snapshot(state, false, &mut spool).ok()?;
        Some(Results {
            record,
            state: spool,
        })
    }

    /// Records the state after the last command. A failure is only logged, because it merely weakens the next check.
    pub(super) fn store<M: StateMachine>(&mut self, state: &Replicated<M>, hashes: Option<Hashes>) {
        if !self.has_news() {
            return;
        }
        if self.stored_index == 0 {
            self.remove_left_state();
        }
        self.record.time_ms = state.time_ms();
        self.record.last_skipped = state.skipped().last();
        self.record.state = hashes;
        match self.record.write(&self.path) {
            Ok(()) => self.stored_index = self.record.responses.last,
            Err(_) if self.has_warned => {}
            Err(error) => {
                self.has_warned = true;
                warn!(%error, file = %self.path.display(), "cannot record the results for the replay check of the next binary");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_unchanged_and_any_damage_is_noticed() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let bytes = [
            1, 2, 3, 4, 12, 13, 5, 6, 7, 8, 1, 9, 1, 10, 11, 192, 190, 214, 191, 4,
        ];
        fs::write(&file, bytes).unwrap();
        let record = Record::read(file.path(), 1).unwrap();
        assert_eq!(
            format!("{record:?}"),
            "Record { store: 1, binary: 2, version: 3, types: Types { layout: 4, names: 12, sorted_names: 13 }, \
             responses: Responses { after: 5, last: 6, hash: 7 }, \
             time_ms: 8, last_skipped: Some(9), state: Some(Hashes { checksum: 10, digest: 11 }) }"
        );
        assert!(Record::read(file.path(), 2).is_none());
        for position in 0..bytes.len() {
            let mut damaged = bytes;
            damaged[position] ^= 1;
            fs::write(&file, damaged).unwrap();
            assert!(Record::read(file.path(), 1).is_none(), "{position}");
        }
    }
}
