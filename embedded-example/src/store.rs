//! A store in NOR flash for the data of a replica, which survives any power cut.
//!
//! The area holds a label, two banks for the log, and two slots for snapshots:
//!
//! | Sectors | What |
//! |---|---|
//! | 1 | label: whose store this is, and how it is laid out; written when all the rest of a new store is |
//! | n, n | banks: one is in use, the other is erased, or being erased |
//! | m, m | slots: one holds the snapshot, the other the next one while it comes in |
//!
//! A bank is a queue of sequential-storage, and is append-only. Its items are the state (term, vote, snapshot), log
//! entries, and truncations, which remove the entries at an index and above. When a bank is full, the current data is
//! copied to the other bank; the last item of the copy makes that bank the current one. So no word of flash is written
//! twice between two erases, as flash with error correction requires. A checksum detects incomplete items. The first
//! item after a start also begins a new bank, so that nothing is ever appended after an incomplete item.

mod area;
mod bank;
mod error;
mod item;
mod save;
mod slot;
mod wear;

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::mutex::Mutex;
use embedded_storage_async::nor_flash::NorFlash;
use raftbare::NodeId;
use raftbare::codec::Limits;
use raftbare::replica::{Payload, Stored};

pub use area::Layout;
pub use error::{OpenError, StoreError};

use area::{Content, Label};
use bank::{Bank, Summary};
use item::Item;
use slot::SlotWriter;

/// The store of one node.
#[expect(
    missing_debug_implementations,
    reason = "a mutex does not implement it"
)]
pub struct Store<F> {
    flash: Mutex<NoopRawMutex, F>,
    layout: Layout,
    content: Content,
    mounted: Option<Mounted>,
}

/// State of an open store.
#[derive(Debug)]
struct Mounted {
    /// Which bank is in use.
    bank: u32,
    /// Whether it was begun since the store was opened. If not, it may end in an incomplete item, and is only read:
    /// with a chance of about one in ten thousand, an item after that could be mistaken for a part of it.
    is_fresh: bool,
    /// Number of banks that were begun so far.
    generation: u32,
    /// The index of the last entry.
    last: u64,
    /// The index of the snapshot. Entries up to here are no longer needed.
    snapshot_index: u64,
    /// The slot that holds the snapshot.
    slot: Option<u32>,
    /// Number of sectors of the other bank that must still be erased.
    unerased: u32,
    writer: SlotWriter,
}

impl Mounted {
    fn spare_slot(&self) -> u32 {
        match self.slot {
            Some(0) => 1,
            _ => 0,
        }
    }
}

impl<F: NorFlash> Store<F> {
    /// A store in this area of a flash. It is not open yet.
    ///
    /// A flash that cannot read single bytes does not compile.
    pub fn new(flash: F, layout: Layout) -> Self {
        const { assert!(F::READ_SIZE == 1, "reads must begin at any byte") };
        Self {
            flash: Mutex::new(flash),
            layout,
            content: Content::Settings,
            mounted: None,
        }
    }

    /// Takes the store for a service. The table of settings does not open it, nor the other way round.
    pub(crate) fn for_service(self) -> Self {
        Self {
            content: Content::Service,
            ..self
        }
    }

    /// The most bytes of a snapshot.
    pub(crate) fn max_snapshot(&self) -> usize {
        usize::try_from(self.layout.max_snapshot()).unwrap_or(usize::MAX)
    }

    /// Returns the flash.
    pub fn into_flash(self) -> F {
        self.flash.into_inner()
    }

