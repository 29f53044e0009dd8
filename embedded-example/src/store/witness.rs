//! [`WitnessStore`]: the record of a witness, mirrored in a pair of sectors.
//!
//! Each change is appended to one sector, then to the other. When the pair is full, and at each boot, the record moves
//! to the next two sectors, and the old pair is erased before any further change. So the flash has no older record to
//! fall back to.

mod item;
mod mount;

use embedded_storage_async::nor_flash::NorFlash;
use raftbare_service::witness::Record;

use super::area::{Area, WORN};
use super::{Store, StoreError};
use item::{Head, Item};

pub use mount::WitnessError;

/// Number of sectors to try for a new pair before giving up.
const TRIES: u32 = 16;

/// The store of a witness. It survives any power cut, and the loss of one copy.
#[expect(
    missing_debug_implementations,
    reason = "most flashes do not implement it"
)]
pub struct WitnessStore<F> {
    area: Area<F>,
    rated_cycles: u32,
    /// The current record and counters, from which the head of the next pair is made.
    head: Head,
    /// The two mirrored sectors. Both addresses are equal if only one copy was found.
    pair: Option<[u32; 2]>,
    /// The offset of the next item. `None`: the store is not open.
    end: Option<u32>,
    /// Number of sectors that are still to be erased before use, even if they read as erased. Before this boot, a power
    /// cut may have left them unstable.
    unverified: u32,
}

impl<F: NorFlash> Store<F> {
    /// Uses all sectors of this store for a witness. The datasheet of the flash says how often a sector can be erased.
    pub fn for_witness(self, rated_cycles: u32) -> WitnessStore<F> {
        WitnessStore {
            area: self.ring.area,
            rated_cycles,
            head: Head::default(),
            pair: None,
            end: None,
            unverified: 0,
        }
    }
}

impl<F: NorFlash> WitnessStore<F> {
    /// Reads the newest record, and writes it to a new pair of sectors. A blank flash gets an empty store.
    pub async fn open(&mut self) -> Result<Option<Record>, WitnessError> {
        self.mount().await?;
        self.unverified = self.pair.map_or(0, |_| self.area.sectors() - 2);
        self.advance().await?;
        // A power cut can leave several pairs.
        for sector in self.sectors() {
            if !self.is_in_pair(sector) {
                self.remove_head(sector).await?;
            }
        }
        self.end = Some(Item::head(&self.head).len::<F>());
        Ok(self.head.record)
    }

    /// Erases the record and any foreign data. The wear counters stay, if they can be read. Open the store afterwards.
    ///
    /// This can take seconds, so it calls `progress` for each sector.
    pub async fn format(&mut self, mut progress: impl FnMut()) -> Result<(), StoreError> {
        let _ = self.mount().await;
        self.head.record = None;
        self.advance().await?;
        for sector in self.sectors() {
            progress();
            if !self.is_in_pair(sector) && !self.is_erased(sector, 0).await {
                // `open` notices if a worn sector keeps a head.
                let _ = self.area.erase(sector).await;
            }
        }
        Ok(())
    }

    /// Writes a record to both sectors. After an error, the store is no longer open.
    pub async fn save(&mut self, record: Record) -> Result<(), StoreError> {
        let (end, pair) = self.end.take().zip(self.pair).ok_or(StoreError::NotOpen)?;
        let item = Item::change(self.head.record, record);
        self.head.record = Some(record);
        self.head.records += 1;
        let next = end + item.len::<F>();
        if next <= self.area.layout.sector_len
            && self.write(pair[0] + end, &item).await
            && self.write(pair[1] + end, &item).await
        {
            self.end = Some(next);
            return Ok(());
        }
        self.rotate().await
    }

    /// Returns whether [`tidy`](Self::tidy) has work to do.
    #[must_use]
    pub fn is_nearly_full(&self) -> bool {
        self.end.is_some_and(|end| end > self.limit())
    }

