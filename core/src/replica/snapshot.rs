//! Snapshots as values: the position that they replace, and a checksum of their bytes (§7).

use core::fmt;

use crate::codec::{DecodeError, Limits, NoRoom, Output, Reader, Writer, stored, tag};
use crate::{ClusterConfig, LogIndex, LogPosition, NodeId, Term};

/// Description of a snapshot: its position and configuration, its length and its checksum. You store its bytes.
///
/// Store this together with the bytes, in the form of [`encode`](Self::encode), to find the snapshot after a restart.
///
/// ```
/// use raftbare::codec::Limits;
/// use raftbare::replica::Snapshot;
///
/// let snapshot = Snapshot::decode(&[0x3d, 9, 2, 1, 1, 0, 0, 5, 0xff, 1], &Limits::default())?;
/// assert_eq!((snapshot.position().to_string(), snapshot.len()), ("2/9".to_owned(), 5));
/// let mut bytes = Vec::new();
/// snapshot.encode(&mut bytes).expect("a Vec grows");
/// assert_eq!(bytes, [0x3d, 9, 2, 1, 1, 0, 0, 5, 0xff, 1]);
/// # Ok::<(), raftbare::codec::DecodeError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Snapshot {
    position: LogPosition,
    config: ClusterConfig,
    len: u64,
    checksum: u32,
}

impl Snapshot {
    /// The CRC-32 of no bytes is 0. So a marker differs from an empty state, and no receiver accepts it.
    const MARKER_CHECKSUM: u32 = u32::from_be_bytes(*b"MARK");

    /// Describes these bytes as the snapshot with which a new cluster begins, to restore a backup.
    ///
    /// The cluster's only voter is `voter`, and its log continues after `position`. Put the result into
    /// [`Stored::snapshot`](super::Stored::snapshot). For several voters, see [`Replica::bootstrap`](super::Replica::bootstrap).
    ///
    /// ```
    /// use raftbare::replica::{Replica, ReplicaOptions, Snapshot, Start, Stored};
    /// use raftbare::{LogIndex, LogPosition, NodeId, Term};
    ///
    /// let term = Term::new(2);
    /// let index = LogIndex::new(9);
    /// let mut stored = Stored::<Vec<u8>>::default();
    /// stored.current_term = term;
    /// let snapshot = Snapshot::for_new_cluster(LogPosition { term, index }, NodeId::new(7), b"state");
    /// stored.snapshot = Some(snapshot);
    /// let mut replica = Replica::restart(NodeId::new(7), ReplicaOptions::default(), stored, Start::Later)?;
    /// replica.handle_timeout();
    /// assert!(replica.node().role().is_leader());
    /// # Ok::<(), raftbare::replica::StoredError>(())
    /// ```
    #[must_use]
    pub fn for_new_cluster(position: LogPosition, voter: NodeId, bytes: &[u8]) -> Self {
        let mut config = ClusterConfig::new();
        config.voters.insert(voter);
        let mut new = NewSnapshot::new(position, config);
        new.write(bytes);
        new.finish()
    }

    /// The position of the last entry that the snapshot includes.
    #[must_use]
    pub fn position(&self) -> LogPosition {
        self.position
    }

    /// The configuration at this position.
    #[must_use]
    pub fn config(&self) -> &ClusterConfig {
        &self.config
    }

