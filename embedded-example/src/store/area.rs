//! [`Area`]: the sectors of a store, as a circle. A sector is identified by the address of its first byte.

use core::ops::Range;

use embassy_futures::yield_now;
use embedded_storage_async::nor_flash::{NorFlash, NorFlashErrorKind};

use super::error::StoreError;
use super::header::{self, Header};
use super::item::{Buffer, Item, PIECE};
use super::layout::Layout;

/// The error for a write that does not read back.
pub(super) const WORN: StoreError = StoreError::Flash(NorFlashErrorKind::Other);

/// The bytes of a snapshot for a full table of sessions with short answers, and the records of about 100 replacements.
const SERVICE_HEAD: u32 = 2048;

/// The part of a flash that belongs to a store.
pub(super) struct Area<F> {
    pub(super) flash: F,
    pub(super) layout: Layout,
    pub(super) addresses: Range<u32>,
}

impl<F: NorFlash> Area<F> {
    pub(super) fn new(flash: F, layout: Layout) -> Self {
        Self {
            flash,
            layout,
            addresses: layout.start..layout.start + layout.len(),
        }
    }

    pub(super) fn spread_over(&mut self, addresses: Range<u32>) {
        let before = self.addresses.start.checked_sub(addresses.start);
        let after = addresses.end.checked_sub(self.addresses.end);
        let is_whole = |len: u32| len.is_multiple_of(self.layout.sector_len);
        assert!(
            before.is_some_and(is_whole) && after.is_some_and(is_whole),
            "the range must consist of whole sectors, and contain the layout"
        );
        self.addresses = addresses;
    }

    fn len(&self) -> u32 {
        self.addresses.end - self.addresses.start
    }

    pub(super) fn sectors(&self) -> u32 {
        self.len() / self.layout.sector_len
    }

    pub(super) fn contains(&self, address: u32) -> bool {
        self.addresses.contains(&address)
    }

    /// Returns the sector that contains an address.
    pub(super) fn sector_of(&self, address: u32) -> u32 {
        address - (address - self.addresses.start) % self.layout.sector_len
    }

    /// Returns the sector that comes `steps` after `sector`.
    pub(super) fn after(&self, sector: u32, steps: u32) -> u32 {
        let start = self.addresses.start;
        start + (sector - start + steps * self.layout.sector_len) % self.len()
    }

    /// Returns the number of bytes from `from` forwards to `to`, wrapping around.
    pub(super) fn distance(&self, from: u32, to: u32) -> u32 {
        to.checked_sub(from)
            .unwrap_or_else(|| self.len() - (from - to))
    }

    /// Number of bytes of a snapshot that fit into a sector.
    fn snapshot_per_sector(&self) -> u32 {
        (self.layout.sector_len - header::LEN) / PIECE.next_power_of_two() as u32 * PIECE as u32
    }

    /// Maximum length of a snapshot. It can exceed the layout's limit: an oversized state must be stored until a
    /// command shrinks it.
    pub(super) fn max_snapshot(&self) -> u32 {
        let sectors = self.sectors().saturating_sub(self.layout.log_sectors + 3) / 2;
        let planned = self.layout.max_snapshot();
        (sectors * self.snapshot_per_sector()).clamp(planned, 4 * planned)
    }

    /// Like [`max_snapshot`](Self::max_snapshot), for a service. A small ring gives up one of its three spare sectors, so that
    /// the sessions and the membership fit beside a full state.
    pub(super) fn max_service_snapshot(&self) -> u32 {
        let sectors = self.sectors().saturating_sub(self.layout.log_sectors + 2);
        let wanted = self.layout.max_snapshot() + SERVICE_HEAD;
        let possible = sectors * self.snapshot_per_sector() / 2;
        self.max_snapshot().max(wanted.min(possible))
    }