    /// Moves to the next pair if the next record might not fit, so that [`save`](Self::save) needs no erase. Call this after
    /// a response was sent.
    #[doc(alias("pre_erase", "rotate"))]
    pub async fn tidy(&mut self) -> Result<(), StoreError> {
        match self.is_nearly_full() {
            true => self.rotate().await,
            false => Ok(()),
        }
    }

    /// Number of records that were saved in this flash.
    #[must_use]
    pub fn records(&self) -> u64 {
        self.head.records
    }

    /// Number of sector erases: two for each pair that was retired. The first lap after a boot erases each sector once
    /// more, which is not counted.
    #[must_use]
    pub fn erases(&self) -> u64 {
        2 * u64::from(self.head.generation.saturating_sub(1))
    }

    /// Estimates how many new positions can be saved until the sectors reach their rated cycles. The store continues then.
    #[must_use]
    pub fn writes_left(&self) -> u64 {
        let rated = u64::from(self.rated_cycles) * u64::from(self.area.sectors());
        let pairs = rated.saturating_sub(self.erases()) / 2;
        let start = Item::head(&self.head).len::<F>();
        let limit = self.limit();
        let steps = |end: u32| u64::from(end.saturating_sub(start) / item::unit::<F>());
        (pairs * steps(limit)).saturating_sub(steps(self.end.unwrap_or(0)))
    }

    /// The last offset at which any record fits.
    fn limit(&self) -> u32 {
        let longest = item::MAX_CHANGE.next_multiple_of(item::unit::<F>());
        self.area.layout.sector_len.saturating_sub(longest)
    }

    /// Writes the record to the next pair, and erases the old pair.
    async fn rotate(&mut self) -> Result<(), StoreError> {
        self.end = None;
        let old = self.pair;
        self.advance().await?;
        for sector in old.into_iter().flatten() {
            self.erase_head(sector).await?;
        }
        self.end = Some(Item::head(&self.head).len::<F>());
        Ok(())
    }

    /// Begins a new pair in the next two sectors that work.
    async fn advance(&mut self) -> Result<(), StoreError> {
        self.head.generation += 1;
        let item = Item::head(&self.head);
        let start = self.pair.map(|pair| self.area.after(pair[1], 1));
        let start = start.unwrap_or(self.area.layout.start);
        let mut first = None;
        for steps in 0..TRIES.min(self.area.sectors()) {
            let sector = self.area.after(start, steps);
            if !self.is_in_pair(sector) && self.begin(sector, &item).await {
                let Some(first) = first.replace(sector) else {
                    continue;
                };
                self.pair = Some([first, sector]);
                return Ok(());
            }
        }
        Err(WORN)
    }

    /// Writes the head of a sector, and returns whether that succeeded.
    async fn begin(&mut self, sector: u32, head: &Item) -> bool {
        let is_verified = self.unverified == 0;
        self.unverified = self.unverified.saturating_sub(1);
        let is_erased = (is_verified && self.is_erased(sector, 0).await)
            || (self.area.erase(sector).await.is_ok() && self.is_erased(sector, 0).await);
        is_erased && self.write(sector, head).await
    }

    async fn remove_head(&mut self, sector: u32) -> Result<(), StoreError> {
        match self.head_of(sector).await {
            Some(_) => self.erase_head(sector).await,
            None => Ok(()),
        }
    }

    /// Erases a sector. Fails if its head survives, because a later boot could take that head for the newest.
    async fn erase_head(&mut self, sector: u32) -> Result<(), StoreError> {
        let _ = self.area.erase(sector).await;
        self.head_of(sector).await.map_or(Ok(()), |_| Err(WORN))
    }

    async fn write(&mut self, address: u32, item: &Item) -> bool {
        self.area.write(address, item.bytes::<F>()).await.is_ok()
    }

    fn is_in_pair(&self, sector: u32) -> bool {
        self.pair.is_some_and(|pair| pair.contains(&sector))
    }
}
