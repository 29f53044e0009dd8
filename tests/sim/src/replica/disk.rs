//! The data that a replica's server finds after a crash: records by index, files of snapshots, the state.

use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use raftbare::replica::{Snapshot, Stored, StoredError};
use raftbare::{ClusterConfig, LogEntries, LogEntry, LogIndex, LogPosition, NodeId, Term, codec};

use super::Command;
use crate::integration::Durable;
use crate::random::Random;
use crate::state::State;

/// A file with a snapshot, or with the beginning of one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct File {
    pub(super) snapshot: Snapshot,
    pub(super) bytes: Vec<u8>,
}

/// An encoded record, with its decoded content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StoredRecord {
    pub(super) bytes: Vec<u8>,
    pub(super) prev: LogPosition,
    pub(super) position: LogPosition,
    pub(super) entry: LogEntry,
    pub(super) command: Option<u64>,
}

/// One write to the disk.
#[derive(Debug, Clone)]
pub(super) enum Step {
    HardState(Term, Option<NodeId>),
    /// In a table: the row with all data outside the log.
    StateRow(Vec<u8>),
    /// Writes these bytes at this offset. The offset 0 begins a new file.
    Chunk(Snapshot, u64, Vec<u8>),
    /// Makes this the current snapshot.
    SnapshotMetadata(Snapshot),
    DropThrough(LogIndex),
    TruncateFrom(LogIndex),
    Records(Vec<StoredRecord>),
    State(LogIndex, State),
    Transaction(Vec<Self>),
}

/// The disk of a server. A step that is performed is durable.
#[derive(Debug, Clone)]
pub struct ReplicaDisk {
    /// In a table: term, vote and the metadata of the snapshot.
    row: Option<Vec<u8>>,
    hard_state: Vec<u8>,
    /// The encoded metadata of the snapshot.
    metadata: Option<Vec<u8>>,
    pub(super) snapshot: Option<File>,
    /// A snapshot that is being received from the leader.
    pub(super) incoming: Option<File>,
    /// The bytes of a snapshot that this server is still taking.
    pub(super) local: Option<(LogPosition, Vec<u8>)>,
    records: BTreeMap<LogIndex, StoredRecord>,
    pub(super) state: State,
    /// The applied index that is stored with the state.
    pub(super) applied: LogIndex,
    /// Term, vote and log as a restart would find them.
    current_term: Term,
    voted_for: Option<NodeId>,
    log: LogEntries,
}

impl Default for ReplicaDisk {
    fn default() -> Self {
        Self {
            row: None,
            hard_state: Vec::new(),
            metadata: None,
            snapshot: None,
            incoming: None,
            local: None,
            records: BTreeMap::new(),
            state: State::default(),
            applied: LogIndex::ZERO,
            current_term: Term::ZERO,
            voted_for: None,
            log: LogEntries::new(LogPosition::ZERO),
        }
    }
}

