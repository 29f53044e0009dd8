//! [`Batch`]: data to store before anything that depends on it can be sent, as records or as changes to a table.
//! [`Store`] and [`Stall`] track the batch that is being written.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use super::chunks::ChunkToStore;
use super::envelope::ChunkReply;
use super::snapshot::Snapshot;
use super::stored::{STATE_KEY, State};
use crate::codec::{self, NoRoom, Output, Writer};
use crate::entries::EntryRef;
use crate::{LogEntries, LogEntry, LogIndex, LogPosition, Message, NodeId, Term};

/// Data to store durably, either all of it or nothing. When you have done so, return the batch to
/// [`Replica::persisted`](super::Replica::persisted) as the proof.
///
/// [`changes`](Self::changes) returns everything but the chunk as changes of a table, for a key-value store. For other
/// stores there are methods for the single parts. Store a batch in one transaction if you can. Otherwise keep the order
/// below, and make each step durable before the next. So that there is never a gap, remove records at the end of the
/// log from last to first, and those below a snapshot from first to last:
///
/// 1. [`chunk`](Self::chunk): write its bytes at its offset (at offset 0: of a new file);
/// 2. [`hard_state`](Self::hard_state): replace the stored one;
/// 3. [`snapshot`](Self::snapshot): from now on, this is the snapshot; drop the older one, and the records up to
///    and including its index;
/// 4. [`truncate_from`](Self::truncate_from): drop the records at this index and above;
/// 5. [`records`](Self::records): write them.
///
/// Any of these parts can come together. Each append has step 4, which usually finds nothing to drop.
///
/// The drops of step 3 may be lazy, because [`Stored`](super::Stored) ignores the records up to the snapshot's index. If there can be
/// many, drop a few at a time, or a leader stalls and loses its leadership. Step 4 must never wait.
///
/// A batch belongs to its replica and cannot be created or copied. If you drop it, the replica produces no more output,
/// because it cannot know whether the batch was stored.
#[derive(Debug)]
#[must_use = "the replica is silent until its batch is stored and given back to `persisted`"]
pub struct Batch<P> {
    pub(crate) owner: NodeId,
    pub(crate) number: u64,
    pub(crate) append: Option<LogEntries>,
    /// The payloads of the commands in `append`.
    pub(crate) payloads: Vec<P>,
    pub(crate) rare: Option<Rare>,
}

/// Each batch is moved several times, and a box keeps it small.
#[cfg(not(target_os = "none"))]
pub(crate) type Rare = Box<RareParts>;
/// Not boxed on bare metal, where heap memory is scarcer than CPU time.
#[cfg(target_os = "none")]
pub(crate) type Rare = RareParts;

/// The parts of a batch that are absent in the steady state.
#[derive(Debug)]
pub(crate) struct RareParts {
    /// The state of the store while the batch is being written.
    pub(crate) store: Store,
    /// The new state, if the term, the vote or the snapshot has changed.
    pub(crate) state: Option<State>,
    pub(crate) saves_hard_state: bool,
    pub(crate) chunk: Option<ChunkToStore>,
    pub(crate) snapshot: Option<Snapshot>,
    /// Unlike the node's messages, this waits for the batch with asynchronous storage too.
    pub(crate) chunk_reply: Option<(NodeId, ChunkReply)>,
}

