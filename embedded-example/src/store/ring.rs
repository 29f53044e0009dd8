//! [`Ring`]: appends items, and advances from sector to sector.
//!
//! The sectors from the tail (the oldest) to the head (the newest) hold the store. To begin a new head, the ring copies the
//! live items of the oldest sectors into it, and writes its header last. Only that header makes the sector valid and moves
//! the tail, so a power cut never uses up a free sector without releasing an old one.
//!
//! The last write before a boot may be torn, and yet read as complete for some time. So the ring does not rely on reading
//! that write again. If the write was an item, the next head gets a copy that replaces the item. If it was a header, the
//! next head's header points to that sector, so a mount accepts the sector even if its own checksum fails.

use alloc::vec::Vec;

use embassy_futures::yield_now;
use embedded_storage_async::nor_flash::NorFlash;

use super::area::Area;
use super::error::StoreError;
use super::header::{self, Header};
use super::item::{BUFFER, Item, Kind};
use super::table::Table;

pub(super) struct Ring<F> {
    pub(super) area: Area<F>,
    pub(super) table: Table,
    pub(super) head: Header,
    /// The end of the last item in the head.
    pub(super) end: u32,
    pub(super) phase: Phase,
    /// Sectors that the ring skips while it migrates an earlier format. All three ranges are empty otherwise.
    #[cfg(feature = "old-stores")]
    pub(super) skipped: [core::ops::Range<u32>; 3],
    /// Set from the mount until the next head begins.
    pub(super) last: Option<LastItem>,
    /// Whether a read has found damage since the mount, or since the last clean [scrub](super::scrub).
    pub(super) is_damaged: bool,
}

/// The last item of a sector, as it was read once. Another read may fail.
pub(super) struct LastItem {
    pub(super) address: u32,
    kind: Kind,
    key: u64,
    pub(super) value: Vec<u8>,
}

impl LastItem {
    fn copy(&self) -> Item<'_> {
        Item {
            is_copy: true,
            ..Item::new(self.kind, self.key, &self.value)
        }
    }
}

/// The state of the head sector.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// The store has no sector yet. The head, if any, belongs to the previous store.
    Unstarted,
    /// The head accepts items.
    Writing,
    /// Like `Writing`, and the next sector is already erased.
    Prepared,
    /// The head accepts no more items, because a torn item may follow its last item.
    Closed,
}

impl<F: NorFlash> Ring<F> {
    pub(super) fn new(area: Area<F>) -> Self {
        Self {
            area,
            table: Table::default(),
            head: Header::default(),
            end: 0,
            phase: Phase::Unstarted,
            #[cfg(feature = "old-stores")]
            skipped: Default::default(),
            last: None,
            is_damaged: false,
        }
    }

    /// The sector of the head.
    pub(super) fn sector(&self) -> u32 {
        self.area.sector_of(self.end - 1)
    }

    fn remaining(&self) -> u32 {
        match self.phase {
            Phase::Writing | Phase::Prepared => {
                self.sector() + self.area.layout.sector_len - self.end
            }
            Phase::Unstarted | Phase::Closed => 0,
        }
    }

    /// Stores an item durably.
    pub(super) async fn append(&mut self, item: &Item<'_>) -> Result<(), StoreError> {
        let mut failure = StoreError::Full;
        for _ in 0..self.area.sectors() {
            if item.len(F::WRITE_SIZE) <= self.remaining() {
                match self.write(self.end, item, self.head.sequence).await {
                    Ok(()) => {
                        self.insert(item);
                        return Ok(());
                    }
                    Err(error) => {
                        self.phase = Phase::Closed;
                        failure = error;
                    }
                }
            }
            self.advance().await?;
        }
        Err(failure)
    }

    async fn write(
        &mut self,
        address: u32,
        item: &Item<'_>,
        sequence: u32,
    ) -> Result<(), StoreError> {
        let mut buffer = BUFFER;
        let bytes = item.encode(sequence, F::WRITE_SIZE, &mut buffer);
        self.area.write(address, bytes).await
    }

    fn insert(&mut self, item: &Item<'_>) {
        self.table.insert(item, self.end);
        self.end += item.len(F::WRITE_SIZE);
    }

    /// Enters the complete items of a sector that begin before `limit` into the table, and sets `end` after them.
    /// Sets `last`, unless they all are copies, which were complete before the header.
    pub(super) async fn replay(&mut self, sequence: u32, limit: u32) -> Result<(), StoreError> {
        let mut buffer = BUFFER;
        self.end = self.area.sector_of(limit - 1) + header::LEN;
        self.last = None;
        while self.end < limit
            && let Some(item) = self.area.item(self.end, sequence, &mut buffer).await?
        {
            self.last = (!item.is_copy).then(|| LastItem {
                address: self.end,
                kind: item.kind,
                key: item.key,
                value: item.value.to_vec(),
            });
            self.insert(&item);
        }
        Ok(())
    }

