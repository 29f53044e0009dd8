//! [`Replicated`]: the user's state machine together with its [`Metadata`], and the snapshot format.
//!
//! | Snapshot format | Content | Written |
//! |---|---|---|
//! | `0, 1` | metadata, state | by version 0 of a state machine, until a command is skipped |
//! | `0, 2` | metadata, [`Decisions`], version of the state, state | otherwise |
//! | `0, 3` | membership | if the state and the metadata are in a database |

use alloc::vec::Vec;
use core::fmt;

use postcard::de_flavors::Flavor;
use postcard::ser_flavors::Size;
use serde::Deserialize;

use super::entry::Entry;
use super::membership::Membership;
use super::metadata::{Decisions, Metadata, MetadataRows};
use super::sessions::{Sessions, Written};
use crate::codec::format::{self, FormatError};
use crate::codec::round_trip::check_encoding;
use crate::codec::sum::sum_of;
use crate::driver::Fault;
use crate::driver::ReplicatedState;
use crate::machine::StateMachine;
use crate::predecessor::Predecessor;
use crate::raw::RawMachine;

const PLAIN: [u8; 2] = [0, 1];
const VERSIONED: [u8; 2] = [0, 2];
const MARKER: [u8; 2] = [0, 3];

/// The number of skipped writes that are remembered.
const MAX_SKIPPED: usize = 256;

/// Returns the membership in a snapshot. The beginning of the snapshot is enough.
pub(crate) fn membership_in_snapshot(snapshot: &[u8]) -> Option<Membership> {
    let ((format, membership), _) = postcard::take_from_bytes(snapshot).ok()?;
    [PLAIN, VERSIONED, MARKER]
        .contains(&format)
        .then_some(membership)
}

/// Returns the [version](StateMachine::VERSION) that a binary needs to read a snapshot of a state in memory. The beginning of
/// the snapshot is enough, if it includes the sessions.
#[must_use]
pub fn version_in_snapshot(snapshot: &[u8]) -> Option<u32> {
    let head = read_any_head(&mut postcard::Deserializer::from_bytes(snapshot));
    head.ok().map(|it| it.1)
}

/// Reads the snapshot header. Returns the metadata, and the version in which the state is encoded.
fn read_any_head<'a>(
    from: &mut postcard::Deserializer<'a, impl Flavor<'a>>,
) -> Result<(Metadata, u32), Fault> {
    let format @ (PLAIN | VERSIONED) = take(from)? else {
        return Err(Fault::Unreadable);
    };
    let (mut metadata, mut stored): (Metadata, u32) = (take(from)?, 0);
    if format == VERSIONED {
        (metadata.decisions, stored) = take(from)?;
    }
    Ok((metadata, stored))
}

/// Why the result of [`downgrade`](StateMachine::downgrade) is unusable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum DowngradeError {
    /// `upgrade` cannot decode the result.
    Unreadable,
    /// `upgrade` turns the result into a different state.
    Lossy,
}

impl fmt::Display for DowngradeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unreadable => "`upgrade` cannot decode the result of `downgrade`: use the same type in both",
            Self::Lossy => {
                "`downgrade` followed by `upgrade` changes the state: keep all old fields, change new fields only once \
                 their version is finalized, and use no HashMap"
            }
        })
    }
}

impl core::error::Error for DowngradeError {}

/// Returns the placeholder snapshot of a state that lives in a database. The placeholder holds only the membership.
pub fn marker(membership: &Membership) -> Result<Vec<u8>, FormatError> {
    let mut bytes = MARKER.to_vec();
    format::write(membership, &mut bytes).map(|()| bytes)
}

/// Reads the next value of a snapshot.
fn take<'a, T: Deserialize<'a>>(
    from: &mut postcard::Deserializer<'a, impl Flavor<'a>>,
) -> Result<T, Fault> {
    T::deserialize(from).map_err(|_| Fault::Unreadable)
}