    /// Number of sectors that are kept free. The ring can skip `reserve - 1` consecutive worn sectors.
    pub(super) fn reserve(&self) -> u32 {
        let snapshots = 2 * self.max_snapshot().div_ceil(self.snapshot_per_sector());
        let needed = snapshots + self.layout.log_sectors;
        self.sectors().saturating_sub(needed).div_ceil(2).max(1)
    }

    pub(super) async fn read(&mut self, address: u32, bytes: &mut [u8]) -> Result<(), StoreError> {
        let done = self.flash.read(address, bytes).await;
        done.map_err(StoreError::flash)
    }

    /// Writes whole words, and verifies them by reading back.
    pub(super) async fn write(&mut self, mut address: u32, bytes: &[u8]) -> Result<(), StoreError> {
        let done = self.flash.write(address, bytes).await;
        done.map_err(StoreError::flash)?;
        let mut buffer = [0; 32];
        for part in bytes.chunks(buffer.len()) {
            let stored = &mut buffer[..part.len()];
            self.read(address, stored).await?;
            if stored != part {
                return Err(WORN);
            }
            address += part.len() as u32;
        }
        Ok(())
    }

    /// Erases a sector, then yields to other tasks.
    pub(super) async fn erase(&mut self, sector: u32) -> Result<(), StoreError> {
        let done = self
            .flash
            .erase(sector, sector + self.layout.sector_len)
            .await;
        yield_now().await;
        done.map_err(StoreError::flash)
    }

    /// Reads as many bytes as a header has.
    pub(super) async fn block(&mut self, address: u32) -> Result<header::Bytes, StoreError> {
        let mut bytes = header::ERASED;
        self.read(address, &mut bytes).await?;
        Ok(bytes)
    }

    /// Returns whether the area holds only what a power cut in its very first erase can leave: many chips program a
    /// sector to zeros before they erase it. A sector with data has other bytes, even if its header is lost.
    pub(super) async fn has_only_torn_erase(&mut self) -> bool {
        for steps in 0..self.sectors() {
            let sector = self.after(self.layout.start, steps);
            let is_empty = |&byte: &u8| byte == 0xff || (byte == 0 && steps == 0);
            for offset in (0..self.layout.sector_len).step_by(header::LEN as usize) {
                let block = self.block(sector + offset).await;
                if !block.is_ok_and(|block| block == header::ERASED || block.iter().all(is_empty)) {
                    return false;
                }
            }
            yield_now().await;
        }
        true
    }

    /// Reads the sequence of a sector, whose header may be torn. The checksum of each item covers it.
    pub(super) async fn sequence(&mut self, sector: u32) -> Result<Option<u32>, StoreError> {
        Ok(Header::decode_unchecked(&self.block(sector).await?).map(|header| header.sequence))
    }

    /// Reads the item at an address, if the item is complete and belongs to the sector with this sequence number.
    pub(super) async fn item<'a>(
        &mut self,
        address: u32,
        sequence: u32,
        buffer: &'a mut Buffer,
    ) -> Result<Option<Item<'a>>, StoreError> {
        // No item begins a sector, so such an address is the end of the sector before.
        let remaining = self.sector_of(address - 1) + self.layout.sector_len - address;
        let mut start = [0xff; 2];
        if remaining >= 2 {
            self.read(address, &mut start).await?;
        }
        let bytes = buffer.get_mut(..Item::announced_len(start));
        let Some(bytes) = bytes.filter(|bytes| bytes.len() <= remaining as usize) else {
            return Ok(None);
        };
        self.read(address, bytes).await?;
        Ok(Item::decode(bytes, sequence))
    }

    /// Reads an item that the table lists. A missing item is damage.
    pub(super) async fn known_item<'a>(
        &mut self,
        address: u32,
        buffer: &'a mut Buffer,
    ) -> Result<Item<'a>, StoreError> {
        let sequence = self.sequence(self.sector_of(address)).await?;
        let sequence = sequence.ok_or(StoreError::Damaged)?;
        let item = self.item(address, sequence, buffer).await?;
        item.ok_or(StoreError::Damaged)
    }
}
