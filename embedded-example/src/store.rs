//! A store in NOR flash for the data of a replica. It survives any power cut, and levels the wear over all of its
//! sectors.
//!
//! The sectors form a ring. Votes, log entries and pieces of snapshots are items, which are appended to the newest
//! sector, the head. When the head is full, the next sector is erased and becomes the head. If the ring gets close to
//! live items, they are first copied into the new head. No word is written twice between two erases, as flash with
//! error correction requires.
//!
//! Each write is read back, and a sector that fails is skipped in this lap. The first write after a boot opens a new
//! sector, so that nothing is ever appended after a torn item.
//!
//! A store of version 0.1.3 or earlier is converted when it is opened. That needs the default feature `old-stores`.
//!
//! This module imports only `identity`.

mod area;
#[cfg(feature = "old-stores")]
mod banks;
mod error;
mod header;
mod item;
mod label;
mod layout;
mod metadata;
mod mount;
mod ring;
mod save;
mod scrub;
mod table;
mod types;
mod wear;
pub(crate) mod witness;

use core::ops::Range;

use embedded_storage_async::nor_flash::NorFlash;
use raftbare::NodeId;
use raftbare::codec::Limits;
use raftbare::replica::{Payload, Stored};

pub(crate) use error::{DAMAGED, ERASE};
pub use error::{OpenError, StoreError};
pub use layout::Layout;
pub(crate) use metadata::{Metadata, Record};
pub(crate) use scrub::Scrub;
pub(crate) use types::StoredTypes;

use area::Area;
use header::{Content, Owner};
use ring::Ring;
use save::Pieces;

/// The store of one node.
#[expect(
    missing_debug_implementations,
    reason = "most flashes do not implement it"
)]
pub struct Store<F> {
    ring: Ring<F>,
    content: Content,
    is_open: bool,
    pieces: Pieces,
}

impl<F: NorFlash> Store<F> {
    /// Creates a store in this area of a flash. It is not open yet.
    ///
    /// This does not compile for a flash that cannot read single bytes.
    pub fn new(flash: F, layout: Layout) -> Self {
        const { assert!(F::READ_SIZE == 1, "reads must begin at any byte") };
        Self {
            ring: Ring::new(Area::new(flash, layout)),
            content: Content::Settings,
            is_open: false,
            pieces: Pieces::default(),
        }
    }

    /// Spreads the wear over these addresses, too: twice as many sectors last twice as long. Their content is lost.
    ///
    /// The range of a later firmware must contain this one.
    ///
    /// # Panics
    ///
    /// If the range does not consist of whole sectors, or does not contain the [`Layout`].
    #[must_use]
    #[doc(alias = "wear_leveling")]
    pub fn spread_over(mut self, addresses: Range<u32>) -> Self {
        self.ring.area.spread_over(addresses);
        self
    }

    /// Marks the store as that of a service. The table of settings cannot open a service's store, nor the other way
    /// round.
    pub(crate) fn for_service(self) -> Self {
        Self {
            content: Content::Service,
            ..self
        }
    }

    /// The size in bytes up to which a command may grow the state of a service.
    pub(crate) fn max_state(&self) -> usize {
        self.ring.area.layout.max_snapshot() as usize
    }

    /// Maximum length of a service's snapshot, which holds the sessions besides the state.
    pub(crate) fn max_service_snapshot(&self) -> usize {
        self.ring.area.max_service_snapshot() as usize
    }

    /// Maximum length of a snapshot in this store.
    pub(crate) fn max_snapshot(&self) -> usize {
        match matches!(self.content, Content::Service) {
            true => self.max_service_snapshot(),
            false => self.ring.area.max_snapshot() as usize,
        }
    }

    /// Returns the flash.
    pub fn into_flash(self) -> F {
        self.ring.area.flash
    }

    /// Returns whether the store is open.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// A counter that rises with each new head sector, or 0 if the store is not open.
    #[must_use]
    pub fn generation(&self) -> u32 {
        match self.is_open {
            true => self.ring.head.sequence,
            false => 0,
        }
    }