/// A state machine with its sessions, membership, cluster time and finalized version.
///
/// Two values that have applied the same log are equal, and so are their snapshots.
#[derive(Debug, Clone, Default)]
pub struct Replicated<M> {
    machine: M,
    metadata: Metadata,
    /// The session limit, which must be the same on all nodes.
    max_sessions: Option<usize>,
    /// The version of the snapshot from which this node has loaded the state. It is not replicated.
    loaded_version: u32,
}

impl<M: RawMachine> Replicated<M> {
    /// Wraps a state machine in its initial state.
    pub fn new(machine: M) -> Self {
        Self {
            machine,
            metadata: Metadata::default(),
            max_sessions: None,
            loaded_version: 0,
        }
    }

    /// Wraps a state machine with the metadata that was stored beside it.
    pub fn from_rows(machine: M, rows: MetadataRows) -> Result<Self, FormatError> {
        Ok(Self {
            metadata: Metadata::from_rows(rows)?,
            ..Self::new(machine)
        })
    }

    /// Returns the metadata, with only the sessions that were used at this cluster time or later.
    pub fn rows(&self, since_ms: u64) -> Result<MetadataRows, FormatError> {
        self.metadata.rows(since_ms)
    }

    /// Limits the number of sessions.
    pub(crate) fn with_max_sessions(self, max_sessions: Option<usize>) -> Self {
        Self {
            max_sessions,
            ..self
        }
    }

    /// Returns the user's state machine.
    pub fn machine(&self) -> &M {
        &self.machine
    }

    /// Returns the cluster time of the last applied entry.
    pub fn time_ms(&self) -> u64 {
        self.metadata.time_ms
    }

    /// Returns the version that the cluster has finalized.
    pub fn version(&self) -> u32 {
        self.metadata.decisions.version
    }

    /// Returns the indexes of the last 256 commands that were skipped, oldest first.
    pub fn skipped(&self) -> impl Iterator<Item = u64> {
        self.metadata.decisions.skipped.iter().map(|it| it.0)
    }

    /// Returns the number of sessions.
    pub fn session_count(&self) -> usize {
        self.sessions().len()
    }

    pub(crate) fn sessions(&self) -> &Sessions {
        &self.metadata.sessions
    }

    pub(crate) fn max_sessions(&self) -> Option<usize> {
        self.max_sessions
    }

    /// Returns the initial state, with the same session limit.
    #[must_use]
    pub fn blank(&self) -> Self
    where
        M: Default,
    {
        Self::default().with_max_sessions(self.max_sessions)
    }

    /// Marks the write at this index as skipped, so that applying it has no effect.
    pub(crate) fn skip(&mut self, index: u64, entry: &[u8]) {
        if let Ok(Entry::Write { session, seq, .. }) = Entry::decode(entry) {
            let skipped = &mut self.metadata.decisions.skipped;
            skipped.push((index, session, seq));
            skipped.drain(..skipped.len().saturating_sub(MAX_SKIPPED));
        }
    }

    /// Appends the snapshot header, which precedes the user's state. A snapshot for a new cluster has no members.
    pub fn save_head(
        &self,
        is_for_new_cluster: bool,
        bytes: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        self.save_head_in(
            *self.machine.versions_raw().end(),
            is_for_new_cluster,
            bytes,
        )
    }

    /// Returns a snapshot in the finalized version, after checking that it restores exactly this state. Returns `None` if the
    /// binary's own version is finalized, or if [`downgrade`](StateMachine::downgrade) returns `None`.
    pub fn downgraded(&self, is_for_new_cluster: bool) -> Result<Option<Vec<u8>>, DowngradeError>
    where
        M: Default,
    {
        let version = self.version();
        let Some(state) = self
            .is_ahead()
            .then(|| self.machine.downgrade_raw(version))
            .flatten()
        else {
            return Ok(None);
        };
        let unreadable = |FormatError| DowngradeError::Unreadable;
        let (mut copy, mut restored, mut bytes) = (M::default(), Vec::new(), Vec::new());
        copy.upgrade_raw(version, &state).map_err(unreadable)?;
        copy.save(&mut restored).map_err(unreadable)?;
        drop(copy);
        if self.machine.save(&mut bytes).is_err() || bytes != restored {
            return Err(DowngradeError::Lossy);
        }
        bytes.clear();
        self.save_head_in(version, is_for_new_cluster, &mut bytes)
            .map_err(unreadable)?;
        bytes.extend(state);
        Ok(Some(bytes))
    }