    /// Returns whether the store is open.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.mounted.is_some()
    }

    /// Number of banks of the log that were begun so far. Each sector was erased half as often.
    #[must_use]
    pub fn generation(&self) -> u32 {
        self.mounted.as_ref().map_or(0, |it| it.generation)
    }

    /// Creates an empty store for this node. **All data in the area is lost**: terms, votes, log and snapshot.
    ///
    /// After a power cut during this call, the area is [`OpenError::Blank`], or [`OpenError::Foreign`] if its label was
    /// half erased. Format it again.
    pub async fn format(&mut self, id: NodeId) -> Result<(), StoreError> {
        self.erase().await?;
        let layout = self.layout;
        let mut bank = Bank::new(&self.flash, layout, 0);
        bank.push(&Item::Begin(1)).await?;
        bank.push(&Item::Done).await?;
        self.label(id).write(&self.flash).await
    }

    /// Erases the area: the board forgets its terms, votes, log and snapshot, and is new. **Do this only on all boards of
    /// a cluster, or on one that was removed from it:** a member that forgets its vote can vote twice.
    pub async fn erase(&mut self) -> Result<(), StoreError> {
        self.mounted = None;
        for sector in 0..self.layout.sectors() {
            area::erase_sector(&self.flash, self.layout, sector).await?;
        }
        Ok(())
    }

    /// Returns whether the power has failed while this store was made for the first time. Nothing is in it.
    pub(crate) async fn is_half_made(&mut self, id: NodeId) -> Result<bool, StoreError> {
        if !self.label(id).is_half_written(&self.flash).await? {
            return Ok(false);
        }
        let summary = Bank::new(&self.flash, self.layout, 0).scan().await?;
        Ok(summary.generation <= 1 && summary.state.is_none() && summary.last == 0)
    }

    fn label(&self, id: NodeId) -> Label {
        Label {
            id,
            layout: self.layout,
            content: self.content,
        }
    }

    /// Opens the store, and reads the data of the replica. Writes only to complete an interrupted write.
    pub async fn open<P: Payload>(
        &mut self,
        id: NodeId,
        limits: Limits,
    ) -> Result<Stored<P>, OpenError> {
        self.mounted = None;
        self.label(id).check(&self.flash).await?;
        let (bank, summary) = self.bank_in_use().await?;
        let mut stored = Stored::default();
        stored.limits = limits;
        if let Some(state) = &summary.state {
            stored.load(0, &state.value).map_err(OpenError::Stored)?;
        }
        let position = stored.snapshot.as_ref().map(|it| it.position().index.get());
        let mounted = Mounted {
            bank,
            is_fresh: false,
            generation: summary.generation,
            last: summary.last,
            snapshot_index: position.unwrap_or(0),
            slot: summary.state.as_ref().and_then(|state| state.slot),
            // An erase that was interrupted may look like a finished one: all of it again.
            unerased: self.layout.log_sectors,
            writer: SlotWriter::default(),
        };
        if let Some(snapshot) = &stored.snapshot {
            let slot = mounted.slot.ok_or(OpenError::Damaged)?;
            slot::check(&self.flash, self.layout, slot, snapshot).await?;
        }
        Bank::new(&self.flash, self.layout, bank)
            .load(&summary, mounted.snapshot_index, &mut stored)
            .await?;
        self.mounted = Some(mounted);
        Ok(stored)
    }

    /// Reads bytes of the snapshot.
    pub async fn read_snapshot(&mut self, offset: u64, bytes: &mut [u8]) -> Result<(), StoreError> {
        let mounted = self.mounted.as_ref().ok_or(StoreError::NotOpen)?;
        let slot = mounted.slot.ok_or(StoreError::NoSnapshot)?;
        slot::read(&self.flash, self.layout, slot, offset, bytes).await
    }

    /// Erases a sector of the unused bank, if necessary. Call this when no request is waiting, because an erase may
    /// stop the whole chip. Returns whether it erased one.
    pub async fn tidy(&mut self) -> Result<bool, StoreError> {
        let Some(mounted) = self.mounted.as_mut().filter(|it| it.unerased > 0) else {
            return Ok(false);
        };
        let sector = mounted.unerased - 1;
        let first = self.layout.bank_sector(1 - mounted.bank);
        area::erase_sector(&self.flash, self.layout, first + sector).await?;
        mounted.unerased = sector;
        Ok(true)
    }

    /// The bank in use: the newest one that is complete.
    async fn bank_in_use(&mut self) -> Result<(u32, Summary), OpenError> {
        let mut newest = None;
        for number in 0..2 {
            let summary = Bank::new(&self.flash, self.layout, number).scan().await?;
            let generation = newest.as_ref().map(|(_, it): &(_, Summary)| it.generation);
            if summary.is_complete && Some(summary.generation) > generation {
                newest = Some((number, summary));
            }
        }
        newest.ok_or(OpenError::Damaged)
    }
}
