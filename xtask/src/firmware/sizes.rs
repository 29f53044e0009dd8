//! The sizes of a firmware, and their limits.

use super::elf::Segment;
use crate::setup::size_limits::MAY_BE_RAISED;
use anyhow::{Result, ensure};

/// Bytes of flash and of static memory.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Sizes {
    pub(crate) flash: u64,
    pub(crate) memory: u64,
}

impl Sizes {
    pub(crate) const fn new(flash: u64, memory: u64) -> Self {
        Self { flash, memory }
    }

    /// Sums the segments: all bytes in the file occupy flash, and all writable segments occupy RAM.
    pub(crate) fn of(segments: &[Segment<'_>]) -> Self {
        let writable = segments.iter().filter(|segment| segment.is_writable);
        Self {
            flash: segments.iter().map(|it| it.bytes.len() as u64).sum(),
            memory: writable.map(|it| u64::from(it.memory)).sum(),
        }
    }

    /// Fails if the firmware of a board exceeds its limits.
    pub(crate) fn check(&self, board: &str, limits: &Self) -> Result<()> {
        let parts = [
            ("flash", self.flash, limits.flash),
            ("static memory", self.memory, limits.memory),
        ];
        for (what, size, limit) in parts {
            ensure!(
                size <= limit,
                "the firmware of {board} takes {size} bytes of {what}, more than {limit}. {MAY_BE_RAISED} in \
                 xtask/src/firmware/boards.rs"
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::firmware::elf::{segments, tests::file};

    #[test]
    fn segments_are_added_up() {
        let elf = file(&[(0, &[1; 100], 100, false), (100, &[2; 20], 70, true)]);
        let (flash, memory) = (120, 70);
        let segments = segments(&elf).unwrap();
        assert_eq!(Sizes::of(&segments), Sizes { flash, memory });
    }

    #[test]
    fn more_than_the_limit_is_refused() {
        let (flash, memory) = (120, 70);
        let sizes = Sizes { flash, memory };
        let check = |flash, memory| sizes.check("pico", &Sizes { flash, memory });
        assert!(check(120, 70).is_ok());
        let error = check(119, 70).unwrap_err().to_string();
        assert!(
            error.starts_with("the firmware of pico takes 120 bytes of flash, more than 119"),
            "{error}"
        );
        let error = check(120, 69).unwrap_err().to_string();
        assert!(error.contains("70 bytes of static memory"), "{error}");
    }
}
