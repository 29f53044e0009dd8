//! Errors of a store, each with a remedy.

use core::fmt;

use embedded_storage_async::nor_flash::{NorFlashError, NorFlashErrorKind};
use raftbare::NodeId;
use raftbare::replica::StoredError;

/// The other nodes can commit a removal only if they hold every committed entry. Until then, this flash may be the last copy.
const KEEP: &str = "keep this flash until the other nodes have committed the removal of this node";

const REJOIN: &str = "then erase it to join as a new node: `format yes`";

/// How to erase a store. The condition comes first, so that a truncated line never has the command alone.
pub(crate) const ERASE: &str = "once its node is removed from the cluster, or to give up the cluster, erase the store: `format yes`";

/// Continues "node 1 ...", for a node that still runs. Its memory may hold the last copy.
pub(crate) const DAMAGED: &str = "has a damaged store, and may not start again: keep its power on. Once all other members work, type";

/// Why something could not be stored or read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreError {
    /// The flash reports an error, or a write does not read back.
    Flash(NorFlashErrorKind),
    /// The current data is larger than the store.
    Full,
    /// An entry is longer than an item.
    ItemTooLong,
    /// A snapshot is longer than the store allows.
    SnapshotTooLong,
    /// There is no snapshot.
    NoSnapshot,
    /// The store is not open.
    NotOpen,
    /// The flash returns different bytes than were written.
    Damaged,
}

impl StoreError {
    #[expect(
        clippy::needless_pass_by_value,
        reason = "it is handed over by `map_err`"
    )]
    pub(super) fn flash(error: impl NorFlashError) -> Self {
        Self::Flash(error.kind())
    }
}

impl<E: NorFlashError> From<sequential_storage::Error<E>> for StoreError {
    fn from(error: sequential_storage::Error<E>) -> Self {
        match error {
            sequential_storage::Error::Storage { value } => Self::flash(value),
            sequential_storage::Error::FullStorage => Self::Full,
            sequential_storage::Error::ItemTooBig => Self::ItemTooLong,
            _ => Self::Damaged,
        }
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Flash(NorFlashErrorKind::NotAligned) => f.write_str(
                "the `Layout` does not fit the flash driver: `start` and `sector_len` must be multiples of its `ERASE_SIZE`, \
                 and its `WRITE_SIZE` must divide 32",
            ),
            Self::Flash(NorFlashErrorKind::OutOfBounds) => {
                f.write_str("the `Layout` or `spread_over` exceeds the `capacity` of the flash driver: correct the addresses")
            }
            Self::Flash(kind) => write!(
                f,
                "the flash reports {kind:?}: in a new port, check the flash driver; otherwise {KEEP}, then replace the board"
            ),
            Self::Full => f.write_str("the data does not fit into the store: give it more sectors"),
            Self::ItemTooLong => f.write_str("an entry is too long for the store"),
            Self::SnapshotTooLong => f.write_str("the snapshot is too long for the store"),
            Self::NoSnapshot => f.write_str("there is no snapshot"),
            Self::NotOpen => f.write_str("the store is not open"),
            Self::Damaged => write!(f, "the store is damaged: {KEEP}, then replace the board"),
        }
    }
}

impl core::error::Error for StoreError {}

/// Why a store cannot be opened. Nothing is repaired, nothing overwritten.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenError {
    /// The flash area is blank.
    Blank,
    /// The flash area holds data, but no store of this format.
    Foreign,
    /// This is the store of another node.
    OtherNode(NodeId),
    /// The store has a different layout. Or it is of version 0.1.3 or earlier, and the feature `old-stores` is off.
    OtherLayout,
    /// An item or a sector is damaged, in a way that a power cut does not explain.
    Damaged,
    /// The snapshot fails its checksum, or cannot be decoded.
    Snapshot,
    /// The stored data is inconsistent.
    Stored(StoredError),
    /// The flash cannot be read.
    Store(StoreError),
}

impl From<StoreError> for OpenError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl fmt::Display for OpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Blank => f.write_str(
                "there is no store yet: `format`. If this board replaces a member, first give it an unused node ID",
            ),
            Self::Foreign => write!(f, "the flash area contains unknown data: check that no other firmware needs it; {ERASE}"),
            Self::OtherNode(id) => write!(f, "this is the store of node {id}: only if it is not a copy, and no other board is node {id}, set the node ID of this board to {id}; or, {ERASE}"),
            #[cfg(not(feature = "old-stores"))]
            Self::OtherLayout => f.write_str(
                "this store has another layout: flash the image that made it. For a store of 0.1.3 or earlier, flash once with the \
                 feature `old-stores`",
            ),
            #[cfg(feature = "old-stores")]
            Self::OtherLayout => write!(f, "this store has another layout: flash the image that made it; or, {ERASE}"),
            Self::Damaged => write!(f, "the store is damaged: {KEEP}, {REJOIN}"),
            Self::Snapshot => write!(f, "the snapshot is damaged, or from another firmware: {KEEP}, {REJOIN}"),
            Self::Stored(StoredError::Payload(_)) => write!(f, "a stored command cannot be decoded: {KEEP}, {REJOIN}"),
            // The other causes have one remedy, and their texts would take 2 kB of flash.
            Self::Stored(_) => write!(f, "the stored log is inconsistent: {KEEP}, {REJOIN}"),
            Self::Store(error) => error.fmt(f),
        }
    }
}

impl core::error::Error for OpenError {}
