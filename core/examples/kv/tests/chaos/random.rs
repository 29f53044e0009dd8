//! [`Random`]: numbers that follow from a seed.

use std::hash::{DefaultHasher, Hasher as _};

pub(crate) struct Random(DefaultHasher);

impl Random {
    pub(crate) fn new(seed: u64) -> Self {
        let mut state = DefaultHasher::new();
        state.write_u64(seed);
        Self(state)
    }

    pub(crate) fn below(&mut self, end: u64) -> u64 {
        self.0.write_u8(0);
        self.0.finish() % end
    }
}
