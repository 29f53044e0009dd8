//! Mounts the ring in a flash, or formats a new ring.

use alloc::vec::Vec;

use embedded_storage_async::nor_flash::NorFlash;
use raftbare::NodeId;
use raftbare::replica::{Payload, Snapshot, Stored};

use super::error::{OpenError, StoreError};
use super::header::{self, ERASED, Header, Owner};
use super::item::{BUFFER, Kind, PIECE};
use super::ring::{Phase, Ring};
use super::table::Table;
use crate::CRC;

impl<F: NorFlash> Ring<F> {
    /// Resets the state in memory, and finds the sector with the newest header. Returns whether any sector has a
    /// header.
    pub(super) async fn find_head(&mut self) -> Result<bool, StoreError> {
        self.table = Table::default();
        self.head = Header::default();
        self.phase = Phase::Unstarted;
        #[cfg(feature = "old-stores")]
        self.skipped.fill(0..0);
        self.last = None;
        self.is_damaged = false;
        self.go_before(self.area.layout.start);
        for steps in 0..self.area.sectors() {
            let sector = self.area.after(self.area.layout.start, steps);
            if let Some(header) = Header::decode(&self.area.block(sector).await?)
                && header.sequence > self.head.sequence
            {
                self.head = header;
                self.end = sector + header::LEN;
            }
        }
        Ok(self.head.sequence > 0)
    }

    /// Makes an unstarted ring begin at this sector.
    pub(super) fn go_before(&mut self, sector: u32) {
        self.end = self.area.after(sector, self.area.sectors() - 1) + header::LEN;
    }

    /// Atomically replaces the store by an empty store, then erases the old data.
    pub(super) async fn format(&mut self, owner: Owner) -> Result<(), StoreError> {
        self.find_head().await?;
        self.head.owner = owner;
        self.advance().await?;
        let layout = self.area.layout;
        for steps in 1..self.area.sectors() {
            let sector = self.area.after(self.sector(), steps);
            let block = self.area.block(sector).await?;
            let is_in_layout = sector.wrapping_sub(layout.start) < layout.len();
            if (is_in_layout && block != ERASED) || Header::decode(&block).is_some() {
                // A worn sector may keep its data, which the new header has superseded.
                let _ = self.area.erase(sector).await;
            }
        }
        Ok(())
    }

    /// Returns whether the flash holds nothing but a torn first header.
    pub(super) async fn is_half_formatted(&mut self, owner: Owner) -> Result<bool, StoreError> {
        let tail = self.area.layout.start;
        self.go_before(tail);
        let first = Header {
            owner,
            sectors: self.area.sectors() as u16,
            sequence: 1,
            previous: self.end,
            tail,
        };
        // A write can only clear bits.
        let mut pairs = self.area.block(tail).await?.into_iter().zip(first.encode());
        let is_part = pairs.all(|(byte, whole)| byte & whole == whole);
        Ok(is_part && self.area.block(tail + header::LEN).await? == ERASED)
    }

    /// Fills the table from the flash. A [scrub](super::scrub) must find all damage at which this fails.
    pub(super) async fn mount(&mut self, owner: Owner) -> Result<(), OpenError> {
        let is_found = self.find_head().await?;
        let is_blank = self.area.block(self.area.layout.start).await? == ERASED;
        match self.head.owner {
            _ if !is_found && is_blank => Err(OpenError::Blank),
            _ if !is_found && self.area.has_only_torn_erase().await => Err(OpenError::Blank),
            _ if !is_found => Err(OpenError::Foreign),
            Owner::NOBODY => Err(OpenError::Blank),
            other if other.node != owner.node => {
                Err(OpenError::OtherNode(NodeId::new(other.node.into())))
            }
            other
                if other.with_metadata() != owner.with_metadata()
                    || u32::from(self.head.sectors) > self.area.sectors() =>
            {
                Err(OpenError::OtherLayout)
            }
            _ => Ok(()),
        }?;
        let mut chain = self.chain().await?;
        while let Some((sequence, limit, is_torn)) = chain.pop() {
            self.replay(sequence, limit).await?;
            // Nothing is appended to a sector whose header is torn.
            if (self.end != limit && !chain.is_empty()) || (is_torn && self.last.is_some()) {
                return Err(OpenError::Damaged);
            }
        }
        self.phase = Phase::Closed;
        if self.is_moved().await? {
            return Err(OpenError::OtherLayout);
        }
        match self.has_later_item().await? || self.has_later_sector().await? {
            true => Err(OpenError::Damaged),
            false => Ok(()),
        }
    }

