//! A NOR flash in the machine's PSRAM.

use alloc::vec::Vec;
use core::convert::Infallible;
use core::{ptr, slice};

use embedded_storage_async::nor_flash::{ErrorType, NorFlash, ReadNorFlash};

/// The flash of a node. It keeps its bytes when the node starts again.
#[derive(Debug)]
pub struct Flash {
    start: *mut u8,
}

/// Maximum number of nodes.
const COUNT: usize = 4;

/// The PSRAM of the machine.
pub(crate) const START: usize = 0x2100_0000;

impl Flash {
    /// The size of a flash in bytes.
    const LEN: usize = 0x1_0000;

    /// Returns the flash of the node with this ID.
    pub fn of(id: u8) -> Self {
        let at = usize::from(id) % COUNT;
        Self {
            start: ptr::with_exposed_provenance_mut(START + at * Self::LEN),
        }
    }

    /// Returns a copy of its content.
    pub fn image(&self) -> Vec<u8> {
        // SAFETY: the flash has this length, and no node runs during this call.
        unsafe { slice::from_raw_parts(self.start, Self::LEN) }.to_vec()
    }

    /// Replaces its content by an [`image`](Self::image).
    pub fn restore(&mut self, image: &[u8]) {
        // SAFETY: as above.
        unsafe { slice::from_raw_parts_mut(self.start, Self::LEN) }.copy_from_slice(image);
    }

    /// Erases all flashes.
    pub fn erase_all() {
        // SAFETY: the PSRAM begins with the flashes, and nobody uses them yet.
        unsafe { ptr::write_bytes(Self::of(0).start, 0xff, COUNT * Self::LEN) };
    }

    fn pointer(&self, from: u32, len: usize) -> *mut u8 {
        let from = from as usize;
        assert!(from + len <= Self::LEN, "the address is out of bounds");
        self.start.wrapping_add(from)
    }
}

impl ErrorType for Flash {
    type Error = Infallible;
}

impl ReadNorFlash for Flash {
    const READ_SIZE: usize = 1;

    async fn read(&mut self, from: u32, bytes: &mut [u8]) -> Result<(), Infallible> {
        let pointer = self.pointer(from, bytes.len());
        // SAFETY: `pointer` has checked that the flash has this number of bytes there.
        unsafe { ptr::copy_nonoverlapping(pointer, bytes.as_mut_ptr(), bytes.len()) };
        Ok(())
    }

    fn capacity(&self) -> usize {
        Self::LEN
    }
}

impl NorFlash for Flash {
    const WRITE_SIZE: usize = 4;
    const ERASE_SIZE: usize = 4096;

    async fn erase(&mut self, from: u32, to: u32) -> Result<(), Infallible> {
        let len = to.saturating_sub(from) as usize;
        // SAFETY: as above.
        unsafe { ptr::write_bytes(self.pointer(from, len), 0xff, len) };
        Ok(())
    }

    async fn write(&mut self, from: u32, bytes: &[u8]) -> Result<(), Infallible> {
        let pointer = self.pointer(from, bytes.len());
        for (at, &byte) in bytes.iter().enumerate() {
            // SAFETY: as above.
            unsafe { *pointer.add(at) &= byte };
        }
        Ok(())
    }
}
