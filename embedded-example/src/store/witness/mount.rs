//! Finds the newest record of a witness in a flash.
//!
//! | At boot, the board finds | Result |
//! |---|---|
//! | an item that is intact in one sector | the item counts |
//! | a damaged last item, and nothing at that place in the other sector | a torn write, which was not acknowledged |
//! | an item that is damaged in both sectors | the record is lost: the board does not vote until `format yes` |
//! | a node's store, or unknown data | nothing is erased until `format yes` |
//! | erased flash, or only zeros from a torn erase of the first sector | a new witness, which servers do not accept in place of the old witness |
//!
//! The board skips a sector that it cannot write, and stops if a sector keeps its first item after an erase.

use core::fmt;

use embedded_storage_async::nor_flash::NorFlash;

use super::WitnessStore;
use super::item::{Head, Item, MAGIC, MAX_LEN};
use crate::store::{ERASE, StoreError};

/// The magic bytes at the start of a sector, in every format of a node's store.
const NODE_MAGIC: &[u8] = b"raftbare";

/// Why a witness cannot use its store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum WitnessError {
    /// The area has data of another firmware. Nothing was overwritten.
    Foreign,
    /// Both copies of the record are damaged. Nothing was overwritten.
    Lost,
    /// The flash cannot be written.
    Store(StoreError),
}

impl From<StoreError> for WitnessError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl fmt::Display for WitnessError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Foreign => write!(
                f,
                "the flash area contains unknown data, perhaps the store of a node: check that no other firmware needs \
                 it; {ERASE}"
            ),
            Self::Lost => f.write_str(
                "both copies of the record are damaged: remove this witness from its cluster, then type `format yes` \
                 and add it with a new node ID",
            ),
            Self::Store(error) => error.fmt(f),
        }
    }
}

impl core::error::Error for WitnessError {}

impl<F: NorFlash> WitnessStore<F> {
    /// Reads the newest pair, without writing. The store is not open afterwards.
    pub(super) async fn mount(&mut self) -> Result<(), WitnessError> {
        self.head = Head::default();
        self.pair = None;
        self.end = None;
        let mut has_node = false;
        let mut has_witness = false;
        for sector in self.sectors() {
            let bytes = self.read(sector, 0).await;
            has_node |= bytes.starts_with(NODE_MAGIC);
            has_witness |= bytes[1..].starts_with(MAGIC);
            let Some(head) = Item::decode(bytes).and_then(|item| item.as_head()) else {
                continue;
            };
            if head.generation > self.head.generation {
                self.head = head;
                self.pair = Some([sector; 2]);
            } else if let Some(pair) = self.pair.as_mut().filter(|_| head == self.head) {
                pair[1] = sector;
            }
        }
        let pair = self.pair;
        match pair {
            _ if has_node => Err(WitnessError::Foreign),
            Some(pair) => self.replay(pair).await,
            None if self.is_blank().await || self.area.has_only_torn_erase().await => Ok(()),
            None if has_witness => Err(WitnessError::Lost),
            None => Err(WitnessError::Foreign),
        }
    }

    /// Replays the changes, each from an intact copy.
    async fn replay(&mut self, [one, other]: [u32; 2]) -> Result<(), WitnessError> {
        let mut end = Item::head(&self.head).len::<F>();
        loop {
            let item = match Item::decode(self.read(one, end).await) {
                None => Item::decode(self.read(other, end).await),
                item => item,
            };
            let Some(item) = item else { break };
            let record = item.applied_to(self.head.record);
            self.head.record = Some(record.ok_or(WitnessError::Lost)?);
            self.head.records += 1;
            end += item.len::<F>();
        }
        // A change was acknowledged only after it was written to both sectors.
        match self.is_erased(one, end).await || self.is_erased(other, end).await {
            true => Ok(()),
            false => Err(WitnessError::Lost),
        }
    }

    /// Returns whether the area is erased, except for a first head that a power cut has torn.
    async fn is_blank(&mut self) -> bool {
        let start = self.area.layout.start;
        let first = Item::head(&Head {
            generation: 1,
            ..Head::default()
        });
        let bytes = self.read(start, 0).await;
        let mut pairs = bytes.iter().zip(first.bytes::<F>());
        let mut is_blank = pairs.all(|(byte, whole)| byte & whole == *whole);
        for sector in self.sectors() {
            let offset = if sector == start { first.len::<F>() } else { 0 };
            is_blank = is_blank && self.is_erased(sector, offset).await;
        }
        is_blank
    }

    pub(super) fn sectors(&self) -> impl Iterator<Item = u32> + use<F> {
        let len = self.area.layout.sector_len;
        self.area.addresses.clone().step_by(len as usize)
    }

    pub(super) async fn head_of(&mut self, sector: u32) -> Option<Head> {
        Item::decode(self.read(sector, 0).await)?.as_head()
    }

    /// Returns whether a sector is erased from this offset on.
    pub(super) async fn is_erased(&mut self, sector: u32, offset: u32) -> bool {
        for offset in (offset..self.area.layout.sector_len).step_by(MAX_LEN) {
            if self.read(sector, offset).await != [0xff; MAX_LEN] {
                return false;
            }
        }
        true
    }

    /// Reads bytes of a sector. Bytes past its end read as erased, and unreadable bytes as zeros, which is damage.
    async fn read(&mut self, sector: u32, offset: u32) -> [u8; MAX_LEN] {
        let mut bytes = [0xff; MAX_LEN];
        let len = MAX_LEN.min(self.area.layout.sector_len.saturating_sub(offset) as usize);
        let part = &mut bytes[..len];
        if len > 0 && self.area.read(sector + offset, part).await.is_err() {
            part.fill(0);
        }
        bytes
    }
}