    fn save_head_in(
        &self,
        version: u32,
        is_for_new_cluster: bool,
        bytes: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        let decisions = &self.metadata.decisions;
        let is_plain = version == 0 && *decisions == Decisions::default();
        bytes.extend_from_slice(if is_plain { &PLAIN } else { &VERSIONED });
        let no_members = Membership::default();
        let membership = if is_for_new_cluster {
            &no_members
        } else {
            self.membership()
        };
        format::write(&self.metadata.with_membership(membership), bytes)?;
        match is_plain {
            true => Ok(()),
            false => format::write(&(decisions, version), bytes),
        }
    }

    /// Like [`read_any_head`], but fails unless this binary supports the version.
    fn read_head<'a>(
        &self,
        from: &mut postcard::Deserializer<'a, impl Flavor<'a>>,
    ) -> Result<(Metadata, u32), Fault> {
        let (metadata, stored) = read_any_head(from)?;
        let versions = self.machine.versions_raw();
        match metadata.decisions.version {
            _ if stored > *versions.end() => Err(Fault::Newer(stored)),
            version if version < *versions.start() => Err(Fault::Retired(version)),
            _ => Ok((metadata, stored)),
        }
    }

    /// Returns the current and former members.
    pub fn membership(&self) -> &Membership {
        &self.metadata.membership
    }

    /// Returns whether the sender has already acknowledged this sequence number. Such a write gets no response.
    pub fn is_overtaken(&self, session: u64, seq: u64) -> bool {
        self.sessions().first_unacked(session) > Some(seq)
    }

    /// Returns whether the state still has the format of a [`Predecessor`].
    pub fn is_inherited(&self) -> bool {
        M::predecessor_raw().is_some() && self.metadata.is_empty()
    }

    /// Applies an entry of a log that can begin with entries of a predecessor.
    fn apply_with_predecessor(
        &mut self,
        predecessor: &Predecessor<M>,
        index: u64,
        entry: &[u8],
    ) -> Result<Option<Written>, Fault> {
        let is_inherited = self.is_inherited();
        if (predecessor.owns)(entry) {
            if is_inherited {
                (predecessor.apply)(&mut self.machine, index, entry)?;
            }
            return Ok(None);
        }
        let sessions = is_inherited.then(|| (predecessor.hand_over)(&mut self.machine));
        // The entry is applied first, because the inherited sessions count as used at its timestamp.
        let written = self.metadata.apply(&mut self.machine, index, entry)?;
        sessions
            .into_iter()
            .flatten()
            .for_each(|it| self.metadata.sessions.inherit(it, self.metadata.time_ms));
        if self.version() == 0 {
            self.metadata.sessions.evict_to(predecessor.max_sessions);
        }
        Ok(written)
    }
}

impl<M: StateMachine> Replicated<M> {
    /// Returns the number of bytes of the user's state in a snapshot.
    pub fn state_len(&self) -> usize {
        postcard::serialize_with_flavor(&self.machine, Size::default()).unwrap_or(0)
    }

    /// Returns a checksum of the user's state, without allocating. It ignores the order within collections.
    pub fn state_sum(&self) -> Option<u32> {
        sum_of(&self.machine)
    }