impl<P> Batch<P> {
    /// Returns whether there is nothing to store. You must return an empty batch to the replica all the same.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.state().is_none() && self.chunk().is_none() && self.append.is_none()
    }

    fn state(&self) -> Option<&State> {
        self.rare.as_ref()?.state.as_ref()
    }

    /// The term and the vote, if one of them has changed (figure 2). Store all 64 bits of the vote, which can be the
    /// [`SEAL`](super::SEAL).
    #[must_use]
    pub fn hard_state(&self) -> Option<(Term, Option<NodeId>)> {
        let rare = self.rare.as_ref()?;
        let state = rare.state.as_ref().filter(|_| rare.saves_hard_state)?;
        Some((state.current_term, state.voted_for))
    }

    /// The next chunk of a snapshot from the leader (§7).
    #[must_use]
    pub fn chunk(&self) -> Option<&ChunkToStore> {
        self.rare.as_ref()?.chunk.as_ref()
    }

    /// The snapshot that now replaces the log up to its position. All of its bytes are stored: by you, or as chunks,
    /// the last of which is in this batch. A [marker](Snapshot::is_marker) has no bytes, and the snapshot after a marker can have the
    /// same position.
    #[must_use]
    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.rare.as_ref()?.snapshot.as_ref()
    }

    /// Returns the index up to which stored records must be dropped, because a new [`snapshot`](Self::snapshot)
    /// replaces them.
    #[must_use]
    pub fn drop_through(&self) -> Option<LogIndex> {
        self.snapshot().map(|snapshot| snapshot.position().index)
    }

    /// The index from which on you must remove stored records, before you write the new ones.
    #[must_use]
    pub fn truncate_from(&self) -> Option<LogIndex> {
        let prev = self.append.as_ref()?.prev_position();
        Some(prev.index.plus(1))
    }

    /// The log entries to write with their payloads, in the order of the log and without gaps.
    pub fn records(&self) -> impl Iterator<Item = Record<'_, P>> {
        static NO_ENTRIES: LogEntries = LogEntries::new(LogPosition::ZERO);
        let entries = self.append.as_ref().unwrap_or(&NO_ENTRIES);
        let mut payloads = self.payloads.iter();
        let mut prev = entries.prev_position();
        entries.walk().map(move |(position, entry)| {
            let (non_command, payload) = match entry {
                EntryRef::Command => (None, payloads.next()),
                _ => (Some(Box::new(entry.cloned())), None),
            };
            Record {
                prev: core::mem::replace(&mut prev, position),
                position,
                non_command,
                payload,
            }
        })
    }
}

/// A log entry to store under its index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record<'a, P> {
    prev: LogPosition,
    position: LogPosition,
    /// The entry, unless it is a command. Each record is moved several times, and a box keeps it small.
    non_command: Option<Box<LogEntry>>,
    payload: Option<&'a P>,
}

impl<P> Record<'_, P> {
    /// The index of the entry. Use it as the key: it is unique.
    #[must_use]
    pub fn index(&self) -> LogIndex {
        self.position.index
    }

    /// The position of the entry.
    #[must_use]
    pub fn position(&self) -> LogPosition {
        self.position
    }

    /// The entry.
    #[must_use]
    pub fn entry(&self) -> &LogEntry {
        self.non_command.as_deref().unwrap_or(&LogEntry::Command)
    }
}

impl<P: AsRef<[u8]>> Record<'_, P> {
    /// The payload, if the entry is a command.
    #[must_use]
    pub fn payload(&self) -> Option<&[u8]> {
        self.payload.map(AsRef::as_ref)
    }

    /// Encodes the record. Returns the number of bytes written. See [`codec`] for the format. To decode it, use
    /// [`Stored::push`](super::Stored::push).
    #[inline]
    pub fn encode(&self, output: &mut impl Output) -> Result<usize, NoRoom> {
        let Some(payload) = self.payload() else {
            let one = LogEntries::from_iter(self.prev, [self.entry().clone()]);
            return codec::encode_entries(&one, output);
        };
        let mut writer = Writer::new(output);
        writer.entries_after(self.prev)?;
        writer.commands(1)?;
        writer.bytes(payload)?;
        Ok(writer.len())
    }
}

/// One change of a stored table; see [`Batch::changes`].
#[derive(Debug)]
pub enum Change<'a, P> {
    /// Remove all values under these keys, if there are any. If you cannot do this in one step, start with the last key
    /// if the range ends at `u64::MAX`, and otherwise with the first one, so that there is never a gap.
    ///
    /// A store without range deletion can remember its last key, and skip a range that starts after that key, as the range of
    /// nearly every append does. It must remove any other range that ends at `u64::MAX` now. The remaining ranges are what a
    /// snapshot replaces, and can wait, because [`Stored`](super::Stored) ignores those records.
    Remove(RangeInclusive<u64>),
    /// Store a value under this key, and replace an older one.
    Put(u64, Value<'a, P>),
}

/// A value to store. Use [`encode`](Self::encode) to get its bytes.
#[derive(Debug)]
pub struct Value<'a, P>(Content<'a, P>);

#[derive(Debug)]
enum Content<'a, P> {
    State(&'a State),
    Record(Record<'a, P>),
}

impl<P: AsRef<[u8]>> Value<'_, P> {
    /// The log record, unless this is the value of the state.
    #[cfg(feature = "defmt")]
    pub(crate) fn record(&self) -> Option<&Record<'_, P>> {
        match &self.0 {
            Content::Record(record) => Some(record),
            Content::State(_) => None,
        }
    }

    /// Encodes the value. Returns the number of bytes written. See [`codec`] for the format.
    pub fn encode(&self, output: &mut impl Output) -> Result<usize, NoRoom> {
        match &self.0 {
            Content::Record(record) => record.encode(output),
            Content::State(state) => state.encode(output),
        }
    }
}