    /// Returns the sequence and the end of each sector from the head back to the tail, and whether its header
    /// fails its checksum.
    async fn chain(&mut self) -> Result<Vec<(u32, u32, bool)>, OpenError> {
        let mut sector = self.sector();
        let mut header = self.head;
        let mut chain = alloc::vec![(header.sequence, sector + self.area.layout.sector_len, false)];
        while sector != self.head.tail {
            let end = header.previous;
            if !self.area.contains(end.wrapping_sub(1)) {
                return Err(OpenError::OtherLayout);
            }
            sector = self.area.sector_of(end - 1);
            let block = self.area.block(sector).await?;
            let before = Header::decode_unchecked(&block);
            let before = before.filter(|before| before.sequence < header.sequence);
            header = before.ok_or(OpenError::Damaged)?;
            chain.push((header.sequence, end, !header::has_checksum(&block)));
        }
        Ok(chain)
    }

    /// Returns whether a valid item follows the first invalid item in the head. A power cut cannot explain that.
    pub(super) async fn has_later_item(&mut self) -> Result<bool, StoreError> {
        let mut buffer = BUFFER;
        let sequence = self.head.sequence;
        let end = self.sector() + self.area.layout.sector_len;
        let start = self.end + F::WRITE_SIZE as u32;
        for address in (start..end.min(self.end + buffer.len() as u32 + 1)).step_by(F::WRITE_SIZE) {
            if self
                .area
                .item(address, sequence, &mut buffer)
                .await?
                .is_some()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether a sector after the head has items that were written after its header, which must then be
    /// damaged.
    pub(super) async fn has_later_sector(&mut self) -> Result<bool, StoreError> {
        let mut buffer = BUFFER;
        for steps in 1..=self.area.reserve() {
            let mut address = self.area.after(self.sector(), steps) + header::LEN;
            let sequence = self.head.sequence + steps;
            while let Some(item) = self.area.item(address, sequence, &mut buffer).await? {
                if !item.is_copy {
                    return Ok(true);
                }
                address += item.len(F::WRITE_SIZE);
            }
        }
        Ok(false)
    }

    /// Reads the items in the table, and checks the snapshot.
    pub(super) async fn load<P: Payload>(&mut self) -> Result<Stored<P>, OpenError> {
        let mut stored = Stored::default();
        for kind in [Kind::State, Kind::Record] {
            let mut buffer = BUFFER;
            for key in self.table.keys(kind) {
                let address = self.table.address(kind, key).ok_or(OpenError::Damaged)?;
                let value = match &self.last {
                    Some(last) if last.address == address => &last.value,
                    _ => self.area.known_item(address, &mut buffer).await?.value,
                };
                stored.load(key, value).map_err(OpenError::Stored)?;
            }
        }
        let len = stored.snapshot.as_ref().map_or(0, Snapshot::len);
        self.table
            .keep(self.table.slot(), 0..len.div_ceil(PIECE as u64));
        self.table.keep(self.table.spare_slot(), 0..0);
        let mut digest = CRC.digest();
        let mut buffer = [0; PIECE];
        for offset in (0..len).step_by(PIECE) {
            let piece = &mut buffer[..PIECE.min((len - offset) as usize)];
            self.read_snapshot(offset, piece).await?;
            digest.update(piece);
        }
        match &stored.snapshot {
            Some(snapshot) if snapshot.checksum() != digest.finalize() => Err(OpenError::Snapshot),
            _ => Ok(stored),
        }
    }

    pub(super) async fn read_snapshot(
        &mut self,
        mut offset: u64,
        mut bytes: &mut [u8],
    ) -> Result<(), StoreError> {
        let mut buffer = BUFFER;
        while !bytes.is_empty() {
            let address = self.table.address(self.table.slot(), offset / PIECE as u64);
            let address = address.ok_or(StoreError::NoSnapshot)?;
            let piece = self.area.known_item(address, &mut buffer).await?.value;
            let start = offset as usize % PIECE;
            let (part, rest) = bytes.split_at_mut(bytes.len().min(PIECE - start));
            let stored = piece.get(start..start + part.len());
            part.copy_from_slice(stored.ok_or(StoreError::NoSnapshot)?);
            offset += part.len() as u64;
            bytes = rest;
        }
        Ok(())
    }
}