    /// Returns whether [`upgrade`](StateMachine::upgrade) from this version reads the whole state, and leaves it as it is, as
    /// its default does.
    pub fn survives_upgrade(self, version: u32) -> bool {
        let (sum, mut bytes) = (self.state_sum(), Vec::with_capacity(self.state_len() + 1));
        let is_saved = self.machine.save(&mut bytes).is_ok();
        drop(self);
        let upgraded_sum = |bytes: &[u8]| M::upgrade(version, bytes).map(|state| sum_of(&state));
        let is_kept = is_saved && upgraded_sum(&bytes) == Some(sum);
        // An `upgrade` that ignores further bytes can have skipped an appended field, and then given it the same default.
        bytes.push(0);
        is_kept && upgraded_sum(&bytes).is_none()
    }

    /// Returns a snapshot, without allocating more than it needs. Fails if serde leaves out a field.
    pub fn to_bytes(&self) -> Result<Vec<u8>, FormatError> {
        check_encoding(&self.machine).map_err(|_| FormatError)?;
        let mut bytes = Vec::new();
        self.save_head(false, &mut bytes)?;
        bytes.reserve_exact(self.state_len());
        self.machine.save(&mut bytes).map(|()| bytes)
    }

    /// Clones the state through a snapshot.
    pub fn duplicate(&self) -> Option<Self> {
        let mut copy = self.blank();
        copy.load(&self.to_bytes().ok()?).ok().map(|()| copy)
    }

    /// Decodes a snapshot from a stream. On `None`, use [`load`](ReplicatedState::load), which can upgrade the state or
    /// return the reason for the failure.
    pub fn read<'a, F: Flavor<'a>>(from: F) -> Option<Self> {
        let (mut this, mut from) = (Self::default(), postcard::Deserializer::from_flavor(from));
        (this.metadata, this.loaded_version) = this
            .read_head(&mut from)
            .ok()
            .filter(|it| it.1 == M::VERSION)?;
        this.machine = take(&mut from).ok()?;
        from.finalize().ok().map(|_| this)
    }
}

impl<M: RawMachine> ReplicatedState for Replicated<M> {
    /// The outcome of a write, unless its sender has already acknowledged the response.
    type Outcome = Option<Written>;
    type Error = Fault;

    fn apply(&mut self, index: u64, command: &[u8]) -> Result<Option<Written>, Fault> {
        if let Some(predecessor) = M::predecessor_raw() {
            return self.apply_with_predecessor(&predecessor, index, command);
        }
        let written = self.metadata.apply(&mut self.machine, index, command)?;
        if let Some(max) = self.max_sessions {
            self.metadata.sessions.evict_to(max);
        }
        Ok(written)
    }

    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
        if let Some(predecessor) = M::predecessor_raw()
            && self.is_inherited()
        {
            return (predecessor.save)(&self.machine, bytes);
        }
        self.save_head(false, bytes)?;
        self.machine.save(bytes)
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), Fault> {
        if let Some(predecessor) = M::predecessor_raw()
            && !(bytes.starts_with(&PLAIN) || bytes.starts_with(&VERSIONED))
        {
            self.metadata = Metadata::default();
            return Ok((predecessor.load)(&mut self.machine, bytes)?);
        }
        let mut from = postcard::Deserializer::from_bytes(bytes);
        let (metadata, stored) = self.read_head(&mut from)?;
        let state = from.finalize().map_err(|_| Fault::Unreadable)?;
        let program = *self.machine.versions_raw().end();
        if stored < program {
            let upgraded = self.machine.upgrade_raw(stored, state);
            upgraded.map_err(|_| Fault::NoUpgrade { stored, program })?;
        } else {
            self.machine.load(state)?;
        }
        (self.metadata, self.loaded_version) = (metadata, stored);
        Ok(())
    }

    fn skips(&self, index: u64) -> bool {
        self.metadata
            .decisions
            .skipped
            .iter()
            .any(|it| it.0 == index)
    }

    fn loaded_version(&self) -> u32 {
        self.loaded_version
    }

    fn needs_commit(&self) -> bool {
        self.machine.flags_raw().needs_commit
    }

    fn is_ahead(&self) -> bool {
        *self.machine.versions_raw().end() > self.version()
    }
}