    /// Makes the next free, working sector the head.
    pub(super) async fn advance(&mut self) -> Result<(), StoreError> {
        // The mount may have missed several torn headers. None of them must outrank the new head later.
        if self.phase == Phase::Closed {
            for steps in (2..self.area.reserve() + 1).rev() {
                let sector = self.area.after(self.sector(), steps);
                if self.area.sequence(sector).await? == Some(self.head.sequence + steps) {
                    let _ = self.area.erase(sector).await;
                }
            }
        }
        let mut failure = match self.is_damaged {
            true => StoreError::Damaged,
            false => StoreError::Full,
        };
        for steps in 1..self.area.sectors() {
            let sector = self.area.after(self.sector(), steps);
            if sector == self.head.tail && self.phase != Phase::Unstarted {
                break;
            }
            #[cfg(feature = "old-stores")]
            if self.skipped.iter().any(|range| range.contains(&sector)) {
                continue;
            }
            match self.begin(sector, self.head.sequence + steps).await {
                Ok(end) => return self.replay(self.head.sequence, end).await,
                Err(error @ StoreError::Flash(_)) => failure = error,
                Err(error) => return Err(error),
            }
        }
        Err(failure)
    }

    /// Writes the copies and the header of a new head. Returns the end address of the copies.
    async fn begin(&mut self, sector: u32, sequence: u32) -> Result<u32, StoreError> {
        match self.phase {
            Phase::Prepared => self.phase = Phase::Closed,
            _ => self.area.erase(sector).await?,
        }
        let (mut end, tail) = self.copy_oldest(sector, sequence).await?;
        let mut previous = self.end;
        if let Some(last) = &self.last {
            let mut buffer = BUFFER;
            let bytes = last.copy().encode(sequence, F::WRITE_SIZE, &mut buffer);
            let next = end + bytes.len() as u32;
            if next <= sector + self.area.layout.sector_len {
                self.area.write(end, bytes).await?;
                end = next;
                previous = last.address;
            }
        }
        let head = Header {
            owner: self.head.owner,
            sectors: self.area.sectors() as u16,
            sequence,
            previous,
            tail,
        };
        self.area.write(sector, &head.encode()).await?;
        self.head = head;
        self.phase = Phase::Writing;
        Ok(end)
    }

    /// Garbage collection: copies the live items within the reserve of a new head, as far as they fit. Returns the end
    /// address of the copies, and the new tail.
    async fn copy_oldest(&mut self, sector: u32, sequence: u32) -> Result<(u32, u32), StoreError> {
        let sector_len = self.area.layout.sector_len;
        let reach = (1 + self.area.reserve()) * sector_len;
        // A migration has no space for copies. The skipped sectors become the reserve.
        #[cfg(feature = "old-stores")]
        let reach = if self.skipped[0].is_empty() { reach } else { 0 };
        let last = self.last.as_ref().map_or(self.end, |last| last.address);
        // Without a last item, the ring may be unstarted, and then its tail is outside the area.
        let has_last = self.last.is_some();
        // Leave room for the last item, unless the ring is so full that this head must release a sector.
        let limit = match has_last && self.area.distance(sector, self.head.tail) > sector_len {
            true => sector + sector_len - (self.end - last),
            false => sector + sector_len,
        };
        let mut end = sector + header::LEN;
        let mut done = 0;
        let mut buffer = BUFFER;
        while let Some((distance, address)) = self.next_live(sector, done) {
            if distance >= reach || address == last {
                return Ok((end, self.area.sector_of(address)));
            }
            let mut item = match self.area.known_item(address, &mut buffer).await {
                // The tail stays, so that a mount still finds the damage. The node can vote while the reserve lasts.
                Err(StoreError::Damaged) => {
                    self.is_damaged = true;
                    return Ok((end, self.area.sector_of(address)));
                }
                item => item?,
            };
            let next = end + item.len(F::WRITE_SIZE);
            if next > limit {
                return Ok((end, self.area.sector_of(address)));
            }
            item.is_copy = true;
            self.write(end, &item, sequence).await?;
            end = next;
            done = distance;
            // A flash driver that blocks during writes never yields, so other tasks get their turn here.
            yield_now().await;
        }
        Ok((end, sector))
    }

    /// Returns the distance and the address of the first item in the table that is more than `done` bytes after a sector.
    pub(super) fn next_live(&self, sector: u32, done: u32) -> Option<(u32, u32)> {
        // A loop takes less flash than `min` over tuples.
        let mut first = None;
        for address in self.table.addresses() {
            let distance = self.area.distance(sector, address);
            if distance > done && first.is_none_or(|(least, _)| distance < least) {
                first = Some((distance, address));
            }
        }
        first
    }

    /// Erases the next sector when the head is half full. Not earlier: a restart must erase it again.
    pub(super) async fn erase_ahead(&mut self) -> bool {
        let next = self.area.after(self.sector(), 1);
        let is_due =
            self.phase == Phase::Writing && self.remaining() < self.area.layout.sector_len / 2;
        if !is_due || next == self.head.tail {
            return false;
        }
        self.phase = match self.area.erase(next).await {
            Ok(()) => Phase::Prepared,
            Err(_) => Phase::Closed,
        };
        true
    }
}