    /// Length of the snapshot in bytes.
    #[must_use]
    #[expect(
        clippy::len_without_is_empty,
        reason = "a snapshot without bytes is an ordinary one, of an application without state"
    )]
    pub fn len(&self) -> u64 {
        self.len
    }

    /// The CRC-32 of its bytes, as in zip and Ethernet. [`verify`](Self::verify) checks it.
    #[must_use]
    pub fn checksum(&self) -> u32 {
        self.checksum
    }

    /// Returns whether these parts, one after the other, have the length and the checksum of this snapshot.
    ///
    /// Call this when you load a snapshot from your store. Pass `[bytes]`, or an iterator that reads a large snapshot block by
    /// block. If the result is `false`, stop the node: the bytes are damaged, or were not all passed to [`NewSnapshot::write`].
    /// For a [marker](Self::is_marker), the result is always `false`.
    ///
    /// ```
    /// # use raftbare::{LogPosition, NodeId, replica::Snapshot};
    /// # let snapshot = Snapshot::for_new_cluster(LogPosition::ZERO, NodeId::new(1), b"state");
    /// assert!(snapshot.verify([b"state"]));
    /// assert!(snapshot.verify(b"state".chunks(2)));
    /// assert!(!snapshot.verify([b"stale"]));
    /// ```
    #[must_use]
    pub fn verify(&self, parts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> bool {
        let mut found = NewSnapshot::new(self.position, ClusterConfig::new());
        for part in parts {
            found.write(part.as_ref());
        }
        self.is_same_as(&found.finish())
    }

    /// Returns whether this only marks up to where [`compact_log`](super::Replica::compact_log) has dropped the log.
    ///
    /// A marker has no bytes to store, and is never sent or loaded. The snapshot of an empty state is not a marker.
    #[must_use]
    pub fn is_marker(&self) -> bool {
        self.len == 0 && self.checksum == Self::MARKER_CHECKSUM
    }

    /// Encodes the description. Returns the number of bytes written. See [`codec`](crate::codec) for the format.
    pub fn encode(&self, output: &mut impl Output) -> Result<usize, NoRoom> {
        let mut writer = Writer::new(output);
        writer.tag(tag::STORED, stored::SNAPSHOT)?;
        self.write(&mut writer)?;
        Ok(writer.len())
    }

    /// Decodes a description. All of `bytes` must belong to it.
    pub fn decode(bytes: &[u8], limits: &Limits) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(bytes, limits)?;
        reader.stored(stored::SNAPSHOT)?;
        let snapshot = Self::read(&mut reader)?;
        reader.end(snapshot)
    }

    /// Whether the two have the same bytes, as far as position, length and checksum tell.
    pub(crate) fn is_same_as(&self, other: &Self) -> bool {
        (self.position, self.len, self.checksum) == (other.position, other.len, other.checksum)
    }

    pub(crate) fn write(&self, writer: &mut Writer<'_, impl Output>) -> Result<(), NoRoom> {
        writer.number(self.position.index.get())?;
        writer.number(self.position.term.get())?;
        writer.config(&self.config)?;
        writer.number(self.len)?;
        writer.number(u64::from(self.checksum))
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let index = LogIndex::new(reader.number()?);
        let term = Term::new(reader.number()?);
        let config = reader.config()?;
        let len = reader.number()?;
        let checksum = reader.number_u32()?;
        Ok(Self {
            position: LogPosition { term, index },
            config,
            len,
            checksum,
        })
    }
}

impl fmt::Display for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let position = self.position;
        let config = &self.config;
        let len = self.len;
        match self.is_marker() {
            true => write!(f, "marker {position} {config}"),
            false => write!(f, "snapshot {position} {config} of {len} bytes"),
        }
    }
}

/// A new snapshot in progress. It computes the length and checksum of the bytes.
///
/// [`Replica::begin_snapshot`](super::Replica::begin_snapshot) creates one. It must contain the state after
/// all entries up to [`position`](Self::position), and no later ones.
///
/// Return it to [`finish_snapshot`](super::Replica::finish_snapshot). Until then, the replica neither wants nor receives another
/// snapshot. After an error, drop it, or on bare metal return it to [`abandon_snapshot`](super::Replica::abandon_snapshot).
#[derive(Debug, PartialEq, Eq)]
#[must_use = "no other snapshot is taken or sent until this one is finished or abandoned"]
pub struct NewSnapshot {
    /// Tells the replica that the snapshot was not dropped.
    token: Token,
    position: LogPosition,
    config: ClusterConfig,
    len: u64,
    crc: Crc32,
}

