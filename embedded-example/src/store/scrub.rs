//! [`Scrub`]: checks all that a mount would read, in small steps between which the store is written.
//!
//! A mount replays each item from the tail to the head, so damage in a superseded item stops a boot too, until the tail has
//! passed it. The head must be intact: damage that a mount would take for a torn write is fatal once another item follows.
//!
//! A scrub repairs nothing. A power cut during a rewrite of the store would make the node forget its vote.

use embedded_storage_async::nor_flash::NorFlash;

use super::Store;
use super::error::StoreError;
use super::header::{self, Header};
use super::item::BUFFER;
use super::ring::Ring;

/// The next step of a pass over a store.
#[derive(Clone, Copy)]
pub(crate) enum Scrub {
    /// The search for the head reads the header of the sector with this index, even if the sector is free.
    Header(u32),
    /// The head, and the free space after it.
    Head,
    /// The sectors from the head back to the tail.
    Chain(Cursor),
}

impl Scrub {
    pub(crate) const START: Self = Self::Header(0);
}

/// A position in a sector of the chain.
#[derive(Clone, Copy)]
pub(crate) struct Cursor {
    header: Header,
    is_torn: bool,
    /// The next item.
    address: u32,
    /// The end of the last item.
    end: u32,
    /// The sequence of the head that overwrites this sector.
    reused_at: u32,
}

impl<F: NorFlash> Store<F> {
    /// Returns whether the next boot is known to find damage. A pass that finds none ends that.
    pub(crate) fn is_damaged(&self) -> bool {
        self.is_open && self.ring.is_damaged
    }

    /// Takes one step, and returns the next one, or `None` at the end of the pass.
    pub(crate) async fn scrub(&mut self, step: Scrub) -> Option<Scrub> {
        self.check_open().ok()?;
        let next = self.ring.scrub(step).await;
        if !matches!(next, Ok(Some(_))) {
            self.ring.is_damaged = next.is_err();
        }
        next.ok()?
    }
}

impl<F: NorFlash> Ring<F> {
    async fn scrub(&mut self, step: Scrub) -> Result<Option<Scrub>, StoreError> {
        let next = match step {
            Scrub::Header(index) if index == self.area.sectors() => Scrub::Head,
            Scrub::Header(index) => {
                self.area
                    .block(self.area.after(self.area.layout.start, index))
                    .await?;
                Scrub::Header(index + 1)
            }
            Scrub::Head => {
                ensure(!self.has_later_item().await? && !self.has_later_sector().await?)?;
                let head = self.cursor(self.end).await?;
                ensure(!head.is_torn)?;
                Scrub::Chain(head)
            }
            Scrub::Chain(cursor) => return Ok(self.scrub_chain(cursor).await?.map(Scrub::Chain)),
        };
        Ok(Some(next))
    }

    /// Checks one item, or the link to the previous sector.
    async fn scrub_chain(&mut self, mut cursor: Cursor) -> Result<Option<Cursor>, StoreError> {
        let sector = self.area.sector_of(cursor.end - 1);
        // The tail has passed this sector since the last step, and all earlier sectors too.
        if !self.is_in_chain(sector) || self.head.sequence >= cursor.reused_at {
            return Ok(None);
        }
        let Header {
            sequence, previous, ..
        } = cursor.header;
        if cursor.address < cursor.end {
            let mut buffer = BUFFER;
            let item = self
                .area
                .item(cursor.address, sequence, &mut buffer)
                .await?;
            let item = item.ok_or(StoreError::Damaged)?;
            // Nothing is appended to a sector whose header is torn.
            ensure(item.is_copy || !cursor.is_torn)?;
            cursor.address += item.len(F::WRITE_SIZE);
            return Ok(Some(cursor));
        }
        ensure(cursor.address == cursor.end)?;
        if sector == self.head.tail {
            return Ok(None);
        }
        // No checksum protects the link in a torn header, so it could lead anywhere, or past live items.
        let last_byte = previous.wrapping_sub(1);
        ensure(self.is_in_chain(last_byte))?;
        let gap = self.area.distance(last_byte, sector);
        ensure(
            self.next_live(last_byte, 0)
                .is_none_or(|(distance, _)| distance > gap),
        )?;
        let before = self.cursor(previous).await?;
        ensure(before.header.sequence < sequence)?;
        Ok(Some(before))
    }

    /// Returns the first position in the sector whose items end at this address.
    async fn cursor(&mut self, end: u32) -> Result<Cursor, StoreError> {
        let sector = self.area.sector_of(end - 1);
        let block = self.area.block(sector).await?;
        let age = self.area.distance(sector, self.sector()) / self.area.layout.sector_len;
        Ok(Cursor {
            header: Header::decode_unchecked(&block).ok_or(StoreError::Damaged)?,
            is_torn: !header::has_checksum(&block),
            address: sector + header::LEN,
            end,
            reused_at: self.head.sequence + self.area.sectors() - age,
        })
    }

    fn is_in_chain(&self, address: u32) -> bool {
        let offset = |address| self.area.distance(self.head.tail, address);
        self.area.contains(address) && offset(address) <= offset(self.end - 1)
    }
}

fn ensure(is_intact: bool) -> Result<(), StoreError> {
    is_intact.then_some(()).ok_or(StoreError::Damaged)
}