impl ReplicaDisk {
    /// The data that a restart would find.
    pub(super) fn durable(&self) -> Durable<'_> {
        let config = match &self.snapshot {
            Some(file) => Cow::Borrowed(file.snapshot.config()),
            None => Cow::Owned(ClusterConfig::new()),
        };
        Durable {
            current_term: self.current_term,
            voted_for: self.voted_for,
            snapshot_config: config,
            entries: Cow::Borrowed(&self.log),
        }
    }

    /// The command of the record at `position`.
    pub(super) fn command(&self, position: LogPosition) -> Option<u64> {
        let record = self.records.get(&position.index)?;
        record.command.filter(|_| record.position == position)
    }

    /// Reads everything, as a restart does.
    pub(super) fn load<P: Command>(&self) -> Result<Stored<P>, StoredError> {
        let mut stored = Stored::default();
        stored.applied = self.applied;
        if let Some(row) = &self.row {
            stored.load(0, row)?;
            for (index, record) in &self.records {
                stored.load(index.get(), &record.bytes)?;
            }
            return Ok(stored);
        }
        if !self.hard_state.is_empty() {
            let (term, vote) =
                codec::decode_hard_state(&self.hard_state, &codec::Limits::default())?;
            stored.current_term = term;
            stored.voted_for = vote;
        }
        if let Some(metadata) = &self.metadata {
            stored.snapshot = Some(Snapshot::decode(metadata, &codec::Limits::default())?);
        }
        for record in self.records.values() {
            stored.push(&record.bytes)?;
        }
        Ok(stored)
    }

    /// Removes data that does not survive a restart: it is unknown how much of an unfinished snapshot is stored.
    pub(super) fn drop_unfinished_snapshots(&mut self) {
        self.incoming = None;
        self.local = None;
    }

    /// Returns whether a chunk of this snapshot at this offset begins a file, or continues the existing file.
    pub(super) fn accepts_chunk(&self, snapshot: &Snapshot, offset: u64) -> bool {
        let incoming = self.incoming.as_ref();
        let continues =
            |file: &File| file.snapshot == *snapshot && file.bytes.len() as u64 == offset;
        offset == 0 || incoming.is_some_and(continues)
    }

    /// Returns the bytes of this snapshot, if it is the stored snapshot.
    pub(super) fn bytes_of(&self, snapshot: &Snapshot) -> Option<&[u8]> {
        let file = self.snapshot.as_ref()?;
        (file.snapshot == *snapshot).then_some(&file.bytes)
    }

    pub(super) fn perform(&mut self, step: Step) {
        match step {
            Step::HardState(term, vote) => {
                self.hard_state.clear();
                codec::encode_hard_state(term, vote, &mut self.hard_state)
                    .expect("a vector has room");
                self.current_term = term;
                self.voted_for = vote;
            }
            Step::StateRow(row) => self.row = Some(row),
            Step::Chunk(snapshot, offset, bytes) => self.write_chunk(snapshot, offset, &bytes),
            Step::SnapshotMetadata(snapshot) => self.install_snapshot(snapshot),
            Step::DropThrough(index) => {
                self.records.retain(|&at, _| at > index);
            }
            Step::TruncateFrom(index) => {
                self.records.split_off(&index);
                self.read_log();
            }
            Step::Records(records) => records.into_iter().for_each(|record| self.put(record)),
            Step::State(applied, state) => {
                self.applied = applied;
                self.state = state;
            }
            Step::Transaction(steps) => steps.into_iter().for_each(|step| self.perform(step)),
        }
    }

    /// Simulates a power failure during a step. Records are written from the first to the last. They are dropped from the
    /// outside in, so the remaining records have no gap.
    pub(super) fn perform_torn(&mut self, step: Step, random: &mut Random) {
        let first = self.records.keys().next().copied();
        let last = self.records.keys().next_back().copied();
        match (step, first, last) {
            (Step::Chunk(snapshot, offset, mut bytes), ..) => {
                bytes.truncate(random.below(bytes.len() as u64 + 1) as usize);
                self.write_chunk(snapshot, offset, &bytes);
            }
            (Step::DropThrough(index), Some(first), _) if first <= index => {
                let reached = random.between(first.get(), index.get());
                self.perform(Step::DropThrough(LogIndex::new(reached)));
            }
            (Step::TruncateFrom(index), _, Some(last)) if index <= last => {
                let reached = random.between(index.get(), last.get());
                self.perform(Step::TruncateFrom(LogIndex::new(reached)));
            }
            (Step::Records(mut records), ..) => {
                records.truncate(random.below(records.len() as u64 + 1) as usize);
                self.perform(Step::Records(records));
            }
            _ => {}
        }
    }

    fn write_chunk(&mut self, snapshot: Snapshot, offset: u64, bytes: &[u8]) {
        if offset == 0 || self.incoming.is_none() {
            let bytes = Vec::new();
            self.incoming = Some(File { snapshot, bytes });
        }
        if let Some(file) = &mut self.incoming {
            file.bytes.truncate(offset as usize);
            file.bytes.extend_from_slice(bytes);
        }
    }

    /// Makes this the current snapshot. Its bytes are the incoming file, if that has the whole snapshot, or else this
    /// server's own snapshot.
    fn install_snapshot(&mut self, snapshot: Snapshot) {
        let mut metadata = Vec::new();
        snapshot.encode(&mut metadata).expect("a vector has room");
        self.metadata = Some(metadata);
        let is_complete = |file: &mut File| {
            file.snapshot == snapshot && file.bytes.len() as u64 == snapshot.len()
        };
        let incoming = self.incoming.take_if(is_complete);
        let local = self
            .local
            .take_if(|(position, _)| *position == snapshot.position());
        let bytes = incoming
            .map(|file| file.bytes)
            .or(local.map(|(_, bytes)| bytes));
        let bytes = bytes.unwrap_or_default();
        self.snapshot = Some(File { snapshot, bytes });
        self.read_log();
    }

    fn put(&mut self, record: StoredRecord) {
        let extends = self.log.last_position() == record.prev;
        let entry = record.entry.clone();
        self.records.insert(record.position.index, record);
        if extends {
            self.log.push(entry);
        } else {
            self.read_log();
        }
    }

    /// Reads the log as a restart would: from the snapshot on, as far as the records are contiguous. Records that do not
    /// follow the snapshot belong to an older log, and are ignored.
    fn read_log(&mut self) {
        let base = self.snapshot.as_ref();
        let base = base.map_or(LogPosition::ZERO, |file| file.snapshot.position());
        self.log = LogEntries::new(base);
        for (_, record) in self.records.range(base.index + LogIndex::new(1)..) {
            if record.prev != self.log.last_position() {
                return;
            }
            self.log.push(record.entry.clone());
        }
    }
}
