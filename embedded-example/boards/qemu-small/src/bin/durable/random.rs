//! Seeded random numbers, so that each run is the same.

use core::cell::Cell;

/// Marsaglia's xorshift. The seed must not be 0.
pub(crate) struct Random(Cell<u32>);

impl Random {
    pub(crate) fn new(seed: u32) -> Self {
        Self(Cell::new(seed))
    }

    pub(crate) fn below(&self, end: u32) -> u32 {
        let mut bits = self.0.get();
        bits ^= bits << 13;
        bits ^= bits >> 17;
        bits ^= bits << 5;
        self.0.set(bits);
        bits % end
    }

    pub(crate) fn byte(&self) -> u8 {
        self.below(256) as u8
    }
}
