//! [`Buffer`]: carries all arguments and results that are not integers. Imports nothing else of this crate.

use alloc::vec;
use alloc::vec::Vec;

/// Bytes that JavaScript writes and reads in place. An address is valid until the next call into the module.
#[derive(Debug, Default)]
pub(crate) struct Buffer(Vec<u8>);

impl Buffer {
    /// A buffer of up to this many bytes is reused, so that a message needs no allocation. The next argument frees a
    /// larger buffer.
    const MAX_REUSED_BYTES: usize = 256;

    /// Reserves space for an argument, and returns its address.
    pub(crate) fn reserve(&mut self, len: usize) -> *mut u8 {
        match len.max(self.0.capacity()) > Self::MAX_REUSED_BYTES {
            true => self.0 = vec![0; len],
            false => self.0.resize(len, 0),
        }
        self.0.as_mut_ptr()
    }

    /// Returns the argument that JavaScript has written.
    pub(crate) fn argument(&self) -> &[u8] {
        &self.0
    }

    /// Writes a result, and returns its address.
    pub(crate) fn result(&mut self, put: impl FnOnce(&mut Vec<u8>)) -> *const u8 {
        self.0.clear();
        put(&mut self.0);
        self.0.as_ptr()
    }
}
