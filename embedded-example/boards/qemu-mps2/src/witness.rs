//! A witness on QEMU's mps2-an385, with a flash of the size and speed of a Pico's. UART 0 is the console, UARTs 1 and 2 go
//! to the servers.
#![no_std]
#![no_main]

use embassy_time::Timer;
use embedded_storage_async::nor_flash::{ErrorType, NorFlash, ReadNorFlash};
use qemu_mps2::flash::{self, Flash, Misuse};
use qemu_mps2::{Machine, uart};
use raftbare_embedded::store::Store;
use raftbare_embedded::witness;

const FLASH_LEN: u32 = 1 << 20;
const ERASE_CYCLES: u32 = 100_000;
/// The typical times of a W25Q16JV.
const ERASE_US: u64 = 45_000;
const WRITE_US: u64 = 400;

#[cortex_m_rt::entry]
fn main() -> ! {
    qemu_mps2::start(|spawner, machine| {
        if let Ok(task) = run(machine) {
            spawner.spawn(task);
        }
    })
}

#[embassy_executor::task]
async fn run(machine: Machine) {
    let layout = board_common::store_layout(flash::BASE);
    let store = Store::new(Slow(Flash::new(FLASH_LEN)), layout).spread_over(0..FLASH_LEN);
    let store = store.for_witness(ERASE_CYCLES);
    witness::run([1, 2].map(uart::open), uart::open(0), store, machine).await;
}

/// A flash that takes time. A power cut during a write leaves it torn.
struct Slow(Flash);

impl ErrorType for Slow {
    type Error = Misuse;
}

impl ReadNorFlash for Slow {
    const READ_SIZE: usize = Flash::READ_SIZE;

    async fn read(&mut self, from: u32, bytes: &mut [u8]) -> Result<(), Misuse> {
        self.0.read(from, bytes).await
    }

    fn capacity(&self) -> usize {
        self.0.capacity()
    }
}

impl NorFlash for Slow {
    const WRITE_SIZE: usize = Flash::WRITE_SIZE;
    const ERASE_SIZE: usize = Flash::ERASE_SIZE;

    async fn erase(&mut self, from: u32, to: u32) -> Result<(), Misuse> {
        Timer::after_micros(ERASE_US).await;
        self.0.erase(from, to).await
    }

    async fn write(&mut self, from: u32, bytes: &[u8]) -> Result<(), Misuse> {
        let half = (bytes.len() / 2).next_multiple_of(Self::WRITE_SIZE);
        let (first, second) = bytes.split_at(half.min(bytes.len()));
        self.0.write(from, first).await?;
        Timer::after_micros(WRITE_US).await;
        self.0.write(from + first.len() as u32, second).await
    }
}