impl NewSnapshot {
    /// Starts the snapshot with which a cluster of these voters begins, at index 1; see
    /// [`Replica::bootstrap`](super::Replica::bootstrap).
    pub fn for_new_cluster(voters: &[NodeId]) -> Self {
        // The first entry of `create_cluster` has term 0, so no log that begins with an empty state matches this position.
        let position = LogPosition {
            term: Term::new(1),
            index: LogIndex::new(1),
        };
        let mut config = ClusterConfig::new();
        config.voters.extend(voters);
        Self::new(position, config)
    }

    pub(crate) fn new(position: LogPosition, config: ClusterConfig) -> Self {
        Self {
            token: Token::default(),
            position,
            config,
            len: 0,
            crc: Crc32::new(),
        }
    }

    /// The position of the last entry that the snapshot includes.
    #[must_use]
    pub fn position(&self) -> LogPosition {
        self.position
    }

    /// Adds the next bytes to the length and the checksum. Store them yourself, before you finish the snapshot.
    ///
    /// Followers are sent only as many bytes as you pass here. Without a call, they load an empty snapshot.
    pub fn write(&mut self, bytes: &[u8]) {
        self.len = self.len.saturating_add(bytes.len() as u64);
        self.crc.update(bytes);
    }

    /// Sets the length of the snapshot and the CRC-32 of all its bytes, in place of [`write`](Self::write).
    ///
    /// Use this if you have the checksum already, or can compute it faster: many processors have instructions for it.
    pub fn set_checksum(&mut self, len: u64, checksum: u32) {
        self.len = len;
        self.crc = Crc32::with_value(checksum);
    }

    /// A marker in place of this snapshot.
    pub(crate) fn into_marker(mut self) -> Snapshot {
        self.set_checksum(0, Snapshot::MARKER_CHECKSUM);
        self.finish()
    }

    /// The snapshot, after all its bytes were passed.
    pub(crate) fn finish(self) -> Snapshot {
        Snapshot {
            position: self.position,
            config: self.config,
            len: self.len,
            checksum: self.crc.value(),
        }
    }
}

core::cfg_select! {
    all(target_has_atomic = "ptr", not(target_os = "none")) => {
        use alloc::sync::{Arc, Weak};

        /// Shared by the [`NewSnapshot`]s that a replica has begun.
        type Token = Option<Arc<()>>;

        /// Tells a replica, and its clones, when all of its [`NewSnapshot`]s are dropped.
        #[derive(Debug, Clone, Default)]
        pub(crate) struct DropWatch(Weak<()>);

        impl DropWatch {
            pub(crate) fn add(&mut self, new: &mut NewSnapshot) {
                let token = new.token.insert(self.0.upgrade().unwrap_or_default());
                self.0 = Arc::downgrade(token);
            }

            pub(crate) fn are_all_dropped(&self) -> bool {
                self.0.strong_count() == 0
            }
        }
    }
    _ => {
        type Token = ();

        /// Notices nothing, because many microcontrollers have no `Arc`.
        #[derive(Debug, Clone, Default)]
        pub(crate) struct DropWatch(());

        impl DropWatch {
            pub(crate) fn add(&mut self, _: &mut NewSnapshot) {}

            pub(crate) fn are_all_dropped(&self) -> bool {
                false
            }
        }
    }
}

/// A local snapshot that has not replaced the stored snapshot yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum OwnSnapshot {
    None,
    /// The user is writing the state at this position.
    Begun(LogPosition),
    /// All bytes are stored. The next batch makes it the stored snapshot.
    Finished(Snapshot),
}

impl OwnSnapshot {
    pub(crate) fn is_finished(&self) -> bool {
        matches!(self, Self::Finished(_))
    }

    /// Returns the snapshot if it is finished.
    pub(crate) fn take_finished(&mut self) -> Option<Snapshot> {
        match core::mem::replace(self, Self::None) {
            Self::Finished(snapshot) => Some(snapshot),
            other => {
                *self = other;
                None
            }
        }
    }
}

