//! Migrates a store of version 0.1.3 or earlier. The old store stays valid until the ring has all of its data.
//!
//! | Sectors | Content |
//! |---|---|
//! | 1 | the [label](super::label) |
//! | `log_sectors`, twice | banks: queues of sequential-storage. The newest complete bank is valid |
//! | `snapshot_sectors`, twice | slots: the plain bytes of a snapshot |

use alloc::vec::Vec;
use core::ops::Range;

use embassy_futures::yield_now;
use embedded_storage_async::nor_flash::NorFlash;
use raftbare::replica::{Payload, STATE_KEY, Stored};
use sequential_storage::cache::Cache;
use sequential_storage::queue::{QueueConfig, QueueStorage};

use super::area::Area;
use super::error::{OpenError, StoreError};
use super::header::{self, Owner};
use super::item::{Item, Kind, MAX_VALUE, PIECE};
use super::ring::Ring;

/// Converts the store, and returns its data.
pub(super) async fn convert<F: NorFlash, P: Payload>(
    ring: &mut Ring<F>,
    owner: Owner,
) -> Result<Stored<P>, OpenError> {
    copy(ring, owner).await?;
    let stored = ring.load().await?;
    remove_label(&mut ring.area).await?;
    Ok(stored)
}

/// Commits the migration. The label is zeroed, so that an earlier firmware does not take the area for blank.
async fn remove_label<F: NorFlash>(area: &mut Area<F>) -> Result<(), StoreError> {
    area.erase(area.layout.start).await?;
    area.write(area.layout.start, &[0; header::LEN as usize])
        .await
}

/// Copies the data into a new ring, in the sectors that the old store does not need.
async fn copy<F: NorFlash>(ring: &mut Ring<F>, owner: Owner) -> Result<(), OpenError> {
    let layout = ring.area.layout;
    let sectors = |first, len| {
        layout.start + first * layout.sector_len..layout.start + (first + len) * layout.sector_len
    };
    let banks = [0, 1].map(|bank| sectors(1 + bank * layout.log_sectors, layout.log_sectors));
    let mut newest = 0;
    let mut in_use = None;
    for addresses in &banks {
        let bank = Bank::read(&mut ring.area, addresses.clone(), u64::MAX).await?;
        if bank.is_complete && bank.generation > newest {
            newest = bank.generation;
            in_use = Some((addresses, bank.snapshot()?));
        }
    }
    let (addresses, (index, len)) = in_use.ok_or(OpenError::Damaged)?;
    let bank = Bank::read(&mut ring.area, addresses.clone(), index).await?;
    let slot = 1 + 2 * layout.log_sectors + bank.slot * layout.snapshot_sectors;
    let slot = sectors(slot, layout.snapshot_sectors);

    // An interrupted migration may have left headers.
    ring.find_head().await?;
    ring.head.owner = owner;
    ring.head.sequence = ring.head.sequence.max(newest);
    ring.go_before(banks[0].start);
    ring.skipped = [sectors(0, 1), addresses.clone(), slot.clone()];
    ring.advance().await?;
    let mut buffer = [0; PIECE];
    for offset in (0..len).step_by(PIECE) {
        let piece = &mut buffer[..PIECE.min(len - offset)];
        ring.area.read(slot.start + offset as u32, piece).await?;
        ring.append(&Item::new(Kind::Slot0, (offset / PIECE) as u64, piece))
            .await?;
    }
    if let Some(state) = &bank.state {
        ring.append(&Item::new(Kind::State, index << 1, state))
            .await?;
    }
    for (index, value) in &bank.records {
        ring.append(&Item::new(Kind::Record, *index, value)).await?;
        yield_now().await;
    }
    ring.skipped = Default::default();
    Ok(())
}

/// The content of a bank.
#[derive(Default)]
struct Bank {
    generation: u32,
    is_complete: bool,
    state: Option<Vec<u8>>,
    slot: u32,
    records: Vec<(u64, Vec<u8>)>,
}

impl Bank {
    const BEGIN: u8 = 1;
    const STATE: u8 = 2;
    const RECORD: u8 = 3;
    const CUT: u8 = 4;
    const DONE: u8 = 5;

    /// Reads a bank, with its entries after this index. A bank that cannot be read is not complete.
    async fn read<F: NorFlash>(
        area: &mut Area<F>,
        addresses: Range<u32>,
        after: u64,
    ) -> Result<Self, StoreError> {
        let mut bank = Self::default();
        let mut buffer = [0; MAX_VALUE];
        let mut queue = QueueStorage::new(
            &mut area.flash,
            QueueConfig::new(addresses),
            Cache::new_uncached(),
        );
        let all = async {
            let mut items = queue.iter().await?;
            while let Some(item) = items.next(&mut buffer).await? {
                bank.replay(&item, after).ok_or(StoreError::Damaged)?;
            }
            Ok(())
        };
        match all.await {
            Err(error @ StoreError::Flash(_)) => Err(error),
            Err(_) => Ok(Self::default()),
            Ok(()) => Ok(bank),
        }
    }

    /// Replays the next item: a tag, a little-endian number, and a value. Returns `None` if the item is invalid here.
    fn replay(&mut self, item: &[u8], after: u64) -> Option<()> {
        match (self.generation, item) {
            (0, [Self::BEGIN, rest @ ..]) => {
                self.generation = u32::from_le_bytes(rest.try_into().ok()?);
            }
            (1.., [Self::STATE, slot, value @ ..]) => {
                self.slot = u32::from(slot & 1);
                self.state = Some(value.to_vec());
            }
            (1.., [tag @ (Self::RECORD | Self::CUT), rest @ ..]) => {
                let (index, value) = rest.split_first_chunk()?;
                let index = u64::from_le_bytes(*index);
                while self
                    .records
                    .pop_if(|(stored, _)| *stored >= index)
                    .is_some()
                {}
                if *tag == Self::RECORD && index > after {
                    self.records.push((index, value.to_vec()));
                }
            }
            (1.., [Self::DONE]) => self.is_complete = true,
            _ => return None,
        }
        Some(())
    }

    /// Returns the index and the length of the snapshot, or zeros.
    fn snapshot(&self) -> Result<(u64, usize), OpenError> {
        let mut stored = Stored::<Vec<u8>>::default();
        if let Some(state) = &self.state {
            stored.load(STATE_KEY, state).map_err(OpenError::Stored)?;
        }
        let snapshot = stored.snapshot;
        Ok(snapshot.map_or((0, 0), |snapshot| {
            (snapshot.position().index.get(), snapshot.len() as usize)
        }))
    }
}