impl<P> Batch<P> {
    /// The complete batch except for a chunk, as changes to one table, in the order in which you must make them.
    ///
    /// **Store the [`chunk`](Self::chunk) first.** Otherwise the node acknowledges a snapshot that it does not have.
    ///
    /// **Delete older snapshots last,** if the batch names a [`snapshot`](Self::snapshot). Their bytes are not in this table, so no
    /// change removes them.
    ///
    /// To read the table again, pass it to [`Stored::load`](super::Stored::load) row by row. Make all changes
    /// in one transaction if you can. Otherwise make each one durable before the next.
    ///
    /// ```
    /// use raftbare::replica::{Change, Replica, ReplicaOptions, Start, Stored};
    /// use raftbare::NodeId;
    /// use std::collections::BTreeMap;
    ///
    /// let mut table = BTreeMap::<u64, Vec<u8>>::new();
    /// let empty = Stored::<Vec<u8>>::default();
    /// let mut replica = Replica::restart(NodeId::new(1), ReplicaOptions::default(), empty, Start::First)?;
    /// replica.create_cluster(&[NodeId::new(1)]);
    /// let batch = replica.next_batch().expect("there is something to store");
    /// assert!(batch.chunk().is_none(), "this store has no place for snapshots");
    /// for change in batch.changes() {
    ///     match change {
    ///         Change::Remove(keys) => table.retain(|key, _| !keys.contains(key)),
    ///         Change::Put(key, value) => {
    ///             let mut bytes = Vec::new();
    ///             value.encode(&mut bytes)?;
    ///             table.insert(key, bytes);
    ///         }
    ///     }
    /// }
    /// let mut stored = Stored::<Vec<u8>>::default();
    /// for (&key, value) in &table {
    ///     stored.load(key, value)?;
    /// }
    /// let restarted = Replica::restart(NodeId::new(1), ReplicaOptions::default(), stored, Start::Later)?;
    /// assert_eq!(restarted.node().log(), replica.node().log());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn changes(&self) -> impl Iterator<Item = Change<'_, P>> {
        let state = self.state().into_iter();
        let state = state.map(|state| Change::Put(STATE_KEY, Value(Content::State(state))));
        let compacted = self.snapshot().map(|snapshot| {
            let last = snapshot.position().index;
            Change::Remove(LogIndex::ZERO.plus(1).get()..=last.get())
        });
        let truncated = self
            .truncate_from()
            .map(|from| Change::Remove(from.get()..=u64::MAX));
        let records = self.records();
        let records = records.map(|record| {
            Change::Put(
                record.position().index.get(),
                Value(Content::Record(record)),
            )
        });
        state.chain(compacted).chain(truncated).chain(records)
    }
}

/// Messages that were taken from the node.
///
/// Invariant: with synchronous storage they depend on the batch that is being written, so only `persisted` gives access to them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Outbox {
    pub(crate) set_timer: bool,
    pub(crate) broadcast: Option<Message>,
    pub(crate) sends: BTreeMap<NodeId, Message>,
    pub(crate) snapshots_to: BTreeSet<NodeId>,
    pub(crate) chunk_reply: Option<(NodeId, ChunkReply)>,
}

impl Outbox {
    pub(crate) fn is_empty(&self) -> bool {
        !self.set_timer
            && self.broadcast.is_none()
            && self.sends.is_empty()
            && self.snapshots_to.is_empty()
            && self.chunk_reply.is_none()
    }
}

/// State of the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Store {
    /// Waiting for a batch.
    Idle,
    /// Writing a batch without any part of a snapshot.
    Writing,
    /// Writing a part of a snapshot, or marking a snapshot as the stored one.
    WritingSnapshot,
    /// Writing the last part of a snapshot from which the node continues once that is stored.
    Installing,
    /// Stopped, because a batch could not be written.
    Failed,
}

/// Counts this node's timeouts while a batch is being written.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Stall {
    /// The sequence number of the batch.
    batch: u64,
    timeouts: u32,
}

impl Stall {
    /// Records a timeout while this batch is being written.
    pub(crate) fn on_timeout(&mut self, batch: u64) {
        let timeouts = self.timeouts(batch).saturating_add(1);
        *self = Self { batch, timeouts };
    }

    /// Returns the number of timeouts since the write of this batch began.
    pub(crate) fn timeouts(&self, batch: u64) -> u32 {
        match self.batch == batch {
            true => self.timeouts,
            false => 0,
        }
    }
}
