//! A flash with the geometry of an STM32F103's. Its writes and erases take time, and a power cut tears them.

use core::cell::Cell;
use core::convert::Infallible;

use embassy_time::Timer;
use embedded_storage_async::nor_flash::{ErrorType, NorFlash, ReadNorFlash};
use raftbare_embedded::store::Layout;

use crate::random::Random;

pub(crate) const LAYOUT: Layout = Layout {
    start: 0,
    sector_len: 1024,
    log_sectors: 2,
    snapshot_sectors: 1,
};

const LEN: usize = LAYOUT.len() as usize;

const _: () = assert!(LEN == 7 * 1024, "`build.rs` leaves this much for the store");

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Activity {
    Idle,
    Writing,
    Erasing,
}

/// While an operation waits, the bytes are torn. A power cut drops its future, and so leaves them torn.
pub(crate) struct Flash {
    bytes: [Cell<u8>; LEN],
    pub(crate) activity: Cell<Activity>,
    random: Random,
}

impl Flash {
    pub(crate) fn blank(seed: u32) -> Self {
        Self {
            bytes: [const { Cell::new(0xff) }; LEN],
            activity: Cell::new(Activity::Idle),
            random: Random::new(seed),
        }
    }

    fn cells(&self, from: u32, len: usize) -> &[Cell<u8>] {
        &self.bytes[from as usize..][..len]
    }

    async fn work(&self, activity: Activity, ms: u64) {
        self.activity.set(activity);
        Timer::after_millis(ms).await;
        self.activity.set(Activity::Idle);
    }
}

impl ErrorType for &Flash {
    type Error = Infallible;
}

impl ReadNorFlash for &Flash {
    const READ_SIZE: usize = 1;

    async fn read(&mut self, from: u32, bytes: &mut [u8]) -> Result<(), Infallible> {
        for (cell, byte) in self.cells(from, bytes.len()).iter().zip(bytes) {
            *byte = cell.get();
        }
        Ok(())
    }

    fn capacity(&self) -> usize {
        LEN
    }
}

impl NorFlash for &Flash {
    const WRITE_SIZE: usize = 2;
    const ERASE_SIZE: usize = LAYOUT.sector_len as usize;

    async fn erase(&mut self, from: u32, to: u32) -> Result<(), Infallible> {
        let cells = self.cells(from, (to - from) as usize);
        for cell in cells {
            cell.set(cell.get() | self.random.byte());
        }
        self.work(Activity::Erasing, 30).await;
        for cell in cells {
            cell.set(0xff);
        }
        Ok(())
    }

    async fn write(&mut self, from: u32, bytes: &[u8]) -> Result<(), Infallible> {
        let cells = self.cells(from, bytes.len());
        let is_erased = cells.iter().all(|cell| cell.get() == 0xff);
        assert!(is_erased, "a word is written twice");
        let torn = self.random.below(bytes.len() as u32) as usize;
        program(cells, &bytes[..torn]);
        cells[torn].set(bytes[torn] | self.random.byte());
        self.work(Activity::Writing, 2).await;
        program(cells, bytes);
        Ok(())
    }
}

fn program(cells: &[Cell<u8>], bytes: &[u8]) {
    for (cell, &byte) in cells.iter().zip(bytes) {
        cell.set(byte);
    }
}