/// The CRC-32 of Ethernet, zip and PNG (reflected polynomial 0xedb88320) of bytes that come in pieces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Crc32(u32);

impl Crc32 {
    pub(crate) const fn new() -> Self {
        Self(u32::MAX)
    }

    pub(crate) const fn with_value(value: u32) -> Self {
        Self(!value)
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        let rest = self.update_by_tables(bytes);
        for &byte in rest {
            self.0 = divided(self.0 ^ u32::from(byte));
        }
    }

    /// Processes eight bytes at a time (slicing-by-8), with 8 KiB of tables. Returns the unprocessed bytes.
    #[cfg(not(any(target_os = "none", target_family = "wasm")))]
    fn update_by_tables<'a>(&mut self, bytes: &'a [u8]) -> &'a [u8] {
        let (blocks, rest) = bytes.as_chunks::<8>();
        let [t0, t1, t2, t3, t4, t5, t6, t7] = &TABLES;
        let at = |table: &[u32; 256], byte| table.get(usize::from(byte)).map_or(0, |&crc| crc);
        for &[a, b, c, d, e, f, g, h] in blocks {
            let first = self.0 ^ u32::from_le_bytes([a, b, c, d]);
            let [a, b, c, d] = first.to_le_bytes();
            self.0 = at(t7, a) ^ at(t6, b) ^ at(t5, c) ^ at(t4, d);
            self.0 ^= at(t3, e) ^ at(t2, f) ^ at(t1, g) ^ at(t0, h);
        }
        rest
    }

    /// Returns all bytes unprocessed: a microcontroller has no space for tables, and its storage is slower than a bitwise CRC.
    #[cfg(any(target_os = "none", target_family = "wasm"))]
    fn update_by_tables<'a>(&mut self, bytes: &'a [u8]) -> &'a [u8] {
        bytes
    }

    pub(crate) const fn value(self) -> u32 {
        !self.0
    }
}

/// Advances the polynomial division by eight bits.
#[expect(
    clippy::arithmetic_side_effects,
    reason = "it counts to eight, and a constant function has no `for`"
)]
const fn divided(mut rest: u32) -> u32 {
    let mut bit = 0;
    while bit < u8::BITS {
        let is_set = (rest & 1).wrapping_neg();
        rest = rest >> 1 ^ 0xedb8_8320 & is_set;
        bit += 1;
    }
    rest
}

/// `TABLES[n][byte]` is the remainder of `byte` followed by `n` zero bytes.
#[cfg(not(any(target_os = "none", target_family = "wasm")))]
#[expect(
    clippy::indexing_slicing,
    reason = "the compiler computes it, and reports an error where a program would panic"
)]
static TABLES: [[u32; 256]; 8] = {
    let mut tables = [[0; 256]; 8];
    let mut byte = 0;
    while byte < 256 {
        let mut rest = byte as u32;
        let mut zeros = 0;
        while zeros < 8 {
            rest = divided(rest);
            tables[zeros][byte] = rest;
            zeros += 1;
        }
        byte += 1;
    }
    tables
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crc32_matches_the_standard_check_value_whole_and_incrementally() {
        let mut whole = Crc32::new();
        whole.update(b"123456789");
        assert_eq!(whole.value(), 0xcbf4_3926);
        let mut pieces = Crc32::new();
        for byte in b"123456789" {
            pieces.update(&[*byte]);
        }
        assert_eq!(pieces, whole);
        assert_eq!(Crc32::new().value(), 0);
    }

    #[test]
    fn eight_bytes_at_once_are_the_same_as_one_by_one() {
        let bytes: [u8; 200] = core::array::from_fn(|at| (at * 37 % 251) as u8);
        for start in 0..9 {
            for end in start..bytes.len() {
                let part = bytes.get(start..end).unwrap_or_default();
                let mut whole = Crc32::new();
                let mut single = Crc32::new();
                whole.update(part);
                part.iter().for_each(|&byte| single.update(&[byte]));
                assert_eq!(whole, single, "{start}..{end}");
            }
        }
    }
}
