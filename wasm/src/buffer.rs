//! [`Buffer`]: carries all arguments and results that are not integers. Imports nothing else of this crate.

use alloc::vec;
use alloc::vec::Vec;

/// Bytes that JavaScript writes and reads in place. An address is valid until the next call into the module.
#[derive(Debug, Default)]
pub(crate) struct Buffer(Vec<u8>);

impl Buffer {
    /// Reserves space for an argument, and returns its address.
    pub(crate) fn reserve(&mut self, len: usize) -> *mut u8 {
        self.0 = vec![0; len];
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