    /// Number of laps of the ring. Each sector was erased about this often.
    #[must_use]
    #[doc(alias = "erase_count")]
    pub fn laps(&self) -> u32 {
        self.generation() / self.ring.area.sectors()
    }

    /// Creates an empty store for this node. **All data in the area is lost**: terms, votes, log and snapshot.
    ///
    /// After a power cut during this call, the area holds the old store or the new one. If it had no store, it can also be
    /// [`OpenError::Blank`] or [`OpenError::Foreign`]: format it again.
    pub async fn format(&mut self, id: NodeId) -> Result<(), StoreError> {
        self.is_open = false;
        self.ring.format(Owner::new(id, self.content)).await
    }

    /// Erases the area: the board forgets its terms, votes, log and snapshot, and is new. **Do this only to give up a
    /// whole cluster, or after the other nodes have committed the removal of this node:** a member that forgets its
    /// vote can vote twice, and its log may be the last copy.
    pub async fn erase(&mut self) -> Result<(), StoreError> {
        self.is_open = false;
        self.ring.format(Owner::NOBODY).await
    }

    /// Returns whether a power cut has interrupted the very first `format`. Such a store holds no data.
    pub(crate) async fn is_half_formatted(&mut self, id: NodeId) -> Result<bool, StoreError> {
        self.ring
            .is_half_formatted(Owner::new(id, self.content))
            .await
    }

    /// Opens the store, and reads the data of the replica. Writes only to convert the store of an earlier version.
    /// To run a node on this data, call [`settle`](Self::settle) next. The limits have no effect.
    pub async fn open<P: Payload>(
        &mut self,
        id: NodeId,
        _limits: Limits,
    ) -> Result<Stored<P>, OpenError> {
        self.is_open = false;
        let ring = &mut self.ring;
        let owner = Owner::new(id, self.content);
        let stored = match label::is_present(&mut ring.area, id, self.content).await? {
            #[cfg(feature = "old-stores")]
            true => banks::convert(ring, owner).await?,
            #[cfg(not(feature = "old-stores"))]
            true => return Err(OpenError::OtherLayout),
            false => {
                ring.mount(owner).await?;
                ring.load().await?
            }
        };
        self.is_open = true;
        Ok(stored)
    }

    /// Begins a new sector now instead of at the first write. Call this after [`open`](Self::open), before the node sends
    /// anything. Until then, a torn write that `open` has read as complete can be missing after the next boot, although
    /// the node may have acknowledged it.
    pub async fn settle(&mut self) -> Result<(), StoreError> {
        self.check_open()?;
        match self.ring.end > self.ring.sector() + header::LEN {
            true => self.ring.advance().await,
            false => Ok(()),
        }
    }

    /// Like [`settle`](Self::settle), even if the head sector is empty.
    pub(crate) async fn begin_sector(&mut self) -> Result<(), StoreError> {
        self.check_open()?;
        self.ring.advance().await
    }

    /// Reads bytes of the snapshot.
    pub async fn read_snapshot(&mut self, offset: u64, bytes: &mut [u8]) -> Result<(), StoreError> {
        self.check_open()?;
        let read = self.ring.read_snapshot(offset, bytes).await;
        self.ring.is_damaged |= matches!(read, Err(StoreError::Damaged | StoreError::Flash(_)));
        read
    }

    /// Erases the next sector, if it will be needed soon. Call this when no request is waiting, because an erase may
    /// halt the whole chip. Returns whether it erased a sector.
    #[doc(alias("pre_erase", "erase_ahead"))]
    pub async fn tidy(&mut self) -> Result<bool, StoreError> {
        Ok(self.is_open && self.ring.erase_ahead().await)
    }

    fn check_open(&self) -> Result<(), StoreError> {
        self.is_open.then_some(()).ok_or(StoreError::NotOpen)
    }
}
